package cluster

import (
	"math"
	"slices"
	"time"
)

// downTimeout is how long a node must be down before CatchingUp stops waiting for it. It is long enough for a node that
// has just started to hear from all that are up.
const downTimeout = 30 * time.Second

// CatchingUp says what this node still has to receive before the next node of a rolling update may be restarted, and is
// empty if there is nothing to wait for.
//
// While all nodes are up, it equals Lacks. While one is down, Lacks may never be empty: only that node can confirm that it
// has no hints for this one, and repair may need it. The others must be able to enter service nevertheless, so then only
// the hints of living nodes count.
func (c *Cluster) CatchingUp() string {
	lacks := c.Lacks()
	if lacks == "" || !c.hasDownNode() {
		return lacks
	}
	if slices.ContainsFunc(c.Gaps(), func(g PublishedGap) bool {
		return g.Node == c.Self() && g.By != c.Self() && g.Maxt == math.MaxInt64 && c.Alive(g.By)
	}) {
		return "other nodes are still delivering the samples that they have buffered for this node"
	}
	return ""
}

// hasDownNode reports whether a node of the placement has been down for downTimeout.
func (c *Cluster) hasDownNode() bool {
	p := c.Placement()
	return slices.ContainsFunc(c.seen(c.pool.Members(), p), func(m member) bool {
		_, placed := p.Node(m.ID)
		return placed && !m.alive && min(time.Since(m.since), time.Since(c.started)) >= downTimeout
	})
}
