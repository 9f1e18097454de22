package group

import (
	"slices"

	"github.com/barograph-db/barograph/ingest/exposition"
)

// A push that has missed its quorum may be on some replicas, from which repair copies it to the others. Repeats of the older values
// would then look like counter resets. So such a push is stored again before the next repeat, and the group is reloaded.

// failedPush has the samples of such a push, for the series that the group is repeating.
type failedPush struct {
	seriesSum uint64
	t         int64
	samples   *exposition.Batch
}

// keepUnconfirmed keeps a failed push in place of the previous one of the same process.
func (g *Group) keepUnconfirmed(p *Push) {
	failed := failedPush{seriesSum: p.shape.seriesSum, t: p.t, samples: new(exposition.Batch)}
	g.addSamples(failed.samples, p, false)
	if failed.samples.Empty() {
		return
	}
	g.unconfirmed = slices.DeleteFunc(g.unconfirmed, func(old failedPush) bool { return old.seriesSum == failed.seriesSum })
	g.unconfirmed = append(g.unconfirmed, failed)

	// A process whose series change with each push must not fill the memory.
	samples := 0
	for _, kept := range g.unconfirmed {
		samples += kept.samples.Len()
	}
	for samples > 2*max(len(g.members), failed.samples.Len()) {
		samples -= g.unconfirmed[0].samples.Len()
		g.unconfirmed = slices.Delete(g.unconfirmed, 0, 1)
	}
}

// Unconfirmed returns the samples of the oldest push that must be stored again, or nil.
func (g *Group) Unconfirmed() *exposition.Batch {
	if len(g.unconfirmed) == 0 {
		return nil
	}
	return g.unconfirmed[0].samples
}

// Confirm records that the result of Unconfirmed has been stored, or never can be.
func (g *Group) Confirm(now int64) {
	g.newest = max(g.newest, g.unconfirmed[0].t)
	g.whole = max(g.whole, g.unconfirmed[0].t) // No repeat of older values may come near it.
	g.unconfirmed = slices.Delete(g.unconfirmed, 0, 1)
	g.outdated, g.acked = true, now
}
