package standby

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// store writes the records of a session to the standby.
type store struct {
	to     ingest.Appender
	hasher *ingest.Hasher
	// allowed is asked before each attempt to write.
	allowed func(context.Context) error

	labels []series.Labels // by number of the series, as all that follows
	keys   []ingest.Key
	refs   []series.Ref // of the Writer refsOf
	refsOf uint32

	frame *frame.Frame
	runs  []ingest.Run
	given []series.Ref
}

const (
	// againAfter is the time before samples that the standby can't store at the moment are written again, and againFor for how
	// long. Then they stay owed.
	againAfter = time.Second
	againFor   = time.Minute
)

// passes reports whether samples with this reason can be stored later. The limit of new series is not meant for the
// series of a whole region that come at once.
func passes(why ingest.Reason) bool { return why.Passes() || why == ingest.TooManyNewSeriesForLong }

// write writes a frame, and returns what the standby does not store. labels are those of all series so far.
func (s *store) write(ctx context.Context, f *frame.Frame, labels []series.Labels) (ingest.Rejections, error) {
	for _, ls := range labels[len(s.labels):] {
		s.keys, s.refs = append(s.keys, s.hasher.Sum(ls)), append(s.refs, 0)
	}
	s.labels, s.frame = labels, f
	for end := time.Now().Add(againFor); ; {
		if err := s.allowed(ctx); err != nil {
			return nil, err
		}
		b := s.batch()
		result, err := s.to.Append(ctx, b)
		if err == nil {
			s.learn(b)
			worst, some := result.Rejections.Worst()
			if !some || !passes(worst.Reason) {
				return result.Rejections, nil
			}
			err = &ingest.Error{Reason: worst.Reason, Detail: worst.First}
		} else if !passes(ingest.AsError(err).Reason) {
			return nil, err
		}
		if time.Now().After(end) {
			return nil, err
		}
		if !backoff.Sleep(ctx, againAfter) {
			return nil, context.Cause(ctx)
		}
	}
}

// batch returns the frame as a batch in which each sample has its own run.
func (s *store) batch() *ingest.Batch {
	f := s.frame
	s.runs, s.given = s.runs[:0], s.given[:0]
	var r ingest.Run
	add := func(column *ingest.Span, ref series.Ref) { // Of the other columns the run has nothing.
		column.To++
		r.Key = s.keys[ref.Index()]
		s.runs, s.given = append(s.runs, r), append(s.given, s.refs[ref.Index()])
		column.From = column.To
	}
	for _, ref := range f.Refs {
		add(&r.Floats, ref)
	}
	for i := range f.Histograms {
		add(&r.Histograms, f.Histograms[i].Ref)
	}
	for i := range f.Exemplars {
		add(&r.Exemplars, f.Exemplars[i].Ref)
	}
	return &ingest.Batch{
		Source: s, Runs: s.runs, Refs: s.given, RefsOf: s.refsOf, Accepted: true,
		Times: f.Times, Values: f.Values, Starts: f.Starts, Histograms: f.Histograms, Exemplars: f.Exemplars,
		Metadata: slices.Clone(f.Metadata), // The limits shorten it in place.
	}
}

// series returns the number of a run's series.
func (s *store) series(run int) uint32 {
	f := s.frame
	if run < len(f.Refs) {
		return f.Refs[run].Index()
	}
	if run -= len(f.Refs); run < len(f.Histograms) {
		return f.Histograms[run].Ref.Index()
	}
	return f.Exemplars[run-len(f.Histograms)].Ref.Index()
}

// learn keeps the references that the Writer has assigned.
func (s *store) learn(b *ingest.Batch) {
	s.refsOf = b.RefsOf
	for run, ref := range b.Refs {
		s.refs[s.series(run)] = ref
	}
}

// AppendPairs implements ingest.Labeler.
func (s *store) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	for name, value := range s.labels[s.series(run)].All() {
		dst = append(dst, series.Pair{Name: name, Value: value})
	}
	return dst, nil
}
