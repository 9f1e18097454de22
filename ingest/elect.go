package ingest

import (
	"context"
	"math"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Origin identifies one of several senders of the same series; zero means none.
type Origin uint32

// Elector decides which of several senders of the same series is stored.
type Elector interface {
	// Origin returns the origin of a series, and its labels without the one that only identifies the sender. It may reorder
	// pairs. Senders of different scopes never compete with each other.
	Origin(pairs []series.Pair, scope ScopeID) ([]series.Pair, Origin, error)
	// OriginLabels returns the names of the only labels that Origin looks at. It removes no other label than replica, and a
	// series without that has no origin.
	OriginLabels() (cluster, replica string)
	// Judge decides about the samples of an origin in a batch. It may wait for other nodes.
	Judge(ctx context.Context, o Origin) Verdict
	// Took is called with the outcome for an origin before the samples are stored.
	Took(ctx context.Context, o Origin, b Outcome)
}

// Outcome is the result of a batch for an origin. Without such samples Oldest is the largest timestamp, and the others are
// the smallest.
type Outcome struct {
	Oldest  int64  // oldest timestamp of accepted samples
	Newest  int64  // newest timestamp of accepted samples
	Waiting int64  // newest timestamp of samples dropped because the origin is not elected
	Left    Counts // number of dropped items
}

// Verdict is the decision about the samples of an origin.
type Verdict struct {
	// Known is false if the origin was evicted: the labels of its series must be read again.
	Known bool
	// After is the timestamp after which samples are accepted; others are dropped.
	After int64
	// Refused, if not nil, is why none can be accepted at the moment.
	Refused *Error
}

// NoSamples as Verdict.After accepts none.
const NoSamples = math.MaxInt64

// heldRef is the reference in the cache of a series that was never looked up, because no sample of its origin was accepted.
const heldRef = lostRef - 1

// ballot has the verdict and the outcome for an origin in one batch.
type ballot struct {
	origin Origin
	Verdict
	Outcome
}

// ballots has the ballots of a batch, which is nearly always one.
type ballots struct {
	list []ballot
	last int
}

func (bs *ballots) reset() {
	clear(bs.list)
	bs.list, bs.last = bs.list[:0], 0
}

// of returns the ballot of an origin. It is valid until the next call.
func (bs *ballots) of(ctx context.Context, e Elector, o Origin) *ballot {
	if bs.last < len(bs.list) && bs.list[bs.last].origin == o {
		return &bs.list[bs.last]
	}
	for i := range bs.list {
		if bs.list[i].origin == o {
			bs.last = i
			return &bs.list[i]
		}
	}
	bs.last = len(bs.list)
	bs.list = append(bs.list, ballot{origin: o, Verdict: e.Judge(ctx, o), Oldest: math.MaxInt64, Newest: math.MinInt64, Waiting: math.MinInt64})
	return &bs.list[bs.last]
}

// elect applies the verdicts to the runs whose origins are cached. It returns how many runs have accepted samples but no
// reference.
func (w *Writer) elect(ctx context.Context, b *Batch, s *scratch) (missing int) {
	for i := range b.Runs {
		if o := s.origins[i]; o != 0 && b.Runs[i].Reason == 0 {
			switch v := s.votes.of(ctx, w.opts.Elector, o); {
			case !v.Known:
				s.refs[i] = 0
			case !s.admit(b, i, v), s.refs[i] == heldRef:
				s.refs[i] = 0
			}
		}
		if s.refs[i] == 0 && (!b.Runs[i].empty() || b.Runs[i].Reason != 0) {
			missing++
		}
	}
	return missing
}

// admit removes the samples of run i that the verdict excludes, and reports whether any are left.
func (s *scratch) admit(b *Batch, i int, v *ballot) bool {
	run := &b.Runs[i]
	if v.Refused == nil && run.Histograms.Len()+run.Exemplars.Len() == 0 && s.admitAll(b, run, v) {
		return true
	}
	before := run.counts()
	if v.Refused != nil {
		b.Runs[i].Refused = true
		s.result.Rejections.Add(v.Refused.Reason, before, func() string { return v.Refused.Particulars() + ": " + describeRun(b, i) })
		run.drop()
		return false
	}
	if v.After == NoSamples {
		_, newest := b.span(run)
		v.Waiting = max(v.Waiting, newest)
		run.drop()
	} else {
		b.keepAfter(run, v.After)
		oldest, newest := b.span(run)
		v.Oldest, v.Newest = min(v.Oldest, oldest), max(v.Newest, newest)
	}
	left := before.minus(run.counts())
	v.Left.Add(left)
	s.result.Deduplicated.Add(left)
	return !run.empty()
}

// admitAll handles the usual case: a run of floats that are all accepted.
func (s *scratch) admitAll(b *Batch, run *Run, v *ballot) bool {
	oldest, newest := v.Oldest, v.Newest
	for _, t := range b.Times[run.Floats.From:run.Floats.To] {
		if t <= v.After {
			return false
		}
		oldest, newest = min(oldest, t), max(newest, t)
	}
	v.Oldest, v.Newest = oldest, newest
	return run.Floats.From != run.Floats.To
}

// reportOutcomes reports the outcomes to the elector.
func (w *Writer) reportOutcomes(ctx context.Context, s *scratch) {
	for i := range s.votes.list {
		if v := &s.votes.list[i]; v.Known && v.Refused == nil {
			w.opts.Elector.Took(ctx, v.origin, v.Outcome)
		}
	}
}

// span returns the range of timestamps in a run, as in Outcome.
func (b *Batch) span(run *Run) (oldest, newest int64) {
	oldest, newest = math.MaxInt64, math.MinInt64
	for _, t := range b.Times[run.Floats.From:run.Floats.To] {
		oldest, newest = min(oldest, t), max(newest, t)
	}
	for i := range b.Histograms[run.Histograms.From:run.Histograms.To] {
		t := b.Histograms[int(run.Histograms.From)+i].T
		oldest, newest = min(oldest, t), max(newest, t)
	}
	return oldest, newest
}

// drop empties the run.
func (r *Run) drop() {
	r.Floats.From, r.Histograms.From, r.Exemplars.From = r.Floats.To, r.Histograms.To, r.Exemplars.To
}

// keepAfter keeps only samples later than after, and exemplars without a timestamp. They are moved to the end of the run's
// part of the columns.
func (b *Batch) keepAfter(run *Run, after int64) {
	to := run.Floats.To
	for j := to; j > run.Floats.From; {
		j--
		if t := b.Times[j]; t > after {
			if to--; to != j {
				b.Times[to], b.Values[to] = t, b.Values[j]
				if len(b.Starts) > 0 {
					b.Starts[to] = b.Starts[j]
				}
			}
		}
	}
	run.Floats.From = to
	run.Histograms = keep(b.Histograms, run.Histograms, func(h *frame.Histogram) bool { return h.T > after })
	run.Exemplars = keep(b.Exemplars, run.Exemplars, func(e *frame.Exemplar) bool { return e.T > after || e.T == 0 })
}

// keep moves the wanted elements of a span to its end, in order.
func keep[T any](all []T, span Span, wanted func(*T) bool) Span {
	to := span.To
	for j := to; j > span.From; {
		j--
		if wanted(&all[j]) {
			if to--; to != j {
				all[to] = all[j]
			}
		}
	}
	return Span{From: to, To: span.To}
}
