package ingest

import (
	"context"
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// NormalizeHistogram normalizes a new histogram, and reports whether it is valid. Otherwise it adds it to rejected, with the
// description of its series. The Writer calls it, unless a source that keeps its histograms has done so before.
func NormalizeHistogram(h series.Sample, maxBuckets int, rejected *Rejections, describe func() string) bool {
	err := h.Normalize(maxBuckets)
	if err == nil {
		return true
	}

	why := BadHistogram
	if errors.Is(err, series.ErrTooManyBuckets) {
		why = HistogramTooLarge
	}
	rejected.Add(why, Counts{Histograms: 1}, func() string { return fmt.Sprintf("%s of %s", err, describe()) })
	return false
}

// histogramRules says how the histograms of a batch are checked.
type histogramRules struct {
	// areNew is false for histograms that a node has accepted already. They are passed on as they are.
	areNew     bool
	maxBuckets int
}

func (w *Writer) histogramRules(b *Batch, forwarded bool) histogramRules {
	if len(b.Histograms) == 0 || b.Accepted || forwarded && w.opts.ForwardersNormalize() {
		return histogramRules{}
	}
	return histogramRules{areNew: true, maxBuckets: w.opts.HistogramBuckets()}
}

// normalizeHistograms normalizes the histograms of run i before they are stored or forwarded. It rejects the invalid ones, and
// removes them from the run.
func (s *scratch) normalizeHistograms(b *Batch, i int) {
	run := &b.Runs[i]
	if !s.histograms.areNew || run.Histograms.Len() == 0 {
		return
	}
	describe := func() string { return describeRun(b, i) }
	run.Histograms = keep(b.Histograms, run.Histograms, func(h *frame.Histogram) bool {
		valid := NormalizeHistogram(series.Sample{H: h.H, FH: h.FH}, s.histograms.maxBuckets, &s.result.Rejections, describe)
		run.Refused = run.Refused || !valid
		return valid
	})
}

// Accepted returns an Appender for a source that calls NormalizeHistogram itself. It sets Batch.Accepted.
func Accepted(next Appender) Appender { return accepted{next} }

type accepted struct{ next Appender }

// Append implements Appender.
func (a accepted) Append(ctx context.Context, b *Batch) (Result, error) {
	b.Accepted = true
	return a.next.Append(ctx, b)
}
