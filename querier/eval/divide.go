package eval

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Several nodes can compute an expression, each over the series of its shards, if no value depends on series of two
// shards before they are aggregated. Functions of a single series meet this, subqueries included. An operation between
// series meets it only if it pairs each series with itself: a series' shard follows from the hash of all its labels and
// its name, so series that differ in anything may be on different nodes.
//
// An operation pairs each series with itself if it compares all labels, except those that are known to have the same
// value on both sides. It never compares the name, so both selectors must ask for the same one:
//
//	rate(a[5m]) / rate(a[5m] offset 1w)            computed where the series are
//	a{code="500"} / ignoring (code) a{code="500"}  too: what is ignored has one value
//	a / b                                          not: other names
//	a{code="500"} / ignoring (code) a              not: the right side has all codes
//	a / on (job) a                                 not: nobody knows which labels there are beside job
//
// The type and the unit of a metric are not compared either, and selectors hardly ever ask for them. So each node
// reports those of its series (see Part.Dropped). If they differ, the query reads all series instead.

// origin is what is known of the series behind an expression's values, if each value comes from a single one.
type origin struct {
	// fixed labels have the same value in all series, or are missing in all, with an empty value.
	fixed map[string]string
	// lost are the fixed labels that results may lack, besides the name.
	lost []string
}

// Divisible reports whether several nodes can compute the expression in parts.
func (x *Expr) Divisible() bool {
	if _, plain := x.root.(*parser.VectorSelector); plain {
		return false // Other nodes send its series instead.
	}
	_, ok := x.origin()
	return ok && !x.mode.onlyDownsampled
}

// origin returns the origin of the values before they are aggregated, or false if a value may come from several series.
func (x *Expr) origin() (origin, bool) {
	if slices.ContainsFunc(x.relabels, (*relabel).usesName) {
		return origin{}, false // Part.Dropped would not tell which series may become equal.
	}
	switch op := x.operator.(type) {
	case *scan:
	case *subquery:
		return x.operands[0].single()
	case *join:
		return op.origin(x.operands)
	case *bucketFunction:
		if !x.operands[0].looksNative() {
			return origin{}, false
		}
		return x.operands[0].single()
	default:
		return origin{}, false
	}

	o := origin{fixed: map[string]string{}}
	for _, m := range x.Matchers() {
		if m.Type == labels.MatchEqual {
			o.fixed[m.Name] = m.Value
		}
	}
	return o, true
}

// single returns the origin, or false if the expression aggregates or changes labels.
func (x *Expr) single() (origin, bool) {
	if x.op != 0 || len(x.relabels) > 0 {
		return origin{}, false
	}
	return x.origin()
}

// looksNative reports whether the expression is a rate of a metric that is not named like the buckets of a classic histogram. A
// quantile of it is then taken for a function of single series. If it meets floats after all, the query reads all series instead.
func (x *Expr) looksNative() bool {
	s, scans := x.operator.(*scan)
	if !scans || !s.function.falls {
		return false
	}
	return slices.ContainsFunc(s.selector.LabelMatchers, func(m *labels.Matcher) bool {
		return m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual && !strings.HasSuffix(m.Value, "_bucket")
	})
}

func (j *join) origin(operands []*Expr) (origin, bool) {
	left, ok := operands[0].single()
	right, and := operands[1].single()
	if !ok || !and || j.matching.On {
		return origin{}, false
	}
	both := origin{fixed: left.fixed, lost: slices.Concat(left.lost, right.lost, j.matching.MatchingLabels)}
	for _, name := range append([]string{model.MetricNameLabel}, both.lost...) {
		l, known := left.fixed[name]
		if r, too := right.fixed[name]; !known || !too || l != r {
			return origin{}, false
		}
	}
	return both, true
}

// The values of a series are smaller than its chunks if there are at most few steps, or if steps are at least sparse
// apart, so that each covers several samples. This matters if parts have a value for each series: with quantiles, and
// without an aggregation.
const (
	few    = 32
	sparse = int64(time.Minute / time.Millisecond)
)

// condenses reports whether the parts are smaller than the series.
func (x *Expr) condenses(g Grid) bool {
	switch x.op {
	case 0:
		filters := slices.ContainsFunc(x.mappings, func(m *mapping) bool { return m.keepsName })
		s, scans := x.operator.(*scan)
		if scans && s.condenses(g) {
			return true
		}
		return (!scans || filters) && (g.Steps <= few || g.Step >= sparse)
	case partial.Quantile:
		return g.Steps <= few
	}
	return true
}

// condenses reports whether it is a function of a range whose values are smaller than the samples that it reads.
func (x *scan) condenses(g Grid) bool {
	// A computed value takes up to eight bytes, and a stored sample about one. This is eight usual scrape intervals.
	const timePerValue = int64(4 * time.Minute / time.Millisecond)
	if x.function.current {
		return false
	}
	mint, maxt := x.times(g, 0)
	return g.Steps == 1 || (maxt-mint+1)/int64(g.Steps) >= timePerValue
}

