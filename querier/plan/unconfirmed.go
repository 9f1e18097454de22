package plan

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const whyUnconfirmed = "a node that is down may have late or backfilled samples that the reachable replicas have missed"

func isUnconfirmed(g *placement.Gap) bool { return g.Kind == placement.Unconfirmed }

// needsUnconfirmed reports whether a merge can't be shown to have all samples of a stretch, and a replica is unconfirmed there.
func (y *layer) needsUnconfirmed(s series.Shard, all []replica, t timeRange) bool {
	if y.placement.Enough(s) == 1 { // No write is acknowledged without every replica.
		return false
	}
	unconfirmed := func(r replica) bool { return !free(y.gapsOf(r.node, s, isUnconfirmed), t) }
	return slices.ContainsFunc(all, unconfirmed) && !y.suffice(s, fresh(all, t), t)
}

// readUnconfirmed plans such a stretch as if the replicas were confirmed, and adds a warning wherever it relies on that. So an
// unconfirmed replica never fails a query.
func (y *layer) readUnconfirmed(s series.Shard, all []replica, stretch timeRange) {
	trusted := slices.Clone(all)
	for i, r := range trusted {
		trusted[i].gaps = y.gapsOf(r.node, s, func(g *placement.Gap) bool { return !isUnconfirmed(g) })
	}

	for _, t := range y.cut(trusted) {
		t = timeRange{max(t.mint, stretch.mint), min(t.maxt, stretch.maxt)}
		if t.mint > t.maxt {
			continue
		}

		node := y.pick(trusted, t, -1)
		if node < 0 {
			y.merge(s, trusted, t)
			continue
		}
		y.add(s, node, t, false, true)
		y.miss(s, t, coverage.OnDownNode, whyUnconfirmed)
	}
}
