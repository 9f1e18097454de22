package cache

import (
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/annotations"
)

// Matrix returns the values of these steps in the order of labels, with their warnings and infos. The entry must have
// all of the steps. take is called with the size of the points before they are allocated. The caller may not write to
// the result.
func (e *Entry) Matrix(k *Key, want Steps, take func(int64) error) (promql.Matrix, annotations.Annotations, error) {
	var parts []segment
	var notes annotations.Annotations
	for _, s := range e.segments {
		if s.Steps = s.both(want); s.Len() == 0 {
			continue
		}
		parts = append(parts, s)
		for _, n := range s.block.notes {
			if n.both(s.Steps).Len() > 0 {
				notes.Merge(n.notes)
			}
		}
	}
	unshareNotes(notes)

	d := drawing{key: k, parts: parts}
	rows(parts, d.measure)
	if err := take(d.bytes()); err != nil {
		return nil, nil, err
	}
	d.points = make([]promql.FPoint, 0, d.floats)
	d.matrix = make(promql.Matrix, 0, d.series)
	rows(parts, d.draw)
	return d.matrix, notes, nil
}

// Drain returns the values of all steps, and frees each series as it goes, so that it needs no more memory than the larger of
// the entry and the result. The entry must share nothing with one that is in use, and is unusable afterwards. resize is first
// called with the size of the points.
func (e *Entry) Drain(k *Key, resize func(int64) error) (promql.Matrix, error) {
	d := drawing{key: k, parts: e.segments}
	rows(d.parts, d.measure)
	if err := resize(d.bytes()); err != nil {
		return nil, err
	}

	d.matrix = make(promql.Matrix, 0, d.series)
	rows(d.parts, func(ls labels.Labels, columns []*column) {
		one := drawing{parts: d.parts}
		one.measure(ls, columns)
		d.points = make([]promql.FPoint, 0, one.floats)
		d.draw(ls, columns)

		for _, c := range columns {
			if c != nil {
				*c = column{}
			}
		}
	})
	return d.matrix, nil
}

// drawing converts columns to points.
type drawing struct {
	key                        *Key
	parts                      []segment
	series, floats, histograms int64
	points                     []promql.FPoint
	matrix                     promql.Matrix
}

func (d *drawing) bytes() int64 {
	const seriesBytes, pointBytes = 256, 16
	return d.series*seriesBytes + (d.floats+d.histograms)*pointBytes
}

func (d *drawing) measure(_ labels.Labels, columns []*column) {
	d.series++
	for i, c := range columns {
		if c != nil {
			part := c.floats.within(d.parts[i].Steps)
			d.floats += part.count()
			d.histograms += int64(len(c.cells(d.parts[i].Steps)))
		}
	}
}

func (d *drawing) draw(ls labels.Labels, columns []*column) {
	from := len(d.points)
	var histograms []promql.HPoint
	for i, c := range columns {
		if c == nil {
			continue
		}
		part := c.floats.within(d.parts[i].Steps)
		for step, v := range part.all {
			d.points = append(d.points, promql.FPoint{T: d.key.Time(step), F: v})
		}
		for _, h := range c.cells(d.parts[i].Steps) {
			histograms = append(histograms, promql.HPoint{T: d.key.Time(h.step), H: h.h})
		}
	}
	if from == len(d.points) && len(histograms) == 0 {
		return
	}
	s := promql.Series{Metric: ls, Histograms: histograms}
	if from < len(d.points) {
		s.Floats = d.points[from:len(d.points):len(d.points)]
	}
	d.matrix = append(d.matrix, s)
}
