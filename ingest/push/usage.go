package push

// Usage says how much of a limit on pushed groups is in use.
type Usage struct {
	// Key names the limit under barograph.push. It is also the label of barograph_push_refused_total.
	Key         string
	Used, Limit int
	// Ceiling is set if Limit is the most that the cluster allows, and the configured limit is higher.
	Ceiling bool
}

// Usage returns the use of max_groups, which counts the groups of this node, and of max_bytes, which counts the lists of all
// nodes. Both are zero until the gateway has its settings, since New registers the metrics first.
func (g *Gateway) Usage() (groups, bytes Usage) {
	settings := g.settings.Load()
	if settings == nil {
		return Usage{}, Usage{}
	}

	groups = Usage{Key: tooManyGroups, Used: g.count(), Limit: settings.MaxGroups}
	maxBytes := g.maxBytes()
	bytes = Usage{Key: tooManyBytes, Used: g.opts.Lists.Bytes(), Limit: maxBytes, Ceiling: maxBytes < settings.MaxBytes}
	return groups, bytes
}
