package partial

import (
	"math"
	"slices"
	"unsafe"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Decode decodes a set. Few bytes may stand for many steps, so take is called before each allocation, and its error
// ends the decoding. Labels refer to b.
func Decode(b []byte, take func(bytes int64) error) (*Set, error) {
	d := &decoder{Reader: fields.Of(b, ErrCorrupt), take: take}
	s := d.set()
	if err := d.End(); err != nil {
		return nil, err
	}
	return s, nil
}

type decoder struct {
	fields.Reader
	take func(int64) error

	// These are scratch space.
	ordinals []int64
	runs     []Span
	perStep  []float64
}

func (d *decoder) upTo(limit int) int { return int(d.UpTo(uint64(limit))) }

func (d *decoder) labels() series.Labels {
	ls := series.Labels(d.Text())
	if err := ls.Validate(); err != nil {
		d.Failf("%v", err)
	}
	return ls
}

// hold takes memory for n items, and reports whether that is allowed.
func (d *decoder) hold(n int, size int64) bool {
	if d.Err() == nil {
		if err := d.take(int64(n) * size); err != nil {
			d.Fail(err)
		}
	}
	return d.Err() == nil
}

// floats reads n packed values.
func (d *decoder) floats(n int) []float64 { return d.floatsInto(nil, n) }

// floatsInto reads n packed values, into the memory of out if that is large enough.
func (d *decoder) floatsInto(out []float64, n int) []float64 {
	if out == nil || cap(out) < n {
		if !d.hold(n, 8) {
			return nil
		}
		out = make([]float64, 0, n)
	}
	out = out[:0]
	d.ordinals = d.ordinals[:0] // The decoder of chunks expects it to be as long as out.
	for len(out) < n && d.Err() == nil {
		part := min(n-len(out), chunk.MaxDecimalSamples)
		c := chunk.Chunk{Enc: chunk.Encoding(d.Byte()), Data: d.Text(), Samples: part, MaxT: int64(part - 1)}
		if c.Enc != chunk.XOR && c.Enc != chunk.Decimal {
			d.Failf("values of encoding %v", c.Enc)
			return nil
		}
		before := len(out)
		var err error
		if d.ordinals, out, err = chunk.Decode(d.ordinals, out, c); err != nil {
			d.Failf("%v", err)
		} else if len(out) != before+part {
			d.Failf("%d values instead of %d", len(out)-before, part)
		}
	}
	if d.Err() != nil {
		return nil
	}
	return out
}

// integers returns the values if they are integers from 0 up to a limit.
func (d *decoder) integers(vs []float64, limit int) []float64 {
	for _, v := range vs {
		if !(v >= 0 && v <= float64(limit)) || v != math.Trunc(v) {
			d.Failf("%v instead of an integer up to %d", v, limit)
			return nil
		}
	}
	return vs
}

// everyStep reads an integer up to a limit for each step, and extends the column to those that are not zero. They are
// valid until the next call.
func (d *decoder) everyStep(c *Column, limit int) Values {
	d.perStep = d.floatsInto(d.perStep, c.Steps)
	s := Span{To: len(d.perStep)}
	for s.Len() > 0 && d.perStep[s.To-1] == 0 {
		s.To--
	}
	for s.Len() > 0 && d.perStep[s.From] == 0 {
		s.From++
	}
	d.integers(d.perStep[s.From:s.To], limit)
	d.widen(c, s)
	return Values{Floats: d.perStep}
}

// widen extends a column so that it includes a span, if that is allowed.
func (d *decoder) widen(c *Column, s Span) {
	if growth := c.widenBytes(s); growth == 0 || d.hold(1, growth) {
		c.widen(s)
	}
}

func (d *decoder) set() *Set {
	if v := d.Byte(); v != version {
		d.Failf("version %d", v)
	}
	s := &Set{Op: Op(d.Byte()), Steps: d.upTo(MaxSteps)}
	if s.Op < Sum || s.Op > CountValues || s.Steps == 0 {
		d.Failf("aggregation %d over %d steps", s.Op, s.Steps)
	}
	if s.Op.TakesParam() {
		s.Params = d.floats(s.Steps)
	}
	seen := map[string]struct{}{}
	for range d.upTo(min(len(d.Rest), MaxGroups)) {
		g := GroupColumn{Labels: d.labels(), First: series.Fingerprint(d.Uint64())}
		if _, ok := seen[string(g.Labels)]; ok {
			d.Failf("a group twice")
		}
		if !d.hold(1, int64(unsafe.Sizeof(Column{}))+int64(2*len(g.Labels))) {
			return nil
		}
		seen[string(g.Labels)] = struct{}{}
		g.Column = d.column(&s.Aggregate)
		s.Groups = append(s.Groups, g)
	}
	return s
}

func (d *decoder) column(a *Aggregate) *Column {
	flags := d.Byte()
	c := &Column{
		Aggregate: a, notes: Notes(flags) & allNotes,
		merged: flags&flagMerged != 0, refused: flags&flagRefused != 0,
	}
	if flags&flagHistograms != 0 && a.Op != Sum && a.Op != Avg || Notes(flags&(flagMerged-1))&^allNotes != 0 {
		d.Failf("flags %x of aggregation %d", flags, a.Op)
	}
	switch a.Op {
	case TopK, BottomK:
		d.tops(c)
		return c
	case Quantile:
		for range d.upTo(min(len(d.Rest), MaxRows)) {
			if !d.hold(1, valuesBytes) {
				break
			}
			row := d.present(a.Steps)
			d.widen(c, row.Span())
			c.rows = append(c.rows, row)
		}
		return c
	case CountValues:
		d.counted(c)
		return c
	}
	values := d.present(a.Steps)
	c.span, c.values = values.Span(), values.Floats
	switch a.Op {
	case Avg, Stddev, Stdvar:
		counts := d.everyStep(c, 1<<53)
		if d.hold(c.span.Len(), 8) {
			c.counts = append([]float64{}, counts.Within(c.span)...)
		}
	}
	switch a.Op {
	case Sum, Avg, Stddev, Stdvar:
		c.comp = d.masked(c.values)
	}
	if flags&flagHistograms != 0 {
		d.histograms(c)
	}
	return c
}

// present reads runs of absent and present steps, and the values of the latter. The result spans the steps from the
// first value to the last.
func (d *decoder) present(steps int) Values {
	d.runs = d.runs[:0]
	all, n := Span{}, 0
	for i, is := 0, false; i < steps && d.Err() == nil; is = !is {
		run := Span{From: i, To: i + d.upTo(steps-i)}
		if run.Len() == 0 && i > 0 {
			d.Failf("empty run")
		}
		if is && run.Len() > 0 {
			d.runs = append(d.runs, run)
			all, n = all.Union(run), n+run.Len()
		}
		i = run.To
	}

	vs := d.floats(n)
	if slices.ContainsFunc(vs, IsAbsent) {
		d.Failf("absent value")
	}
	if len(d.runs) <= 1 {
		return Values{From: all.From, Floats: vs}
	}
	if !d.hold(all.Len(), 8) {
		return Values{}
	}
	out := AbsentValues(all)
	for _, run := range d.runs {
		vs = vs[copy(out.Within(run), vs):]
	}
	return out
}

// masked reads a value for each step that has one in the mask. The others are 0.
func (d *decoder) masked(mask []float64) []float64 {
	n := 0
	for _, v := range mask {
		if !IsAbsent(v) {
			n++
		}
	}
	if !d.hold(len(mask), 8) {
		return nil
	}
	return d.fill(make([]float64, len(mask)), mask, n)
}

// fill reads n values into the steps that have a value in the mask.
func (d *decoder) fill(out, mask []float64, n int) []float64 {
	vs := d.floats(n)
	if d.Err() != nil {
		return nil
	}
	for i, v := range mask {
		if IsAbsent(v) {
			continue
		}
		if out[i] = vs[0]; IsAbsent(vs[0]) {
			d.Failf("absent value")
			return nil
		}
		vs = vs[1:]
	}
	return out
}

func (d *decoder) counted(c *Column) {
	values := d.floats(d.upTo(min(len(d.Rest), max(MaxCells/c.Steps, 1))))
	const valueBytes = 64
	if !d.hold(len(values), valueBytes+valuesBytes) {
		return
	}
	rows := make([]Values, len(values))
	for i := range rows {
		rows[i] = d.present(c.Steps)
		c.widen(rows[i].Span())
	}

	if !d.hold(len(values)*c.span.Len(), 8) {
		return
	}
	for i, v := range values {
		row := c.spanning(c.row(v))
		if len(c.counted.values) == i || IsAbsent(v) {
			d.Failf("the value %v twice", v)
			return
		}
		copy(row.Within(rows[i].Span()), rows[i].Floats)
	}
}

func (d *decoder) tops(c *Column) {
	members := d.upTo(min(len(d.Rest), MaxMembers))
	for range members {
		if !d.hold(1, sliceBytes) {
			return
		}
		c.members = append(c.members, d.labels())
	}
	lens := d.everyStep(c, members)
	if d.Err() != nil {
		return
	}
	all := 0
	for i, n := range lens.Within(c.span) {
		if k := c.k(c.span.From + i); n > float64(k) {
			d.Failf("%v of the first %d", n, k)
			return
		}
		all += int(n)
	}

	owners, values := d.integers(d.floats(all), members-1), d.floats(all)
	left := d.present(c.Steps)
	d.widen(c, left.Span())
	if !d.hold(all, entryBytes) {
		return
	}
	c.tops = make([]top, c.span.Len())
	for i, n := range lens.Within(c.span) {
		entries := make([]entry, int(n))
		for j := range entries {
			entries[j] = entry{values[j], int32(owners[j])}
		}
		values, owners = values[len(entries):], owners[len(entries):]
		c.tops[i] = top{entries: entries, left: left.At(c.span.From + i), bottom: c.Op == BottomK}
	}
}

func (d *decoder) histograms(c *Column) {
	states := d.everyStep(c, stateEnd-1)
	if !d.hold(c.span.Len(), totalBytes) {
		return
	}
	c.histograms = make([]total, c.span.Len())
	var sums, comps []*histogram.FloatHistogram
	for i, v := range states.Within(c.span) {
		state := int(v)
		t := &c.histograms[i]
		t.seen, t.reset, t.notReset = state&bitSeen != 0, state&bitReset != 0, state&bitNotReset != 0
		if (state&bitSum != 0 && state&bitSeen == 0) || (state&bitComp != 0 && state&bitSum == 0) ||
			t.seen && state&bitSum == 0 && IsAbsent(c.values[i]) && !c.refused {
			d.Failf("state %x of histograms", state)
			return
		}
		if state&bitSum != 0 {
			t.sum = &histogram.FloatHistogram{CounterResetHint: histogram.CounterResetHint(state >> sumHint & 3)}
			sums = append(sums, t.sum)
		}
		if state&bitComp != 0 {
			t.comp = &histogram.FloatHistogram{CounterResetHint: histogram.CounterResetHint(state >> compHint & 3)}
			comps = append(comps, t.comp)
		}
	}
	d.layouts(sums)
	d.layouts(comps)
	for i := range c.histograms {
		if t := &c.histograms[i]; t.comp != nil && d.Err() == nil && !sameLayout(t.sum, t.comp) {
			d.Failf("a sum and its rounding error differ in their buckets")
		}
	}
}

func (d *decoder) layouts(hs []*histogram.FloatHistogram) {
	for len(hs) > 0 && d.Err() == nil {
		n := d.upTo(len(hs))
		if n == 0 {
			d.Failf("empty run")
			return
		}
		d.layout(hs[0])
		if !d.hold(n, int64(hs[0].Size())) {
			return
		}
		for _, h := range hs[1:n] {
			hint := h.CounterResetHint
			*h = *hs[0].Copy()
			h.CounterResetHint = hint
		}
		for i := range numbers(hs[0]) {
			vs := d.floats(n)
			for j, v := range vs {
				*number(hs[j], i) = v
			}
		}
		hs = hs[n:]
	}
}

// layout reads a histogram without its numbers, which are zero. Each bucket has a column of at least two bytes later.
func (d *decoder) layout(h *histogram.FloatHistogram) {
	schema := d.Varint()
	if h.Schema = int32(schema); int64(h.Schema) != schema || !histogram.IsValidSchema(h.Schema) {
		d.Failf("schema %d", schema)
		return
	}
	if h.ZeroThreshold = d.Float(); !(h.ZeroThreshold >= 0) {
		d.Failf("zero threshold %v", h.ZeroThreshold)
	}
	h.PositiveSpans, h.PositiveBuckets = d.spans()
	h.NegativeSpans, h.NegativeBuckets = d.spans()

	// Evenly spaced bounds are packed into far less than a byte each.
	if n := d.upTo(len(d.Rest) * chunk.MaxDecimalSamples); n > 0 {
		h.CustomValues = d.floats(n)
	}
	if d.Err() != nil {
		return
	}
	if err := h.Validate(); err != nil {
		d.Failf("%v", err)
	}
}

func (d *decoder) spans() ([]histogram.Span, []float64) {
	n := d.upTo(len(d.Rest) / 2)
	if n == 0 || !d.hold(n, int64(unsafe.Sizeof(histogram.Span{}))) {
		return nil, nil
	}
	spans, buckets := make([]histogram.Span, n), 0
	for i := range spans {
		offset := d.Varint()
		spans[i] = histogram.Span{Offset: int32(offset), Length: uint32(d.upTo(len(d.Rest)))}
		if int64(spans[i].Offset) != offset {
			d.Failf("offset %d of a span", offset)
		}
		buckets += int(spans[i].Length)
	}
	if buckets > len(d.Rest)/2 {
		d.Failf("%d buckets in %d bytes", buckets, len(d.Rest))
	}
	if !d.hold(buckets, 8) {
		return nil, nil
	}
	return spans, make([]float64, buckets)
}