// Reduces reports whether the expression is an aggregation whose parts have only a value for each group and step. Dividing it
// further then costs little, and decides no ties.
func (x *Expr) Reduces() bool {
	return x.op != 0 && x.op != partial.Quantile && x.op != partial.CountValues && !x.keepsSeries()
}

// ReadsLongRanges reports whether the expression reduces so long a time to so few values that it is worth evaluating a
// share of its series at a time, if they are many.
func (x *Expr) ReadsLongRanges(p Params) bool {
	long := 48 * time.Hour
	if p.Grid.Steps <= few {
		long = 6 * time.Hour
	}
	isLong := func(s Selection) bool { return s.Maxt-s.Mint+1 >= long.Milliseconds() }
	return x.condenses(p.Grid) && slices.ContainsFunc(x.Selections(p), isLong)
}

// Selection is the series and times that one selector reads, in milliseconds.
type Selection struct {
	Matchers   []*labels.Matcher
	Mint, Maxt int64
	// Days, Counters and Latest are as in a series.Selector.
	Days, Counters, Latest bool
	// Summaries must be left out unless a single store has all samples of each series.
	Summaries series.Summaries
}

// Selections returns the selections of the expression, in the order of the query.
func (x *Expr) Selections(p Params) []Selection {
	if op, ok := x.operator.(*scan); ok {
		s := Selection{Matchers: x.Matchers(), Days: op.wholeDays(p.Grid), Counters: op.function.counter}
		s.Latest, s.Summaries = op.function.current && p.Grid.Steps == 1, x.summaries(op, &p)
		s.Mint, s.Maxt = op.times(p.Grid, p.Lookback)
		return []Selection{s}
	}
	exprs, inner := x.Operands(p)
	var all []Selection
	for _, e := range exprs {
		all = append(all, e.Selections(inner)...)
	}
	return all
}

// Select returns the series of a selection. They stay valid until the part is finished or encoded.
type Select func(Selection) (chunk.SeriesSet, error)

// Part evaluates a divisible expression over some of its series.
func (x *Expr) Part(ctx context.Context, sel Select, p Params) (*Part, error) {
	p.Points, p.Trimmed = false, true
	d := &division{sel: sel}
	place := d.place()
	r, err := d.prepare(ctx, x, p)
	if err != nil {
		return nil, err
	}
	part, err := r.part(ctx)
	if err != nil {
		return nil, err
	}

	part.Annotations = x.placed(part.Annotations, place)
	for _, operand := range r.operands {
		part.Points += operand.Count()
	}
	return part, nil
}

// division evaluates the inner expressions.
type division struct {
	sel    Select
	places int
}

// place numbers expressions in the order of Expr.within: each before its inner ones.
func (d *division) place() int {
	d.places++
	return d.places - 1
}

// prepare returns the run of a node, with its selected series or the results of its operands.
func (d *division) prepare(ctx context.Context, x *Expr, p Params) (r *run, err error) {
	r = &run{expr: x, params: p, divided: true}
	if x.Scans() {
		r.set, err = d.sel(x.Selections(p)[0])
		return r, err
	}

	operands, inner := x.Operands(p)
	for _, operand := range operands {
		res, err := d.evaluate(ctx, operand, inner, x.operator)
		if err != nil {
			return nil, err
		}
		r.operands = append(r.operands, res)
	}
	return r, nil
}

func (d *division) evaluate(ctx context.Context, x *Expr, p Params, consumer operator) (*Result, error) {
	place := d.place()
	if p.Grid.Steps == 0 {
		d.places += x.Nodes() - 1
		return &Result{Grid: p.Grid}, nil
	}
	if p.Grid.Validate() != nil {
		return nil, ErrFallback
	}
	r, err := d.prepare(ctx, x, p)
	if err != nil {
		return nil, err
	}
	r.consumer = consumer
	res, err := r.evaluate(ctx)
	if err != nil {
		return nil, err
	}
	res.Annotations = x.placed(res.Annotations, place)
	return res, nil
}

// within returns the expression and all inner ones.
func (x *Expr) within() []*Expr {
	all := []*Expr{x}
	for _, operand := range x.operands {
		all = append(all, operand.within()...)
	}
	return all
}

// placed marks annotations that have no place yet with the place of x.
func (x *Expr) placed(from annotations.Annotations, place int) annotations.Annotations {
	var out annotations.Annotations
	for text, err := range from {
		if _, known := err.(*annotation); !known { //nolint:errorlint // It was made here, and is not wrapped.
			err = x.annotation(noteOf(text, err, place))
		}
		out.Add(err)
	}
	return out
}
