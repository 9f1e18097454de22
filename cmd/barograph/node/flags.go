package node

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kingpin/v2"
	"github.com/alecthomas/units"
)

// flags returns the values in force by the names of their flags. The configuration file or the machine determines those that the command line leaves open.
func (n *Node) flags() map[string]string {
	queries := n.options.Query.options()
	n.memory.queries(&queries)
	queries.EnsureDefaults()
	flags := maps.Clone(n.cfg.Flags)
	for name, value := range map[string]string{
		"node.name":              n.cfg.Name,
		"storage.retention":      RetentionTimes{n.options.Retention.Time, n.options.Retention.Tiers}.String(),
		"storage.retention-size": n.options.Retention.Size.String(),
		"storage.chunk-memory":   Bytes(n.chunkMemory()).String(),
		"web.external-url":       n.external.String(),
		"web.route-prefix":       n.cfg.Web.RoutePrefix,
		"query.cache-bytes":      units.Base2Bytes(max(queries.CacheBytes, 0)).Round(1).String(),
		"query.lookback-delta":   Duration(queries.LookbackDelta).String(),
		"query.max-concurrency":  strconv.Itoa(queries.MaxConcurrency),
		"query.max-samples":      strconv.Itoa(queries.MaxSamples),
		"query.timeout":          Duration(queries.Timeout).String(),
	} {
		if _, ok := flags[name]; ok {
			flags[name] = value
		}
	}
	if _, ok := flags["storage.out-of-order-window"]; ok && n.cfg.Storage.OutOfOrderWindow == 0 {
		flags["storage.out-of-order-window"] = Duration(n.options.Retention.longest()).String()
	}
	return flags
}

// changedFlags returns the flags whose values on the command line differ from their defaults.
func (n *Node) changedFlags() map[string]string {
	defaults := map[string]string{"log.level": "info", "log.format": "logfmt"} // These two are not part of Config.
	clause := kingpin.New("barograph", "").Command("serve", "")
	new(Config).Register(clause)
	for _, f := range clause.Model().Flags {
		defaults[f.Name] = strings.Join(f.Default, ",")
	}
	changed := map[string]string{}
	for name, value := range n.cfg.Flags {
		if value != defaults[name] && (defaults[name] != "" || !slices.Contains([]string{"0", "0s", "0B", "false"}, value)) {
			changed[name] = value
		}
	}
	return changed
}
