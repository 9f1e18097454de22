package exposition

import (
	"context"
	"math"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Batch collects samples of Series for the write path, from one or many sources. The zero value is empty and ready.
type Batch struct {
	batch ingest.Batch // the columns of samples
	// These are the series of the elements in the columns: first of the floats, then of the histograms, then of the
	// exemplars. Floats that were added by AddColumn have none here.
	floats, histograms, exemplars []*Series
	columns                       []placed // in the order in which they were added
	ends                          []uint32 // positions of the stale markers that AddEnd has added
	opened                        struct { // the column whose labels were read last
		column *Column
		sets   []series.Labels
	}

	given struct { // the slices that Append passes to the write path, which changes them
		runs []ingest.Run
		refs []series.Ref
	}
}

// placed is a column with the position of its samples in the batch: they begin at from. before is the number of floats
// that were added before the column.
type placed struct {
	column       *Column
	from, before int
}

// Add adds a sample. A stale marker is a sample with the value StaleNaN.
func (b *Batch) Add(s *Series, t int64, v float64) { b.AddStart(s, t, 0, v) }

// AddEnd adds a stale marker for a series whose source has ended. Another source may continue the series, so the marker
// is dropped if the series has a newer sample when it is stored.
func (b *Batch) AddEnd(s *Series, t int64) {
	b.ends = append(b.ends, uint32(len(b.batch.Times)))
	b.Add(s, t, math.Float64frombits(value.StaleNaN))
}

// AddStart adds a sample of a counter that started at start; 0: the start is unknown.
func (b *Batch) AddStart(s *Series, t, start int64, v float64) {
	c := &b.batch
	c.Starts = column(c.Starts, len(c.Times), start)
	c.Times, c.Values, b.floats = append(c.Times, t), append(c.Values, v), append(b.floats, s)
}

// AddColumn adds a sample for each series of a column, all with the same timestamp. The batch uses the column until
// Reset.
func (b *Batch) AddColumn(column *Column, values []float64, t int64) {
	c := &b.batch
	b.columns = append(b.columns, placed{column, len(c.Times), len(b.floats)})
	if n := len(c.Times) + len(values); len(c.Starts) > 0 {
		c.Starts = pad(c.Starts, n)
	}
	for range values {
		c.Times = append(c.Times, t)
	}
	c.Values = append(c.Values, values...)
}

// AddHistogram adds a native histogram. Either h or fh is nil.
func (b *Batch) AddHistogram(s *Series, t, start int64, h *histogram.Histogram, fh *histogram.FloatHistogram) {
	b.batch.Histograms = append(b.batch.Histograms, frame.Histogram{T: t, ST: start, H: h, FH: fh})
	b.histograms = append(b.histograms, s)
}

// AddExemplar adds an exemplar with labels of its own.
func (b *Batch) AddExemplar(s *Series, t int64, v float64, own series.Labels) {
	b.batch.Exemplars = append(b.batch.Exemplars, frame.Exemplar{T: t, V: v, Labels: own})
	b.exemplars = append(b.exemplars, s)
}

// AddMetadata adds metadata of metric families.
func (b *Batch) AddMetadata(m ...frame.Metadata) { b.batch.Metadata = append(b.batch.Metadata, m...) }

// AddAll adds all samples of a Reader. Samples without a timestamp get t.
func (b *Batch) AddAll(s *Samples, t int64) {
	c := &b.batch
	at := func(own int64) int64 {
		if own == 0 {
			return t
		}
		return own
	}
	if len(s.Starts)+len(c.Starts) > 0 {
		c.Starts = append(pad(c.Starts, len(c.Times)), s.Starts...)
		c.Starts = pad(c.Starts, len(c.Times)+len(s.Values))
	}
	b.floats, c.Values = append(b.floats, s.Series...), append(c.Values, s.Values...)
	c.Times = slices.Grow(c.Times, len(s.Values))
	if len(s.Times) > 0 {
		for _, own := range s.Times {
			c.Times = append(c.Times, at(own))
		}
	} else {
		for range s.Values {
			c.Times = append(c.Times, t)
		}
	}
	for i := range s.Histograms {
		h := &s.Histograms[i]
		b.AddHistogram(h.Series, at(h.Time), h.Start, h.H, h.FH)
	}
	for i := range s.Exemplars {
		e := &s.Exemplars[i]
		b.AddExemplar(e.Series, at(e.Time), e.Value, e.Labels)
	}
	b.AddMetadata(s.Metadata...)
}

// Len returns the number of samples.
func (b *Batch) Len() int { return b.batch.Samples() }

// Cap returns the number of samples for which the batch has memory.
func (b *Batch) Cap() int { return cap(b.batch.Times) + cap(b.batch.Histograms) }

// Empty reports whether there is nothing to append.
func (b *Batch) Empty() bool { return b.Len()+len(b.exemplars)+len(b.batch.Metadata) == 0 }

// Bytes returns the approximate size of the batch in memory, without its Series.
func (b *Batch) Bytes() int {
	c := &b.batch
	n := 100 * (len(c.Times) + len(b.histograms) + len(b.exemplars))
	for i := range c.Histograms {
		n += histogramBytes(c.Histograms[i].H, c.Histograms[i].FH)
	}
	for i := range c.Exemplars {
		n += 50 + len(c.Exemplars[i].Labels)
	}
	for _, m := range c.Metadata {
		n += 64 + len(m.Metric) + len(m.Type) + len(m.Help) + len(m.Unit)
	}
	return n
}

// Reset empties the batch, but keeps its memory.
func (b *Batch) Reset() {
	b.batch.Reset()
	for _, list := range []*[]*Series{&b.floats, &b.histograms, &b.exemplars} {
		clear(*list)
		*list = (*list)[:0]
	}
	clear(b.columns)
	b.columns, b.ends = b.columns[:0], b.ends[:0]
	b.opened.column, b.opened.sets = nil, nil
}

// Append writes the batch. It does not change the batch, so that the caller can append it again after an error.
func (b *Batch) Append(ctx context.Context, to ingest.Appender) (ingest.Result, error) {
	given := b.batch
	given.Source, given.Metadata = b, slices.Clone(given.Metadata) // The limits shorten this slice in place.
	given.RefsOf = b.writer()
	n := len(given.Times) + len(b.histograms) + len(b.exemplars)
	b.given.runs, b.given.refs = slices.Grow(b.given.runs[:0], n), slices.Grow(b.given.refs[:0], n)
	var r ingest.Run
	b.addFloats(&r, given.RefsOf)
	for _, i := range b.ends { // Each float sample has a run of its own.
		b.given.runs[i].InOrderOnly = true
	}
	b.addRuns(b.histograms, &r, &r.Histograms, given.RefsOf)
	b.addRuns(b.exemplars, &r, &r.Exemplars, given.RefsOf)
	given.Runs, given.Refs = b.given.runs, b.given.refs
	result, err := to.Append(ctx, &given)
	if err == nil {
		b.learn(given.Refs, given.RefsOf)
	}
	return result, err
}

// writer returns the Writer that has assigned references to the series; 0 if none has.
func (b *Batch) writer() uint32 {
	for i := range b.columns {
		if of := b.columns[i].column.refsOf; of != 0 {
			return of
		}
	}
	for _, list := range [...][]*Series{b.floats, b.histograms, b.exemplars} {
		if len(list) > 0 {
			return list[0].refOf.Load()
		}
	}
	return 0
}

// addFloats adds a run for each float sample.
func (b *Batch) addFloats(r *ingest.Run, of uint32) {
	added := 0
	for i := range b.columns {
		p := &b.columns[i]
		b.addRuns(b.floats[added:p.before], r, &r.Floats, of)
		added = p.before
		c, runs, refs := p.column, b.given.runs, b.given.refs
		for _, key := range c.keys {
			r.Floats.From = r.Floats.To
			r.Floats.To++
			r.Key = key
			runs = append(runs, *r)
		}
		if r.Floats.From = r.Floats.To; c.refsOf == of {
			refs = append(refs, c.refs...)
		} else {
			refs = refs[:len(runs)]
			clear(refs[len(refs)-len(c.keys):])
		}
		b.given.runs, b.given.refs = runs, refs
	}
	b.addRuns(b.floats[added:], r, &r.Floats, of)
}

// learn saves the references that a Writer has assigned.
func (b *Batch) learn(refs []series.Ref, of uint32) {
	learn := func(list []*Series) {
		for i, s := range list {
			s.learn(refs[i], of)
		}
		refs = refs[len(list):]
	}
	learned := 0
	for i := range b.columns {
		p := &b.columns[i]
		learn(b.floats[learned:p.before])
		learned = p.before
		p.column.learn(refs[:p.column.Len()], of)
		refs = refs[p.column.Len():]
	}
	learn(b.floats[learned:])
	learn(b.histograms)
	learn(b.exemplars)
}

// addRuns adds a run for each element of a column. r is the previous run, and span is its part for that column.
func (b *Batch) addRuns(list []*Series, r *ingest.Run, span *ingest.Span, of uint32) {
	runs, refs := b.given.runs, b.given.refs
	for _, s := range list {
		span.From = span.To
		span.To++
		r.Key = s.Key
		runs, refs = append(runs, *r), append(refs, s.known(of))
	}
	span.From = span.To
	b.given.runs, b.given.refs = runs, refs
}

// AppendPairs implements ingest.Labeler.
func (b *Batch) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	s, set := b.seriesOf(run)
	if s == nil {
		return appendPairs(dst, set), nil
	}
	return s.appendPairs(dst), nil
}

