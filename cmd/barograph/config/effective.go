package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/alecthomas/units"
)

// initialHoldTime is in force until the nodes vote for another.
const initialHoldTime = Duration(5 * time.Minute)

// Effective returns the values in force by the names of their flags. Those that the command line leaves open come from
// the configuration in force, the memory and the node's external URL.
func (c *Flags) Effective(b Barograph, m Memory, externalURL string) map[string]string {
	queries := b.Query.Options()
	m.LimitQueries(&queries)
	queries.EnsureDefaults()
	flags := map[string]string{}
	maps.Copy(flags, c.Values)
	for name, value := range map[string]string{
		"node.name":              c.Name,
		"cluster.hold-time":      cmp.Or(c.Cluster.HoldTime, initialHoldTime).String(),
		"storage.retention":      b.Retention.Times().String(),
		"storage.retention-size": b.Retention.Size.String(),
		"storage.chunk-memory":   Bytes(c.ChunkMemory(m)).String(),
		"web.external-url":       externalURL,
		"web.route-prefix":       c.Web.RoutePrefix,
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
	if _, ok := flags["storage.out-of-order-window"]; ok && c.Storage.OutOfOrderWindow == 0 {
		flags["storage.out-of-order-window"] = Duration(b.Retention.Longest()).String()
	}

	// Tools such as pint read the retention under Prometheus' name, as a single duration.
	flags["storage.tsdb.retention.time"] = Duration(b.Retention.Longest()).String()
	return flags
}

// Changed returns the flags whose values on the command line differ from their defaults.
func (c *Flags) Changed() map[string]string {
	defaults := map[string]string{"log.level": "info", "log.format": "logfmt"} // These two are not part of Flags.
	clause := kingpin.New("barograph", "").Command("serve", "")
	new(Flags).Register(clause)
	for _, f := range clause.Model().Flags {
		defaults[f.Name] = strings.Join(f.Default, ",")
	}
	changed := map[string]string{}
	for name, value := range c.Values {
		if value != defaults[name] && (defaults[name] != "" || !slices.Contains([]string{"0", "0s", "0B", "false"}, value)) {
			changed[name] = value
		}
	}
	if c.Cluster.HoldTime == initialHoldTime {
		delete(changed, "cluster.hold-time")
	}
	return changed
}
