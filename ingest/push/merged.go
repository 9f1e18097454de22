package push

import (
	"context"
	"fmt"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// mergedIndex has the groups whose keys a view may change.
type mergedIndex struct {
	view   *group.View
	groups *grouping.Merged // nil if the view changes no keys
}

// merged returns the current index of the groups whose keys relabeling may change. It returns nil if there are none, and on a
// standalone node, where group.Overlaps knows all groups.
func (g *Gateway) merged() *grouping.Merged {
	if !g.clustered() {
		return nil
	}
	view, index := g.view.Load(), g.mergedIndex.Load()
	if index == nil || index.view != view {
		index = &mergedIndex{view: view}
		if merges := view.Merges(*g.receiveRules.Load()); merges != nil {
			index.groups = grouping.NewMerged(g.opts.Lists, merges)
		}
		g.mergedIndex.Store(index)
	}
	if index.groups == nil || !index.groups.Refresh() {
		return nil
	}
	return index.groups
}

// twins implements group.Options.Twins.
func (g *Gateway) twins(key grouping.Group) group.Twins {
	merged := g.merged()
	if merged == nil {
		return nil
	}
	isRemote := func(other grouping.Group) bool {
		if other == key {
			return false
		}
		mine, _ := g.mine(other.Hash())
		return !mine
	}
	return func(fp series.Fingerprint) (grouping.Group, bool) { return merged.Find(fp, isRemote) }
}

// takeOver gives some series of a held group the values that groups of other nodes have stored, if a repeat is due.
func (g *Gateway) takeOver(ctx context.Context, e *entry, some map[series.Fingerprint]bool) error {
	now := g.now()
	if len(some) == 0 || !e.HasDue(g.timing(e.Key, now), g.view.Load()) {
		return nil
	}

	selectors, oldest := e.Selectors(some)
	newest := map[series.Fingerprint]group.Sample{}
	for _, selector := range selectors {
		err := g.opts.Select(scope.WithUser(ctx, nil), oldest+1, now+int64(g.every()), selector, func(s Last) {
			if fp := series.FromLabels(nil, s.Labels).Fingerprint(); some[fp] {
				newest[fp] = group.Sample(s)
			}
		})
		if err != nil {
			return fmt.Errorf("read the series that relabeling has merged: %w", err)
		}
	}
	e.TakeOver(newest)
	return nil
}
