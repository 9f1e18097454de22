package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// elsewhere returns the names of living nodes with another --cluster.region than this one, and that region.
func elsewhere(own string, members []member) (names []string) {
	for _, m := range members {
		if m.alive && m.region != "" && m.region != own {
			names = append(names, fmt.Sprintf("%s (%s)", m.Name, m.region))
		}
	}
	slices.Sort(names)
	return names
}

// warnOfRegions logs a warning about nodes with another --cluster.region, once per set of nodes. All nodes of a cluster
// must be in one data centre, because each write would have to wait for the other one.
func (c *Cluster) warnOfRegions(members []member) {
	names := strings.Join(elsewhere(c.opts.Region, members), ", ")
	if names != c.reconciler.regions && names != "" {
		c.opts.Logger.Warn("Nodes of this cluster have different --cluster.region values. They still share all shards, and writes wait for both. "+
			"For an independent data centre set another --cluster.name; for failure domains within one use --cluster.zone",
			"own", c.opts.Region, "nodes", names)
	}
	c.reconciler.regions = names
}
