package eval

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/parser/posrange"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/series"
)

// bucketFunction is the operator of histogram_quantile and histogram_fraction. Each series of native histograms is an input, and so are
// the buckets of each classic histogram, which it finds once. It calls Prometheus' own functions at each step. An invalid quantile
// or le label is left to Prometheus' engine, which warns of it.
type bucketFunction struct {
	// classic also returns whether it had to repair the counts, and how.
	classic func(promql.Buckets) (float64, *repair)
	native  func(*histogram.FloatHistogram, posrange.PositionRange) (float64, annotations.Annotations)
}

// bucketInput is the series of one histogram.
type bucketInput struct {
	native  *partial.Values // nil for a classic histogram
	buckets []bucketSeries  // by upper bound

	// These are set by the evaluation.
	repairs []repair
	annos   annotations.Annotations
}

// repair is a step at which a count was less than that of the bucket below, and had to be raised. The rates of a target
// that has just restarted often need that.
type repair struct {
	step                          int
	minBucket, maxBucket, maxDiff float64
}

const repairBytes = 64 // with room for its list to grow

// bucketSeries is a bucket of a histogram.
type bucketSeries struct {
	upperBound float64
	counts     *partial.Values
}

// bucketBytes is the most memory that a series takes here, which it does as the only bucket of its histogram.
const bucketBytes = labelSetBytes + 112

func (p planner) planBucketQuantile(n *parser.Call) *Expr {
	numbers, constant := constants(n.Args[:1])
	if !constant {
		return nil
	}
	quantile := numbers[0]
	if math.IsNaN(quantile) || quantile < 0 || quantile > 1 {
		return nil
	}

	return p.planBucketFunction(n, &bucketFunction{
		classic: func(buckets promql.Buckets) (float64, *repair) {
			value, repaired, _, minBucket, maxBucket, maxDiff := promql.BucketQuantile(quantile, buckets)
			if !repaired {
				return value, nil
			}
			return value, &repair{minBucket: minBucket, maxBucket: maxBucket, maxDiff: maxDiff}
		},
		native: func(h *histogram.FloatHistogram, at posrange.PositionRange) (float64, annotations.Annotations) {
			return promql.HistogramQuantile(quantile, h, "", at) // The engine has dropped the name by then.
		},
	})
}

func (p planner) planBucketFraction(n *parser.Call) *Expr {
	numbers, constant := constants(n.Args[:2])
	if !constant {
		return nil
	}
	lower, upper := numbers[0], numbers[1]

	return p.planBucketFunction(n, &bucketFunction{
		classic: func(buckets promql.Buckets) (float64, *repair) {
			return promql.BucketFraction(lower, upper, buckets), nil
		},
		native: func(h *histogram.FloatHistogram, at posrange.PositionRange) (float64, annotations.Annotations) {
			return promql.HistogramFraction(lower, upper, h, "", at)
		},
	})
}

// planBucketFunction plans a function whose last argument has the histograms.
func (p planner) planBucketFunction(n *parser.Call, f *bucketFunction) *Expr {
	if p.mode.delaysNames() {
		return nil
	}
	histograms := &n.Args[len(n.Args)-1]
	operand := p.operand(histograms)
	if operand == nil {
		return nil
	}

	x := newExpr(f, p.mode, operand).named(n.Func.Name)
	x.dropsName, x.position = true, (*histograms).PositionRange()
	return x
}

func (f *bucketFunction) open(r *run) (func() cursor, error) {
	operand := r.operands[0].Series
	if err := r.params.Take(int64(len(operand)) * bucketBytes); err != nil {
		return nil, err
	}

	// As in the engine, native histograms come first.
	inputs, err := addNativeHistograms(r, operand)
	if err != nil {
		return nil, err
	}
	if natives := len(inputs); natives < len(operand) {
		if r.divided { // Other nodes may have further buckets.
			return nil, ErrFallback
		}
		r.mayRepeat = natives > 0 // If a classic histogram has the labels of a native one, the engine warns of that.
		if inputs, err = addClassicHistograms(r, operand, inputs); err != nil {
			return nil, err
		}
	}

	r.annotate = func(to *annotations.Annotations) {
		for i := range inputs {
			to.Merge(inputs[i].annos)
		}
		annotateRepairs(r, inputs, to)
	}
	return sharedCursor(r, func(s *input, out []float64) error {
		h := &inputs[s.from]
		if h.native != nil {
			f.nativeValues(h, r.expr.position, out)
			return nil
		}
		f.classicValues(h, s.span.From, out)
		return r.params.Take(int64(len(h.repairs)) * repairBytes)
	}), nil
}

