package otlp

import (
	"errors"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
)

var (
	errOtherShape = errors.New("their types or buckets differ")
	errWideSum    = errors.New("their sum has too many buckets")
)

// pointRuns is the range of the runs of one data point.
type pointRuns struct{ from, to int }

// runsOfPoint returns the runs of the data point that a run belongs to.
func (d *decoder) runsOfPoint(run int) pointRuns {
	belongs := func(i int) bool {
		return i >= 0 && i < len(d.sources) && d.sources[i].part != infoPart && d.sources[i].point == d.sources[run].point
	}
	p := pointRuns{from: run, to: run + 1}
	for belongs(p.from - 1) {
		p.from--
	}
	for belongs(p.to) {
		p.to++
	}
	return p
}

// fold adds a delta to an earlier one with the same labels and time, or else rejects it. Both are given by one of their runs.
// The exemplars of the later one stay in its own runs.
func (d *decoder) fold(earlier, later int) {
	sum, added := d.runsOfPoint(earlier), d.runsOfPoint(later)
	err := d.addPoint(sum, added)

	var left ingest.Counts
	for i := added.from; i < added.to; i++ {
		r := &d.batch.Runs[i]
		left.Add(ingest.Counts{Samples: r.Floats.Len(), Histograms: r.Histograms.Len()})
		r.Floats.From, r.Histograms.From = r.Floats.To, r.Histograms.To
	}
	if err != nil {
		d.refused++
		d.batch.Rejections.Add(ingest.BadMetric, left, func() string {
			return "two deltas of " + d.describeMetric(&d.metrics[d.sources[later].of]) +
				" have the same labels and end in the same millisecond, but can't be added up, because " + err.Error()
		})
	}
}

func (d *decoder) addPoint(sum, added pointRuns) error {
	b := &d.batch
	sumRuns, addedRuns := b.Runs[sum.from:sum.to], b.Runs[added.from:added.to]
	sameSeries := slices.EqualFunc(d.sources[sum.from:sum.to], d.sources[added.from:added.to], func(a, b source) bool {
		return a.part == b.part && a.bound == b.bound
	})
	sameKinds := slices.EqualFunc(sumRuns, addedRuns, func(a, b ingest.Run) bool {
		return a.Floats.Len() == b.Floats.Len() && a.Histograms.Len() == b.Histograms.Len()
	})
	if !sameSeries || !sameKinds {
		return errOtherShape
	}
	if sumRuns[0].Histograms.Len() > 0 { // Such a data point has only one run.
		return d.addHistogram(&b.Histograms[sumRuns[0].Histograms.From], &b.Histograms[addedRuns[0].Histograms.From])
	}

	for i := range sumRuns {
		to, from := sumRuns[i].Floats.From, addedRuns[i].Floats.From
		b.Values[to] += b.Values[from]
		if len(b.Starts) > 0 {
			b.Starts[to] = earliestStart(b.Starts[to], b.Starts[from])
		}
	}
	return nil
}

func (d *decoder) addHistogram(sum, added *frame.Histogram) error {
	total := asFloat(sum)
	hint := total.CounterResetHint
	if _, _, _, err := total.Add(asFloat(added)); err != nil {
		return errOtherShape
	}
	total.Compact(0).CounterResetHint = hint
	if d.buckets > 0 && len(total.PositiveBuckets)+len(total.NegativeBuckets) > d.buckets {
		return errWideSum
	}

	sum.H, sum.FH, sum.ST = nil, total, earliestStart(sum.ST, added.ST)
	return nil
}

// asFloat returns a copy of a histogram.
func asFloat(h *frame.Histogram) *histogram.FloatHistogram {
	if h.FH != nil {
		return h.FH.Copy()
	}
	return h.H.ToFloat(nil)
}

// earliestStart returns the earlier of two start timestamps, of which 0 is unknown.
func earliestStart(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
