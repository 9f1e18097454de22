package discover

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// Groups are the current groups of a discovery, by source.
type Groups map[string]*targetgroup.Group

// Update applies an update of a discovery, which may have only some groups.
func (g Groups) Update(groups []*targetgroup.Group) {
	for _, group := range groups {
		switch {
		case group == nil:
		case len(group.Targets) == 0:
			delete(g, group.Source)
		default:
			g[group.Source] = group
		}
	}
}

// Sorted returns the groups in a fixed order.
func (g Groups) Sorted() []*targetgroup.Group {
	return slices.SortedFunc(maps.Values(g), func(a, b *targetgroup.Group) int { return cmp.Compare(a.Source, b.Source) })
}

// Run calls update with the results of d until ctx ends. It does not wait until d has ended too: see New.
func Run(ctx context.Context, d discovery.Discoverer, update func([]*targetgroup.Group)) {
	updates := make(chan []*targetgroup.Group)
	go d.Run(ctx, updates)
	for {
		select {
		case <-ctx.Done():
			return
		case groups, ok := <-updates:
			if !ok { // All targets were found, and none will change.
				updates = nil
				continue
			}
			update(groups)
		}
	}
}
