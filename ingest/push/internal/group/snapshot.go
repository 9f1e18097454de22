package group

import (
	"slices"
	"unique"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/series"
)

// Snapshot is what a group had at one moment. It never changes.
type Snapshot struct {
	Key grouping.Group
	// Pushed and Failed are the times of the last accepted and the last refused push; 0 means never.
	Pushed, Failed int64
	// Refusal belongs to Failed. It is nil if a later push was accepted, or if this process has not seen that push.
	Refusal *Refusal
	Series  []Series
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

// Snapshot returns what a loaded group has. With leftOut, or if the group is shared, that includes the series that the push of another
// process has left out, until they end.
func (g *Group) Snapshot(leftOut bool) *Snapshot {
	g.opts.Overlaps.markSuperseded(g)
	leftOut = leftOut || g.shared
	members := slices.DeleteFunc(slices.Clone(g.allMembers()), func(m *member) bool { return m.ends != 0 && (!leftOut || !m.leftOut) })
	sortBuckets(members)
	misfits := misfitFamilies(members)

	snapshot := &Snapshot{Key: g.Key, Pushed: g.pushed, Failed: g.failed, Series: make([]Series, 0, len(members))}
	if g.refusal != nil && g.refusal.t == g.failed { // Another node may have refused a push since.
		snapshot.Refusal = g.refusal
	}

	families := map[unique.Handle[metadata]]*Family{}
	for _, m := range members {
		shown := m.family.metadata
		if misfits[m.family] {
			shown = unique.Make(metadata{string(m.pushed.Labels().Get(model.MetricNameLabel)), check.Kind{Type: dto.MetricType_UNTYPED}})
		}
		f := families[shown]
		if f == nil {
			f = &Family{Name: shown.Value().name, Kind: shown.Value().Kind, Pushed: m.family.pushed, Own: m.family.own()}
			if m.family.guessed() {
				f.Pushed = max(g.pushed, g.failed)
			}
			families[shown] = f
		}
		snapshot.Series = append(snapshot.Series, Series{
			Pushed: m.pushed.Labels(), Stored: m.series.Labels(), Family: f,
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
