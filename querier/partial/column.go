package partial

import (
	"math"
	"slices"
	"unsafe"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Absent stands for no value.
var Absent = math.Float64frombits(value.StaleNaN)

// IsAbsent reports whether v is Absent.
func IsAbsent(v float64) bool { return math.Float64bits(v) == value.StaleNaN }

// Op is an aggregation.
type Op uint8

// The aggregations. The numbers are those of the encoding.
const (
	Sum Op = iota + 1
	Avg
	Min
	Max
	Count
	Group
	Stddev
	Stdvar
	TopK
	BottomK
	Quantile
	// Each is no aggregation: each series has its own column.
	Each
	CountValues
)

// Aggregate is an aggregation over a number of steps.
type Aggregate struct {
	Op    Op
	Steps int
	// Params are, for each step, k of TopK and BottomK and phi of Quantile.
	Params []float64
	// Interrupted, which may be nil, lets a column give up on a sum of histograms. It then has no results.
	Interrupted func() error
}

// TakesParam reports whether the aggregation has a parameter.
func (op Op) TakesParam() bool { return op == TopK || op == BottomK || op == Quantile }

// Values are the values of a series or of a result.
type Values struct {
	// Floats has one for each step of the span, or Absent.
	Floats []float64
	// Histograms has one for each step of the span, or nil. It is nil itself if there are none.
	Histograms []*histogram.FloatHistogram
	// From is the first step of the span. There are no values outside of it.
	From int
}

// HistogramBytes returns the size of the histograms.
func (v Values) HistogramBytes() int64 {
	n := int64(0)
	for _, h := range v.Histograms {
		if h != nil {
			n += int64(h.Size())
		}
	}
	return n
}

// Result is a result of an aggregation. Each group has one. With CountValues it has one for each value, and with TopK
// and BottomK one for each series that was ever among the first k, with its labels.
type Result struct {
	Labels series.Labels
	// Value is the counted value with CountValues, as PromQL writes it.
	Value string
	Values
}

// Notes are reasons for warnings and infos beside the results.
type Notes uint8

const (
	// IgnoredHistograms says that the aggregation takes floats only, and ignored histograms.
	IgnoredHistograms Notes = 1 << iota
	// MixedTypes says that a group had both floats and histograms at a step, and so has no result.
	MixedTypes
	// ResetCollision says that some histograms have the hint that they follow a counter reset, and others that they
	// don't.
	ResetCollision
	// MismatchedBounds says that histograms with custom buckets were reduced to the bounds that they share.
	MismatchedBounds

	allNotes = MismatchedBounds<<1 - 1
)

// Column is the state of an aggregation of one group at each step of a span, which grows as needed.
type Column struct {
	*Aggregate
	span   Span
	values []float64 // Absent where nothing was added; Stddev and Stdvar: the sum of squares.
	comp   []float64 // Sum and Avg: the rounding error of values; Stddev and Stdvar: the mean.
	counts []float64 // Avg, Stddev and Stdvar.

	histograms []total         // Sum and Avg, once there was one.
	tops       []top           // TopK and BottomK, for each step. nil while values has the only series.
	members    []series.Labels // The series in tops, in the order of series.
	rows       []Values        // Quantile: all series that were added, each with its own span.
	counted    counted         // CountValues.

	histogramBytes int64 // see HistogramBytes

	notes  Notes
	merged bool // Some series were not added in their order.
	// refused says that only the engine can compute the results: a sum of Avg exceeded the range of floats, or
	// histograms can't be added.
	refused bool
}

// New returns an empty column for all steps.
func (a *Aggregate) New() *Column { return a.NewSpanning(Span{To: a.Steps}) }

// NewSpanning returns an empty column with room for the steps of a span.
func (a *Aggregate) NewSpanning(s Span) *Column {
	c := &Column{Aggregate: a, span: s}
	switch a.Op {
	case TopK, BottomK, Quantile, CountValues:
		return c
	case Sum:
		c.comp = make([]float64, s.Len())
	case Avg, Stddev, Stdvar:
		c.comp, c.counts = make([]float64, s.Len()), make([]float64, s.Len())
	}
	c.values = absent(s.Len())
	return c
}

// Of is OfValues for floats that begin at the first step.
func (a *Aggregate) Of(values []float64) *Column { return a.OfValues(Values{Floats: values}) }

// OfValues returns the column of a series with Each. It takes over the floats.
func (a *Aggregate) OfValues(v Values) *Column {
	return &Column{Aggregate: a, span: v.Span(), values: v.Floats}
}

// Shape describes columns with the same span, and the series that are divided between them.
type Shape struct {
	Span            Span
	Columns, Series int
	// Values is the sum of the lengths of the series' spans.
	Values int64
}

// Bytes is ShapeBytes for groups and series that span all steps.
func (a *Aggregate) Bytes(groups, series int) int64 {
	return a.ShapeBytes(Shape{Span: Span{To: a.Steps}, Columns: groups, Series: series, Values: int64(series) * int64(a.Steps)})
}

// ShapeBytes returns the most memory that columns of a shape take, with their results but without histograms.
func (a *Aggregate) ShapeBytes(s Shape) int64 {
	columns, steps, all := int64(s.Columns), int64(s.Span.Len()), int64(s.Series)
	n := columns * steps * a.stepBytes()
	switch a.Op {
	case TopK, BottomK:
		entries := int64(0)
		for step := s.Span.From; step < s.Span.To && entries < s.Values; step++ {
			entries += min(int64(a.k(step))*columns, all)
		}
		results := min(entries, all)
		n += 2*entries*entryBytes + 8*min(results*steps, s.Values) + results*valuesBytes
	case Quantile:
		n += 8*s.Values + all*valuesBytes
	}
	return n
}

// stepBytes returns the memory that a column takes for each step, whatever its series are.
func (a *Aggregate) stepBytes() int64 {
	switch a.Op {
	case Sum:
		return 16
	case Avg, Stddev, Stdvar:
		return 24
	case TopK, BottomK:
		return topBytes
	case CountValues:
		return 0 // It depends on the values: see Cells.
	}
	return 8
}

const (
	sliceBytes  = 24
	valuesBytes = int64(unsafe.Sizeof(Values{}))
	totalBytes  = int64(unsafe.Sizeof(total{}))
)

// Add adds the values of a series. The column refers to the labels until it is finished or encoded, but not to the
// values.
func (c *Column) Add(ls series.Labels, v Values) {
	v.Floats = v.Floats[:min(len(v.Floats), c.Steps-v.From)]
	if len(v.Floats) == 0 {
		return
	}
	c.widen(v.Span())

	// The values begin at this element of the column.
	at, vs := v.From-c.span.From, v.Floats
	if v.Histograms != nil {
		c.addHistograms(at, v.Histograms)
	}
	switch c.Op {
	case Sum:
		c.addSum(at, vs)
	case Avg:
		c.addAvg(at, vs)
	case Min, Max:
		c.addExtreme(at, vs)
	case Count:
		for i, v := range vs {
			if !IsAbsent(v) {
				c.count(at+i, 1)
			}
		}
	case Group:
		for i, v := range vs {
			if !IsAbsent(v) {
				c.values[at+i] = 1
			}
		}
	case Stddev, Stdvar:
		c.addVariance(at, vs)
	case TopK, BottomK:
		c.addTop(ls, v)
	case Quantile:
		c.addRow(v)
	case CountValues:
		c.addCounts(at, vs, nil)
	case Each:
		copy(c.values[at:], vs)
	}
}

func (c *Column) count(i int, n float64) {
	if IsAbsent(c.values[i]) {
		c.values[i] = 0
	}
	c.values[i] += n
}

func (c *Column) addExtreme(at int, vs []float64) {
	values := c.values[at:][:len(vs)]
	if c.Op == Min {
		for i, v := range vs {
			if !IsAbsent(v) && (values[i] > v || math.IsNaN(values[i])) {
				values[i] = v
			}
		}
		return
	}
	for i, v := range vs {
		if !IsAbsent(v) && (values[i] < v || math.IsNaN(values[i])) {
			values[i] = v
		}
	}
}

func (c *Column) addSum(at int, vs []float64) {
	values, comp := c.values[at:][:len(vs)], c.comp[at:][:len(vs)]
	for i, v := range vs {
		switch {
		case IsAbsent(v):
		case IsAbsent(values[i]):
			values[i] = v
		default:
			values[i], comp[i] = chunk.Kahan(v, values[i], comp[i])
		}
	}
}

func (c *Column) addAvg(at int, vs []float64) {
	for i, v := range vs {
		if IsAbsent(v) {
			continue
		}
		i += at
		c.counts[i]++
		if IsAbsent(c.values[i]) {
			c.values[i] = v
			continue
		}
		c.values[i], c.comp[i] = chunk.Kahan(v, c.values[i], c.comp[i])
		c.refused = c.refused || math.IsInf(c.values[i], 0)
	}
}

// Merge adds the series of another column, which come after those of c in their order. The other column may not be used
// afterwards. Merge returns false if the order of adding changes more than the last bits of the result; c may not be
// used then either.
func (c *Column) Merge(other *Column) bool {
	c.notes |= other.notes
	c.refused = c.refused || other.refused
	c.merged = true

	c.widen(other.span)
	other.widen(c.span)
	if !c.mergeHistograms(other) {
		return false
	}
	switch c.Op {
	case Sum, Avg:
		return c.mergeSums(other)
	case Min, Max:
		c.addExtreme(0, other.values)
	case Count:
		for i, v := range other.values {
			if !IsAbsent(v) {
				c.count(i, v)
			}
		}
	case Group:
		for i, v := range other.values {
			if !IsAbsent(v) {
				c.values[i] = 1
			}
		}
	case Stddev, Stdvar:
		return c.mergeVariance(other)
	case TopK, BottomK:
		c.mergeTops(other)
	case Quantile:
		c.rows = append(c.rows, other.rows...)
	case CountValues:
		c.mergeCounts(other)
	case Each:
		return false // Two series have the same labels.
	}
	return true
}

func (c *Column) mergeSums(other *Column) bool {
	for i, v := range other.values {
		if c.Op == Avg {
			c.counts[i] += other.counts[i]
		}
		switch {
		case IsAbsent(v):
		case IsAbsent(c.values[i]):
			c.values[i], c.comp[i] = v, other.comp[i]
		case math.IsInf(v, 0) || math.IsInf(c.values[i], 0):
			return false
		default:
			c.values[i], c.comp[i] = chunk.Kahan(v, c.values[i], c.comp[i]+other.comp[i])
			if math.IsInf(c.values[i], 0) {
				return false
			}
		}
	}
	return true
}

// Finish is FinishTrimmed with results that span all steps.
func (c *Column) Finish() ([]Result, Notes, bool) {
	results, notes, ok := c.FinishTrimmed(func() error { return nil })
	for i := range results {
		results[i].Pad(c.Steps)
	}
	return results, notes, ok
}

// FinishTrimmed returns the results, each with its own span, and their notes. It returns false if the column can't tell
// them, or if it has given up because interrupted has returned an error. The column may not be used afterwards.
func (c *Column) FinishTrimmed(interrupted func() error) ([]Result, Notes, bool) {
	if !c.Settled() {
		return nil, 0, false
	}
	switch c.Op {
	case TopK, BottomK:
		return c.finishTops(), c.notes, true
	case Quantile:
		values, ok := c.finishRows(interrupted)
		if !ok {
			return nil, 0, false
		}
		return c.one(values)
	case CountValues:
		return c.finishCounts(), c.notes, true
	case Sum:
		for i, v := range c.values {
			if !IsAbsent(v) {
				c.values[i] = v + c.comp[i]
			}
		}
	case Avg:
		for i, v := range c.values {
			if n := c.counts[i]; !IsAbsent(v) {
				c.values[i] = float64(v/n) + float64(c.comp[i]/n)
			}
		}
	case Stddev, Stdvar:
		c.finishVariance()
	}
	return c.one(c.values)
}

func (c *Column) one(values []float64) ([]Result, Notes, bool) {
	histograms := c.finishHistograms()
	return []Result{{From: c.span.From, Floats: values, Histograms: histograms}}, c.notes, !c.refused
}

// HasHistograms reports whether the column has summed histograms.
func (c *Column) HasHistograms() bool { return c.histograms != nil }

// HistogramBytes returns the memory of the histograms that Add has summed. A sum has every bucket that one of its series has.
func (c *Column) HistogramBytes() int64 { return c.histogramBytes }

// Settled reports whether the column can tell its results, as long as nothing more is merged with it. With a single
// step, the order of the first k is a part of the result.
func (c *Column) Settled() bool {
	tied := func(t top) bool { return t.tied() || c.Steps == 1 && t.drawn() }
	return !c.refused && !(c.merged && slices.ContainsFunc(c.tops, tied))
}

// AcceptTies lets a column of TopK or BottomK finish even if merging has decided between equal values.
func (c *Column) AcceptTies() { c.merged = false }

// bytes returns the memory that the column has now.
func (c *Column) bytes() int64 {
	floats := len(c.values) + len(c.comp) + len(c.counts)
	n := int64(unsafe.Sizeof(*c)) + 8*(int64(floats)+c.Cells())
	for _, row := range c.rows {
		n += valuesBytes + 8*int64(len(row.Floats))
	}
	for i := range c.tops {
		n += topBytes + int64(cap(c.tops[i].entries))*entryBytes
	}
	for _, ls := range c.members {
		n += sliceBytes + int64(len(ls))
	}
	for i := range c.histograms {
		n += c.histograms[i].bytes()
	}
	return n
}