// addNativeHistograms adds an input for each series of native histograms, and returns them.
func addNativeHistograms(r *run, operand []Series) ([]bucketInput, error) {
	var inputs []bucketInput
	for i := range operand {
		s := &operand[i]
		if s.Histograms == nil {
			continue
		}
		if present(s.Floats) > 0 {
			return nil, ErrFallback
		}
		if err := r.add(input{labels: s.Labels, origin: s.origin, span: s.Span(), from: int32(len(inputs))}); err != nil {
			return nil, err
		}
		inputs = append(inputs, bucketInput{native: &s.Values})
	}
	return inputs, nil
}

// addClassicHistograms adds an input for each classic histogram, and appends them.
func addClassicHistograms(r *run, operand []Series, inputs []bucketInput) ([]bucketInput, error) {
	var (
		first     = int32(len(inputs))
		key       series.Labels
		keys      = newLabelSets(&r.arena, 0)
		withoutLe = dropLabels([]string{model.BucketLabel})
	)
	for i := range operand {
		s := &operand[i]
		if s.Histograms != nil {
			continue
		}
		bound, err := strconv.ParseFloat(string(s.Labels.Get(model.BucketLabel)), 64)
		if err != nil || math.IsNaN(bound) {
			return nil, ErrFallback
		}

		key = withoutLe.appendTo(key[:0], s.Labels)
		number, added, err := keys.add(key)
		if err != nil {
			return nil, err
		}
		at := first + number
		if added {
			inputs = append(inputs, bucketInput{})
			if err := r.add(input{labels: keys.list[number], from: at}); err != nil {
				return nil, err
			}
		}
		inputs[at].buckets = append(inputs[at].buckets, bucketSeries{upperBound: bound, counts: &s.Values})
		r.list[at].span = r.list[at].span.Union(s.Span())
	}

	for _, h := range inputs[first:] {
		slices.SortStableFunc(h.buckets, func(a, b bucketSeries) int { return cmp.Compare(a.upperBound, b.upperBound) })
	}
	return inputs, nil
}

// nativeValues computes the function of a series of native histograms at each step of its span.
func (f *bucketFunction) nativeValues(h *bucketInput, at posrange.PositionRange, out []float64) {
	for i, sample := range h.native.Histograms {
		if sample == nil {
			out[i] = partial.Absent
			continue
		}
		var annos annotations.Annotations
		out[i], annos = f.native(sample, at)
		h.annos.Merge(annos)
	}
}

// classicValues computes the function of a classic histogram at each step from one on.
func (f *bucketFunction) classicValues(h *bucketInput, from int, out []float64) {
	h.repairs = h.repairs[:0]
	buckets := make(promql.Buckets, 0, len(h.buckets))
	for i := range out {
		step := from + i
		buckets = buckets[:0]
		for _, b := range h.buckets {
			if count := b.counts.At(step); !partial.IsAbsent(count) {
				buckets = append(buckets, promql.Bucket{UpperBound: b.upperBound, Count: count})
			}
		}
		if len(buckets) == 0 {
			out[i] = partial.Absent
			continue
		}

		// This also adds up buckets whose bounds are spelled differently, such as 1 and 1.0.
		var repaired *repair
		out[i], repaired = f.classic(buckets)
		if repaired != nil {
			repaired.step = step
			h.repairs = append(h.repairs, *repaired)
		}
	}
}

// annotateRepairs adds the info that sums up all repairs.
func annotateRepairs(r *run, histograms []bucketInput, to *annotations.Annotations) {
	g := r.params.Grid
	byStep := map[int]annotations.Annotations{}
	for _, h := range histograms {
		for _, x := range h.repairs {
			t, infos := g.Start+int64(x.step)*g.Step, byStep[x.step]
			info := annotations.NewHistogramQuantileForcedMonotonicityInfo("", r.expr.position, t, x.minBucket, x.maxBucket, x.maxDiff)
			byStep[x.step] = infos.Add(info)
		}
	}

	// The engine merges the infos of all steps so far into its result after each step. That inflates the number of
	// samples in the text, which is the same here.
	var soFar annotations.Annotations
	for step := range g.Steps {
		to.Merge(soFar.Merge(byStep[step]))
	}
}
