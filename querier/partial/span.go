package partial

import "github.com/prometheus/prometheus/model/histogram"

// Span is a range of steps, from From up to but excluding To.
type Span struct{ From, To int }

// Len returns the number of steps.
func (s Span) Len() int { return s.To - s.From }

// Union returns the shortest span that has the steps of both.
func (s Span) Union(other Span) Span {
	switch {
	case other.Len() == 0:
		return s
	case s.Len() == 0:
		return other
	}
	return Span{From: min(s.From, other.From), To: max(s.To, other.To)}
}

// Intersect returns the steps that both spans have.
func (s Span) Intersect(other Span) Span {
	from := max(s.From, other.From)
	return Span{From: from, To: max(from, min(s.To, other.To))}
}

// AbsentValues returns values that are Absent at each step of a span.
func AbsentValues(s Span) Values { return Values{From: s.From, Floats: absent(s.Len())} }

// Span returns the steps for which v has elements.
func (v *Values) Span() Span { return Span{From: v.From, To: v.From + len(v.Floats)} }

// At returns the float at any step.
func (v *Values) At(step int) float64 {
	if i := step - v.From; i >= 0 && i < len(v.Floats) {
		return v.Floats[i]
	}
	return Absent
}

// Has reports whether there is a float or a histogram at any step.
func (v *Values) Has(step int) bool {
	i := step - v.From
	return !IsAbsent(v.At(step)) || i >= 0 && i < len(v.Histograms) && v.Histograms[i] != nil
}

// HistogramsWithin is Within for histograms. It returns nil if there are none.
func (v *Values) HistogramsWithin(s Span) []*histogram.FloatHistogram {
	if s.Len() == 0 || v.Histograms == nil {
		return nil
	}
	return v.Histograms[s.From-v.From : s.To-v.From]
}

// Within returns the floats of a span, which must be empty or a part of v's. It does not copy them.
func (v *Values) Within(s Span) []float64 {
	if s.Len() == 0 {
		return nil
	}
	return v.Floats[s.From-v.From : s.To-v.From]
}

// Pad extends the values to all of a number of steps.
func (v *Values) Pad(steps int) {
	if own, all := v.Span(), (Span{To: steps}); own != all {
		*v = Values{Floats: widened(v.Floats, own, all, Absent), Histograms: widened(v.Histograms, own, all, nil)}
	}
}

// widened copies the elements of one span into a new slice for a span that includes it. A nil slice stays nil.
func widened[T any](elements []T, own, wider Span, blank T) []T {
	if elements == nil {
		return nil
	}
	out := make([]T, wider.Len())
	if own != wider {
		for i := range out {
			out[i] = blank
		}
	}
	if own.Len() > 0 {
		copy(out[own.From-wider.From:], elements)
	}
	return out
}

// widen extends the column so that it includes a span.
func (c *Column) widen(s Span) {
	own, wider := c.span, c.span.Union(s)
	if wider == own {
		return
	}

	c.span = wider
	c.values = widened(c.values, own, wider, Absent)
	c.comp = widened(c.comp, own, wider, 0)
	c.counts = widened(c.counts, own, wider, 0)
	c.histograms = widened(c.histograms, own, wider, total{})
	c.tops = widened(c.tops, own, wider, top{left: Absent, bottom: c.Op == BottomK})
	for i, row := range c.counted.rows {
		c.counted.rows[i] = widened(row, own, wider, Absent)
	}
}

// widenBytes returns by how much the column and its results grow if it is extended to include a span.
func (c *Column) widenBytes(s Span) int64 {
	perStep := c.stepBytes() + 8*int64(len(c.counted.rows))
	if c.histograms != nil {
		perStep += totalBytes
	}
	return perStep * int64(c.span.Union(s).Len()-c.span.Len())
}

// mergeBytes returns how much more memory than both columns have it takes to merge them.
func (c *Column) mergeBytes(other *Column) int64 {
	return c.widenBytes(other.span) + other.widenBytes(c.span)
}

// spanning returns floats, one for each step of the column, as Values.
func (c *Column) spanning(floats []float64) Values { return Values{From: c.span.From, Floats: floats} }
