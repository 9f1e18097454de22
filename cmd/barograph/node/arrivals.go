package node

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// arrivals records the samples that arrive at this node, for the rules of all nodes.
type arrivals struct {
	*arrival.Log
	clock *wallclock.Clock
	late  prometheus.Histogram
}

// history is the age from which on a batch counts as imported history.
const history = time.Hour

func newArrivals(c config.RulesFlags, clock *wallclock.Clock, reg prometheus.Registerer) *arrivals {
	grace := time.Duration(c.Grace)
	a := &arrivals{
		Log:   arrival.NewLog(clock.Now().UnixMilli(), max(2*grace, grace+time.Minute), max(time.Duration(c.CatchUp), time.Hour)),
		clock: clock,
		late: promauto.With(reg).NewHistogram(prometheus.HistogramOpts{
			Name:    "barograph_ingest_sample_lateness_seconds",
			Help:    "Delay between the newest timestamp of a batch from a sender and its arrival. Rules wait 8 s for samples. Batches older than an hour do not count.",
			Buckets: []float64{0.5, 1, 2, 4, 8, 15, 30, 60, 120, 300, 900, 3600},
		}),
	}
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_rule_backlog_series",
		Help: "Late series that this node follows after an outage, to tell whether senders are catching up. The limit is 32,768.",
	}, func() float64 { return float64(a.Followed()) })
	return a
}

// over returns an appender that records whether writes succeed: those of clients and the node's own.
func (a *arrivals) over(next ingest.Appender) ingest.Appender { return outcomeRecorder{a, next} }

type outcomeRecorder struct {
	log  *arrivals
	next ingest.Appender
}

// Append implements ingest.Appender.
func (t outcomeRecorder) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	r, err := t.next.Append(ctx, b)

	// A timeout counts as a failure, since that is how writes to a stalled replica end.
	cancelled := errors.Is(ctx.Err(), context.Canceled)
	switch {
	case err == nil:
		t.log.Took(t.log.clock.Now().UnixMilli(), true)
	case !cancelled && ingest.AsError(err).Reason == ingest.StoreUnavailable:
		t.log.Took(t.log.clock.Now().UnixMilli(), false)
	}
	return r, err
}

// outside returns an appender that records the samples of clients.
func (a *arrivals) outside(next ingest.Appender) ingest.Appender { return arrivalRecorder{a, next} }

type arrivalRecorder struct {
	log  *arrivals
	next ingest.Appender
}

// Append implements ingest.Appender. It records only the newest timestamp of a batch, except after an outage. Neither an import nor
// a batch that is dropped as a whole, like that of an HA pair's standby, belongs to a backlog.
func (s arrivalRecorder) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	if b.Samples() == 0 {
		return s.next.Append(ctx, b)
	}
	now, newest := s.log.clock.Now().UnixMilli(), b.Newest()
	if late := time.Duration(now-newest) * time.Millisecond; late < history {
		s.log.late.Observe(max(0, late.Seconds()))
	}
	s.log.Came(now, newest, timesOf(b))
	r, err := s.next.Append(ctx, b)
	if !isImport(ctx) && (err != nil || r.Written != ingest.Counts{}) {
		ended := s.log.clock.Now().UnixMilli()
		s.log.Follow(ended, err == nil, rangesBefore(b, ended-arrival.Delay.Milliseconds()))
	}
	return r, err
}

// importAppender marks its writes as imports.
type importAppender struct{ next ingest.Appender }

type importKey struct{}

// Append implements ingest.Appender.
func (a importAppender) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	return a.next.Append(context.WithValue(ctx, importKey{}, true), b)
}

func isImport(ctx context.Context) bool { return ctx.Value(importKey{}) != nil }

// rangesBefore returns the range of timestamps of each run that ends before a time.
func rangesBefore(b *ingest.Batch, before int64) iter.Seq[arrival.Series] {
	return func(yield func(arrival.Series) bool) {
		// This runs for minutes after each start, when nearly all batches are current.
		if len(b.Histograms) == 0 && slices.Min(b.Times) >= before {
			return
		}

		for i := range b.Runs {
			run := &b.Runs[i]
			s := arrival.Series{Key: run.Key.Lo, Oldest: math.MaxInt64, Newest: math.MinInt64}
			for _, t := range b.Times[run.Floats.From:run.Floats.To] {
				s.Oldest, s.Newest = min(s.Oldest, t), max(s.Newest, t)
			}
			for j := run.Histograms.From; j < run.Histograms.To; j++ {
				s.Oldest, s.Newest = min(s.Oldest, b.Histograms[j].T), max(s.Newest, b.Histograms[j].T)
			}
			if s.Oldest <= s.Newest && s.Newest < before && !yield(s) {
				return
			}
		}
	}
}

// timesOf returns the timestamps of all samples, in pieces.
func timesOf(b *ingest.Batch) iter.Seq[[]int64] {
	return func(yield func([]int64) bool) {
		if !yield(b.Times) {
			return
		}
		for i := range b.Histograms {
			if !yield([]int64{b.Histograms[i].T}) {
				return
			}
		}
	}
}
