package eval

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/series"
)

// bucketQuantile is the operator of histogram_quantile over classic histograms. It finds the buckets of each histogram
// once, and calls Prometheus' own function at each step. An invalid quantile or le label is left to Prometheus'
// engine, which warns of it.
type bucketQuantile struct{ quantile float64 }

// classicHistogram is the series of one histogram.
type classicHistogram struct {
	buckets []bucketSeries // by upper bound
	repairs []repair       // set by the evaluation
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
const bucketBytes = labelSetBytes + 96

func (p planner) planBucketQuantile(n *parser.Call) *Expr {
	numbers, constant := constants(n.Args[:1])
	if !constant || p.mode.delaysNames() {
		return nil
	}
	quantile := numbers[0]
	if math.IsNaN(quantile) || quantile < 0 || quantile > 1 {
		return nil
	}
	operand := p.operand(&n.Args[1])
	if operand == nil {
		return nil
	}

	x := newExpr(bucketQuantile{quantile}, p.mode, operand).named(n.Func.Name)
	x.dropsName, x.position = true, n.Args[1].PositionRange()
	return x
}

func (q bucketQuantile) open(r *run) (func() cursor, error) {
	histograms, err := addHistograms(r, r.operands[0].Series)
	if err != nil {
		return nil, err
	}
	r.annotate = func(to *annotations.Annotations) { annotateRepairs(r, histograms, to) }
	return sharedCursor(r, func(s *input, out []float64) error {
		h := &histograms[s.from]
		q.values(h, s.span.From, out)
		return r.params.Take(int64(len(h.repairs)) * repairBytes)
	}), nil
}

// addHistograms adds an input for each histogram, and returns them.
func addHistograms(r *run, buckets []Series) ([]classicHistogram, error) {
	if err := r.params.Take(int64(len(buckets)) * bucketBytes); err != nil {
		return nil, err
	}
	var (
		histograms []classicHistogram
		key        series.Labels
		keys       = newLabelSets(&r.arena, 0)
		withoutLe  = dropLabels([]string{model.BucketLabel})
	)
	for i := range buckets {
		s := &buckets[i]
		bound, err := strconv.ParseFloat(string(s.Labels.Get(model.BucketLabel)), 64)
		if err != nil || math.IsNaN(bound) {
			return nil, ErrFallback
		}

		key = withoutLe.appendTo(key[:0], s.Labels)
		number, added, err := keys.add(key)
		if err != nil {
			return nil, err
		}
		if added {
			histograms = append(histograms, classicHistogram{})
			if err := r.add(input{labels: keys.list[number], from: number}); err != nil {
				return nil, err
			}
		}
		h := &histograms[number]
		h.buckets = append(h.buckets, bucketSeries{upperBound: bound, counts: &s.Values})
		r.list[number].span = r.list[number].span.Union(s.Span())
	}

	for _, h := range histograms {
		slices.SortStableFunc(h.buckets, func(a, b bucketSeries) int { return cmp.Compare(a.upperBound, b.upperBound) })
	}
	return histograms, nil
}

// values computes the quantile of one histogram at each step from one on.
func (q bucketQuantile) values(h *classicHistogram, from int, out []float64) {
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
		value, repaired, _, minBucket, maxBucket, maxDiff := promql.BucketQuantile(q.quantile, buckets)
		if repaired {
			h.repairs = append(h.repairs, repair{step, minBucket, maxBucket, maxDiff})
		}
		out[i] = value
	}
}

// annotateRepairs adds the info that sums up all repairs.
func annotateRepairs(r *run, histograms []classicHistogram, to *annotations.Annotations) {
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
