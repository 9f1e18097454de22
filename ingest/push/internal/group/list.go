package group

import (
	"bytes"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// stays reports whether a member is listed as one that continues. While processes take turns, each push leaves out the series
// of all others, which must not change the list.
func (g *Group) stays(m *member) bool { return m.ends == 0 || g.takesTurns() && m.leftOut }

// register brings the group's series in Overlaps up to date.
func (g *Group) register() {
	if !g.holdsChanged {
		return
	}
	holds := make([]series.Fingerprint, 0, len(g.members))
	for _, m := range g.members {
		if g.stays(m) {
			holds = append(holds, m.id())
		}
	}
	slices.Sort(holds)
	g.opts.Overlaps.set(g, slices.Compact(holds))
	g.holdsChanged = false
}

// Unsaved reports whether the list has changed since it was saved.
func (g *Group) Unsaved() bool { return g.unsaved }

// Saved records that the result of List has been saved.
func (g *Group) Saved() { g.unsaved = false }

// List returns the encoded list of the group's series, or nil if there are none.
func (g *Group) List() []byte {
	g.open()
	if len(g.members) == 0 {
		return nil
	}
	g.register()
	if g.common == nil {
		g.common = &commonLabels{}
	}

	g.listedTurns = g.turns()
	list := grouping.List{Scope: grouping.EncodeScope(g.scope), Common: g.common.of(g.members), Stay: g.holds, Turns: g.listedTurns}
	for _, m := range g.members {
		if !g.stays(m) {
			list.Ends = append(list.Ends, m.id())
		}
	}
	return list.Append(nil)
}

// ListBytes estimates the size of the list and its key after a push that was read. It returns 0 if the push adds no series.
func (g *Group) ListBytes(p *Push) int {
	n, grows := len(g.members)+p.joining, p.joining > 0
	if p.covers != nil {
		n, grows = len(p.shape.sources), p.covers.grows
	}
	if !grows {
		return 0
	}
	const fingerprintBytes, overhead = 8, 16
	return fingerprintBytes*n + 2*len(g.Key) + len(grouping.EncodeScope(g.scope)) + overhead
}

// commonLabels are the labels that the first members of a group all have, except for the metric's name.
type commonLabels struct {
	labels  series.Labels
	members int
}

// of returns the common labels of all members, which must begin with those of the last call.
func (c *commonLabels) of(members []*member) series.Labels {
	if c.members == 0 {
		c.labels = members[0].series.Labels()
		c.keep(func(name, _ []byte) bool { return string(name) != model.MetricNameLabel })
	}
	for _, m := range members[c.members:] {
		if ls := m.series.Labels(); !hasAll(ls, c.labels) {
			c.keep(func(name, value []byte) bool { return bytes.Equal(ls.Get(string(name)), value) })
		}
	}
	c.members = len(members)
	return c.labels
}

func (c *commonLabels) keep(wanted func(name, value []byte) bool) {
	var kept series.Labels
	for name, value := range c.labels.All() {
		if wanted(name, value) {
			kept = series.AppendPair(kept, name, value)
		}
	}
	c.labels = kept
}

// hasAll reports whether some labels are among others. Both are sorted, so one pass finds them.
func hasAll(ls, some series.Labels) bool {
	var buffer [128]byte
	for name, value := range ls.All() {
		if len(some) == 0 {
			break
		}
		some, _ = bytes.CutPrefix(some, series.AppendPair(buffer[:0], name, value))
	}
	return len(some) == 0
}
