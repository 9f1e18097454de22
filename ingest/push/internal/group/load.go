package group

import (
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// VisibleAfter is how long it may take until queries return an acknowledged sample, in milliseconds.
const VisibleAfter = 1000

// Sample is the newest sample of a series in storage.
type Sample struct {
	Labels labels.Labels
	T      int64
	V      float64
	H      *histogram.Histogram // with FH, one of the two for a native histogram
	FH     *histogram.FloatHistogram
}

// Stale reports whether the sample is a stale marker.
func (s Sample) Stale() bool { return s.H == nil && s.FH == nil && value.IsStaleNaN(s.V) }

// Saved is what the lists and the storage have of a group. The zero value is a group that does not exist.
type Saved struct {
	List grouping.List
	// Damaged is set if there is a list that can't be decoded.
	Damaged bool
	Scope   *scope.Scope
	Samples map[series.Fingerprint]Sample
	// Kinds has the metadata of all metrics. It may be nil.
	Kinds map[string]check.Kind
}

// Outdate records that storage or the saved list may differ from what the group has.
func (g *Group) Outdate() { g.outdated = true }

// NeedsLoad reports whether the group must be loaded before its values are used. An outdated group is not loaded while a query
// might miss its last push.
func (g *Group) NeedsLoad(now int64) bool {
	return g.state == Listed || g.outdated && g.LoadDelay(now) == 0
}

// LoadDelay returns how long an outdated group must have no push before it can be loaded, in milliseconds.
func (g *Group) LoadDelay(now int64) int64 {
	if g.state == Listed || !g.outdated || now < g.acked {
		return 0
	}
	return max(g.acked+VisibleAfter-now, 0)
}

// Load replaces the members by those that are saved. It keeps the shapes, so that the next pushes are still cheap.
func (g *Group) Load(saved Saved, at Timing) {
	g.open()
	if g.storedView != nil {
		g.view, g.storedView = g.storedView, nil
		g.forgetMembers()
	}
	g.resetScope(saved.Scope)
	g.resumeTurns(saved.List.Turns)
	g.state, g.outdated, g.viewUnchecked = Open, false, true
	g.unsaved = saved.Damaged || g.takesTurns() && len(saved.List.Ends) > 0

	g.index() // While it still finds the present members.
	before := g.members
	for _, m := range before {
		m.joined = false
	}
	g.members, g.nextEnd = make([]*member, 0, len(saved.Samples)), 0
	for _, fp := range saved.List.Stay {
		g.restore(saved, fp, 0)
	}
	for _, fp := range saved.List.Ends {
		g.restore(saved, fp, at.Now+g.lifetime(at.Every))
	}
	for _, m := range before {
		if !m.joined {
			m.reset()
		}
	}

	if !slices.ContainsFunc(g.members, func(m *member) bool { return m.ends == 0 || m.leftOut }) { // It has ended, or has never begun.
		g.pushed, g.failed = 0, 0
		g.forgetSharing()
	} else if g.pushed == 0 && g.failed == 0 { // Relabeling drops their series.
		g.pushed = g.newest
	}
	if g.listedTurns != grouping.NoTurns {
		g.leaveOutEarlier(at.Now + g.lifetime(at.Every))
		if g.nextEnd == 0 { // Only one process is left.
			g.returns, g.unsaved = 0, true
		}
	}
	g.guessProcesses(at.Every)
	g.byKey, g.continuing, g.common, g.holdsChanged = nil, nil, nil, true
	g.register()
}

// resetScope gives a group that is about to be replaced another scope. Nothing of the previous user is left.
func (g *Group) resetScope(s *scope.Scope) {
	if s.Key() != g.scope.Key() {
		g.forgetMembers()
		g.families, g.scope = nil, s
	}
}

// restore adds a listed series as storage has it. end is 0 if it is listed as one that stays.
func (g *Group) restore(saved Saved, fp series.Fingerprint, end int64) {
	sample, ok := saved.Samples[fp]
	if !ok { // It has been deleted, or is older than the retention.
		g.unsaved = true
		return
	}
	stored, err := exposition.NewSeries(g.opts.Hasher, sample.Labels)
	if err != nil || !contains(g.scope, stored.Labels()) {
		return
	}

	m := g.index()[stored.Key]
	if m == nil {
		m = g.foundMember(stored, saved.Kinds)
	} else if m.joined { // A damaged list may have a series twice.
		return
	}
	if m.leftOut && sample.T <= m.stored && (g.takesTurns() || end != 0) { // Nobody has pushed it since it was left out here.
		end = m.ends
	}
	if sample.T > m.stored { // Any process may have pushed it to another node.
		m.process = unknownProcess
	}
	m.fingerprint, m.value, m.native, m.stored, m.ends, m.leftOut = fp, sample.V, nil, sample.T, 0, end != 0
	g.join(m)
	g.observe(sample.T)
	if sample.Stale() { // Only some replicas may have the marker, so it is stored again before the series leaves the list.
		g.setEnd(m, sample.T)
		m.leftOut = false
		return
	}

	if sample.H != nil || sample.FH != nil {
		m.native = &native{sample.H, sample.FH}
	}
	if end != 0 {
		g.setEnd(m, end)
	}
	switch m.family {
	case successes:
		g.pushed = Milliseconds(sample.V)
	case failures:
		g.failed = Milliseconds(sample.V)
	}
}

// observe records a timestamp that storage has for the group.
func (g *Group) observe(t int64) {
	if t > g.newest {
		g.newest, g.whole, g.foreign = t, t, t
	}
}

// foundMember returns a new member for a series that is known only from storage.
func (g *Group) foundMember(stored *exposition.Series, kinds map[string]check.Kind) *member {
	m := &member{series: stored, pushed: g.view.pushed(g.opts.Hasher, stored, g.scope), found: true}
	name := guessFamily(string(m.pushed.Labels().Get(model.MetricNameLabel)), kinds)
	if k, ok := kinds[name]; ok && g.families[name] == nil {
		g.addFamily(name, k)
	}
	m.family = g.familyOf(m.pushed)
	g.typeChanges++ // A POST has not been checked against it.
	g.byKey[stored.Key] = m
	return m
}

// guessFamily returns the family of a metric by the metadata of all groups. If that has both x_count and a summary x, it prefers the
// summary, which a Snapshot can tell from a gauge by its other series.
func guessFamily(metric string, kinds map[string]check.Kind) string {
	if family := check.Stem(metric); slices.Contains(check.Suffixes[kinds[family].Type], metric[len(family):]) {
		return family
	}
	return metric
}
