package cache

import (
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/estimate"
)

// block is the values of some steps.
type block struct {
	steps  Steps
	series []column // in the order of labels
	notes  []note
	bytes  int64
}

// column is the values of one series.
type column struct {
	labels labels.Labels
	floats floats
	// histograms are by step.
	histograms []cell
}

type cell struct {
	step int64
	h    *histogram.FloatHistogram
}

// note holds the warnings and infos of some steps.
type note struct {
	Steps
	notes annotations.Annotations
	// latestStart is the last step at which a query may begin to get the notes about downsampled data: see estimatesBefore.
	latestStart int64
}

// maxNotes is the most notes of a block; further ones are joined with the last.
const maxNotes = 16

// estimatesBefore reports whether the block has a note about downsampled data that may concern only steps before first.
// Such notes come from the oldest steps, but it is not known from which. So a query that begins later is computed again,
// unless it has only slid a little, as a dashboard does with each refresh.
func (b *block) estimatesBefore(first int64) bool {
	for _, n := range b.notes {
		if first <= n.latestStart || first > n.Last {
			continue
		}
		for _, err := range n.notes {
			if estimate.IsNote(err) {
				return true
			}
		}
	}
	return false
}

// newBlock copies what was computed.
func newBlock(k *Key, c Computed) *block {
	b := &block{steps: c.Steps, series: make([]column, 0, len(c.Matrix))}
	for _, s := range c.Matrix {
		col := column{labels: s.Metric}
		if n := len(s.Floats); n > 0 {
			col.floats = newFloats(Steps{First: k.Number(s.Floats[0].T), Last: k.Number(s.Floats[n-1].T)}, int64(n))
			for _, p := range s.Floats {
				col.floats.add(k.Number(p.T), p.F)
			}
		}
		for _, p := range s.Histograms {
			col.histograms = append(col.histograms, cell{k.Number(p.T), p.H.Copy()})
		}
		b.series = append(b.series, col)
	}
	if len(c.Notes) > 0 {
		b.notes = []note{{c.Steps, snapshotNotes(c.Notes, k.Text), c.First + c.Len()/100}}
	}
	b.weigh()
	return b
}

// weigh counts the bytes of the block.
func (b *block) weigh() {
	const header, columnBytes, cellBytes, noteBytes = 256, 96, 16, 256
	b.bytes = header
	for i := range b.series {
		c := &b.series[i]
		b.bytes += columnBytes + int64(c.labels.ByteSize()) + c.floats.bytes()
		for _, h := range c.histograms {
			b.bytes += cellBytes + int64(h.h.Size())
		}
	}
	for _, n := range b.notes {
		b.bytes += int64(len(n.notes)) * noteBytes
	}
}

// cells returns the histograms of these steps.
func (c *column) cells(s Steps) []cell {
	find := func(step int64) int {
		i, _ := slices.BinarySearchFunc(c.histograms, step, func(h cell, step int64) int {
			switch {
			case h.step < step:
				return -1
			case h.step > step:
				return 1
			}
			return 0
		})
		return i
	}
	if len(c.histograms) == 0 {
		return nil
	}
	return c.histograms[find(s.First):find(s.Last+1)]
}

// rows calls do for each series of the segments, in the order of labels, with the series' column in each segment or
// nil.
func rows(segments []segment, do func(ls labels.Labels, columns []*column)) {
	at, columns := make([]int, len(segments)), make([]*column, len(segments))
	for {
		var least *column
		for i, s := range segments {
			if at[i] == len(s.block.series) {
				continue
			}
			if c := &s.block.series[at[i]]; least == nil || !labels.Equal(c.labels, least.labels) && labels.Compare(c.labels, least.labels) < 0 {
				least = c
			}
		}
		if least == nil {
			return
		}
		for i, s := range segments {
			columns[i] = nil
			if at[i] < len(s.block.series) && labels.Equal(s.block.series[at[i]].labels, least.labels) {
				columns[i] = &s.block.series[at[i]]
				at[i]++
			}
		}
		do(least.labels, columns)
	}
}

// join returns neighbouring segments as one.
func join(segments ...segment) segment {
	b := &block{steps: Steps{segments[0].First, segments[len(segments)-1].Last}}
	var parts []floats
	rows(segments, func(ls labels.Labels, columns []*column) {
		col := column{labels: ls}
		parts = parts[:0]
		for i, c := range columns {
			if c == nil {
				continue
			}
			s := segments[i].Steps
			if part := c.floats.within(s); len(part.values) > 0 {
				parts = append(parts, part)
			}
			col.histograms = append(col.histograms, c.cells(s)...)
		}

		col.floats = joinFloats(parts)
		if len(col.floats.values)+len(col.histograms) > 0 {
			b.series = append(b.series, col)
		}
	})
	for _, s := range segments {
		for _, n := range s.block.notes {
			if n.Steps = n.both(s.Steps); n.Len() > 0 {
				b.note(n)
			}
		}
	}
	b.weigh()
	return segment{b.steps, b}
}

// note adds a note. It is joined with the one before if both say the same, or if there are too many.
func (b *block) note(n note) {
	if last := len(b.notes) - 1; last >= 0 {
		p := &b.notes[last]
		same := maps.EqualFunc(p.notes, n.notes, func(a, b error) bool { return a.Error() == b.Error() })
		if same && p.Last+1 == n.First || last+1 >= maxNotes {
			all := maps.Clone(p.notes)
			all.Merge(n.notes)
			*p = note{Steps{p.First, n.Last}, all, p.latestStart}
			return
		}
	}
	b.notes = append(b.notes, n)
}
