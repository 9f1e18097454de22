package cluster

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/completeness"
)

// CollectGaps reads the sources, and returns the resulting Completeness. Calls must not overlap.
func (c *Cluster) CollectGaps(sources completeness.Sources) completeness.State {
	c.collected.Store(new(sources.Collect()))
	return c.Completeness()
}

// Completeness returns what each replica lacks, by the current gossip and the last CollectGaps. Since it asks no source, it never
// waits for a disk, and a source may call it.
func (c *Cluster) Completeness() completeness.State {
	var gaps []completeness.Gap
	if collected := c.collected.Load(); collected != nil {
		gaps = slices.Clone(*collected)
	}
	for _, g := range c.Gaps() {
		gaps = append(gaps, completeness.Published(g.Gap, g.By, c.Alive))
	}
	return completeness.NewState(gaps)
}