// AppendPlain implements ingest.PlainLabeler. The labels of a Series have the right encoding already.
func (b *Batch) AppendPlain(dst []byte, run int) (_ []byte, ok bool) {
	free := cap(dst) - len(dst)
	s, set := b.seriesOf(run)
	switch {
	case s != nil && s.labelBytes() <= free:
		return s.AppendLabels(dst), true
	case s == nil && len(set) <= free:
		return append(dst, set...), true
	}
	return dst, false
}

// seriesOf returns the series of a run. A run of a column has none, so it returns nil and the labels.
func (b *Batch) seriesOf(run int) (*Series, series.Labels) {
	if floats := len(b.batch.Times); run >= floats {
		run -= floats
		if run < len(b.histograms) {
			return b.histograms[run], nil
		}
		return b.exemplars[run-len(b.histograms)], nil
	}
	next := sort.Search(len(b.columns), func(i int) bool { return b.columns[i].from > run })
	if next == 0 {
		return b.floats[run], nil
	}
	p := &b.columns[next-1]
	at := run - p.from
	if n := p.column.Len(); at >= n {
		return b.floats[p.before+at-n], nil
	}
	if b.opened.column != p.column {
		b.opened.column, b.opened.sets = p.column, p.column.sets()
	}
	return nil, b.opened.sets[at]
}
