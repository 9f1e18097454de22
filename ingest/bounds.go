package ingest

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/common/model"
)

// bounds are the limits of valid timestamps, inclusive, and those beyond which samples are rejected permanently. They are
// the same unless the time is uncertain.
type bounds struct {
	mint, maxt, oldest, newest int64
	retention, window          time.Duration // for messages
}

func (w *Writer) bounds(earliest, latest time.Time) bounds {
	ahead := w.opts.MaxFuture.Milliseconds()
	b := bounds{mint: math.MinInt64, oldest: math.MinInt64, maxt: earliest.UnixMilli() + ahead, newest: latest.UnixMilli() + ahead}
	b.window = w.opts.OutOfOrderWindow
	if w.opts.Retention != nil {
		b.retention = w.opts.Retention()
		kept := b.retention.Milliseconds()
		b.mint, b.oldest = latest.UnixMilli()-kept, earliest.UnixMilli()-kept
	}
	return b
}

// reason returns why t is rejected; zero if it is valid.
func (b *bounds) reason(t int64) Reason {
	switch {
	case t > b.newest:
		return TooNew
	case t < b.oldest:
		return TooOld
	case t > b.maxt || t < b.mint:
		return ClockInDoubt
	}
	return 0
}

// exemplarReason is reason for an exemplar. None is too old, since clients repeat their last one for as long as they run.
func (b *bounds) exemplarReason(t int64) Reason {
	if t <= b.maxt {
		return 0
	}
	return b.reason(t)
}

// ageLimit names the limit by which a sample at t is too old.
func (b *bounds) ageLimit(t int64) string {
	switch {
	case t < b.oldest:
		return fmt.Sprintf(" is older than the retention of %s", model.Duration(b.retention))
	case b.window > 0:
		return fmt.Sprintf(" is outside the out-of-order window of %s", model.Duration(b.window))
	}
	return ""
}

func (b *bounds) holdAll(times []int64) bool {
	lo, hi := int64(math.MaxInt64), int64(math.MinInt64)
	for _, t := range times {
		lo, hi = min(lo, t), max(hi, t)
	}
	return len(times) == 0 || lo >= b.mint && hi <= b.maxt
}

// holdRest is holdAll for everything except float samples.
func (b *bounds) holdRest(batch *Batch) bool {
	for i := range batch.Histograms {
		if b.reason(batch.Histograms[i].T) != 0 {
			return false
		}
	}
	for i := range batch.Exemplars {
		if b.exemplarReason(batch.Exemplars[i].T) != 0 {
			return false
		}
	}
	return true
}

// setBounds sets the bounds for a batch that arrived now. Before this node's clock alone would reject samples, other nodes are
// asked.
func (w *Writer) setBounds(ctx context.Context, b *Batch, s *scratch, now time.Time) {
	s.bounds = w.bounds(now, now)
	s.within = s.bounds.holdAll(b.Times)
	if s.within && s.bounds.holdRest(b) {
		return
	}
	if earliest, latest := w.opts.Guard.Times(ctx); !earliest.IsZero() {
		s.bounds = w.bounds(earliest, latest)
		s.within = s.bounds.holdAll(b.Times)
	}
}
