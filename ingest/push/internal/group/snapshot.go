package group

import (
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/series"
)

// Snapshot is what a group had at one moment. It never changes.
type Snapshot struct {
	Key groups.Group
	// Pushed and Failed are the times of the last accepted and the last refused push; 0 means never.
	Pushed, Failed int64
	// Series lacks those that a push has left out, unless several processes share the group.
	Series []Series
}

// Series is a series of a Snapshot.
type Series struct {
	// Pushed are its labels with those of the group, and Stored those that queries see.
	Pushed, Stored series.Labels
	Family         *Family
	T              int64
	Value          float64
	Histogram      *histogram.FloatHistogram // nil for a float
	// Superseded is set if another group has a newer push of the series.
	Superseded bool
}

// Family is a metric family of a Snapshot.
type Family struct {
	Name string
	check.Kind
	// Pushed is the time of its last push, or that of the group if that is not known.
	Pushed int64
	// Own is set for the two that every group has.
	Own bool
}

// Snapshot returns what a loaded group has.
func (g *Group) Snapshot() *Snapshot {
	g.opts.Overlaps.markSuperseded(g)
	members := g.allMembers()
	snapshot := &Snapshot{Key: g.Key, Pushed: g.pushed, Failed: g.failed, Series: make([]Series, 0, len(members))}
	families := map[*family]*Family{}
	for _, m := range members {
		if !g.stays(m) {
			continue
		}
		f := families[m.family]
		if f == nil {
			f = &Family{Name: m.family.name(), Kind: m.family.kind(), Pushed: m.family.pushed, Own: m.family.own()}
			if f.Pushed == notPushed {
				f.Pushed = max(g.pushed, g.failed)
			}
			families[m.family] = f
		}
		snapshot.Series = append(snapshot.Series, Series{
			Pushed: m.pushed.Labels, Stored: m.series.Labels, Family: f,
			T: m.stored, Value: m.value, Histogram: m.native.float(), Superseded: m.superseded,
		})
	}
	return snapshot
}

// float returns the histogram with float counts, or nil if there is none.
func (n *native) float() *histogram.FloatHistogram {
	switch {
	case n == nil:
		return nil
	case n.h != nil:
		return n.h.ToFloat(nil)
	}
	return n.fh
}
