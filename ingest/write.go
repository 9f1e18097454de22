package ingest

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// Store is what the Writer needs of the storage.
type Store interface {
	// Refs appends to dst the reference of each label set, creating missing series; zero if there is no room for one. Refs
	// and Find keep nothing of sets.
	Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error)
	// Find is Refs without creating series: it appends zero for unknown label sets.
	Find(dst []series.Ref, sets []series.Labels) []series.Ref
	// Active returns the number of series.
	Active() int
	// Append returns when the samples of f are stored, with the rejected ones. f may be reused afterwards.
	Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error)
}

// Writer is the Appender at the end of the write path: it writes to this node's Store.
type Writer struct {
	number  uint32  // unique among Writers, and not 0
	salts   *Hasher // for scopes
	store   Store
	opts    Options
	cache   *cache
	starts  *starts
	metrics *metrics
	scratch sync.Pool
	// relabeler is nil without rules.
	relabeler atomic.Pointer[relabeler]
}

// NewWriter returns a Writer that writes to store.
func NewWriter(store Store, opts Options) (*Writer, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	w := &Writer{
		number:  rand.Uint32() | 1,
		salts:   NewHasher(),
		store:   store,
		opts:    opts,
		cache:   newCache(opts.CacheEntries, uint32(opts.CacheIdle/epoch)),
		starts:  newStarts(opts.CacheEntries),
		metrics: newMetrics(opts.Registerer),
	}
	w.scratch.New = func() any { return new(scratch) }
	return w, nil
}

// epoch is the unit in which the cache records the last use of an entry.
const epoch = time.Minute

// scratch is the reusable memory of one Append.
type scratch struct {
	refs    []series.Ref // reference of each run, 0 if it is rejected
	origins []Origin     // origin of each run; empty without an Elector
	unknown []uint32     // runs for which the batch has no reference
	votes   ballots
	frame   frame.Frame
	own     columns
	miss    misses
	forwarding
	scoping
	relabels
	claims []Claim
	later  postponed
	result Result
	bounds bounds
	within bool // all timestamps of float samples are valid
}

// columns has the float samples of a frame that can't refer to those of the batch, and the origin of each element of the
// frame.
type columns struct {
	times  []int64
	values []float64
	starts []int64

	plain      bool     // the frame refers to all columns of the batch
	floats     []origin // unless plain
	histograms []origin
	exemplars  []uint32 // runs of the exemplars
	inOrder    []uint32 // runs with elements that must not be stored out of order
}

// An origin is the index of a run; it is negated for an added sample that must not be counted.
type origin int32

func (o origin) run() int {
	if o < 0 {
		return int(^o)
	}
	return int(o)
}

func (o origin) counts() bool { return o >= 0 }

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

// ageLimit names the limit by which a sample at t is too old.
func (b *bounds) ageLimit(t int64, c Counts) string {
	switch {
	case t < b.oldest:
		return fmt.Sprintf(" is older than the retention of %s", model.Duration(b.retention))
	case b.window > 0 && c.Exemplars == 0:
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
		if t := batch.Exemplars[i].T; t != 0 && b.reason(t) != 0 {
			return false
		}
	}
	return true
}

// judge sets the bounds for a batch that arrived now. Before this node's clock alone would reject samples, other nodes are
// asked.
func (w *Writer) judge(ctx context.Context, b *Batch, s *scratch, now time.Time) {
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

// Append implements Appender. It enforces the scope of the context's user.
func (w *Writer) Append(ctx context.Context, b *Batch) (Result, error) {
	res, err := w.write(ctx, b, false)
	if err == nil {
		w.metrics.observe(&res)
	}
	return res, err
}

// writeRound writes a batch, except for the runs that a quota postpones.
func (w *Writer) writeRound(ctx context.Context, b *Batch, forwarded bool) (Result, postponed, error) {
	s := w.scratch.Get().(*scratch)
	defer w.put(s)
	now := w.opts.Now()
	s.forwarded, s.result = forwarded, Result{}
	if forwarded { // The node that forwards a batch has enforced its scope.
		w.enter(&s.scoping, nil)
	} else {
		w.enter(&s.scoping, scope.Of(ctx))
	}
	if w.enterRules(b, s); s.salt != (Key{}) {
		toggleSalt(b.Runs, s.salt)
		defer toggleSalt(b.Runs, s.salt) // The caller may append the batch again.
	}
	w.begin(b, s)
	w.judge(ctx, b, s, now)
	s.votes.reset()
	s.result.Rejections.Merge(b.Rejections)

	age := uint32(now.Unix() / int64(epoch/time.Second))
	if evicted := w.cache.tidy(age); evicted > 0 {
		w.metrics.evictions.Add(float64(evicted))
		w.metrics.entries.Set(float64(w.cache.len()))
	}
	missing := w.find(b, s, age)
	w.metrics.hits.Add(float64(len(b.Runs) - missing))
	learn := len(b.Refs) > 0 && (missing > 0 || b.RefsOf != s.refsOf)
	if len(s.origins) > 0 {
		missing = w.elect(ctx, b, s)
	}
	if missing > 0 {
		if err := w.resolve(ctx, b, s, age); err != nil {
			return Result{}, postponed{}, AsError(err)
		}
	}
	if s.rules != nil {
		s.discard(b)
	}
	if learn {
		w.teach(b, s)
	}
	w.tell(ctx, s)
	lost, err := w.deliver(ctx, b, s)
	if err == nil && (len(lost) > 0 || s.moved) {
		for i := range lost {
			if len(b.Refs) > 0 {
				b.Refs[i] = 0
			}
		}
		err = w.again(ctx, b, s, lost, age, maxMoves)
	}
	if err != nil {
		return Result{}, postponed{}, AsError(err)
	}
	if s.rules != nil {
		s.countDropped()
	}
	return s.result, s.later, nil
}

// find sets the references of all known runs, and returns the number of unknown ones.
func (w *Writer) find(b *Batch, s *scratch, age uint32) (missing int) {
	if len(b.Refs) != len(b.Runs) || b.RefsOf != s.refsOf {
		return w.cache.lookup(s.refs, s.origins, b.Runs, age)
	}
	copy(s.refs, b.Refs)
	s.unknown = s.unknown[:0]
	for i, ref := range s.refs {
		if ref == 0 {
			s.unknown = append(s.unknown, uint32(i))
		}
	}
	if len(s.unknown) == 0 {
		return 0
	}
	return w.cache.lookupSome(s.refs, s.origins, b.Runs, s.unknown, age)
}

// teach stores the references in the batch. Runs with an origin are excluded, since the Elector must decide about them each
// time.
func (w *Writer) teach(b *Batch, s *scratch) {
	b.RefsOf = s.refsOf
	copy(b.Refs, s.refs)
	for i, o := range s.origins {
		if o != 0 {
			b.Refs[i] = 0
		}
	}
}

// begin prepares the scratch memory for a batch.
func (w *Writer) begin(b *Batch, s *scratch) {
	runs := len(b.Runs)
	if cap(s.refs) < runs {
		s.refs = make([]series.Ref, runs)
	}
	s.refs = s.refs[:runs]
	s.origins = s.origins[:0]
	if w.opts.Elector != nil && !s.forwarded {
		if cap(s.origins) < runs {
			s.origins = make([]Origin, runs)
		}
		s.origins = s.origins[:runs]
		clear(s.origins)
	}
	w.route(b, s)
}

// Limits of the memory that is kept for reuse.
const (
	maxPooledRuns = 1 << 16
	maxPooledText = 1 << 20
)

func (w *Writer) put(s *scratch) {
	s.release()
	s.result, s.later, s.rules = Result{}, postponed{}, nil
	s.votes.reset()
	clear(s.frame.Histograms)
	clear(s.frame.Exemplars)
	s.frame = blank(&s.frame)
	s.miss.reset()
	s.forwarding.reset()
	if cap(s.refs) <= maxPooledRuns && cap(s.remote.Metadata)+cap(s.localMetadata) <= maxPooledRuns && cap(s.frame.Refs) <= maxPooledRuns && cap(s.own.floats) <= maxPooledRuns &&
		cap(s.frame.Histograms) <= maxPooledRuns && len(s.miss.blocks)*labelBlockBytes <= maxPooledText {
		w.scratch.Put(s)
	}
}

// blank clears f, keeping the memory of columns that never refer to a batch.
func blank(f *frame.Frame) frame.Frame {
	return frame.Frame{Refs: f.Refs[:0], Histograms: f.Histograms[:0], Exemplars: f.Exemplars[:0]}
}

// fill builds the frame from all runs that have a reference.
func (w *Writer) fill(b *Batch, s *scratch) {
	f := &s.frame
	*f = blank(f)
	f.Metadata = s.metadata
	s.own.inOrder = s.own.inOrder[:0]
	s.own.plain = w.fillPlain(b, s)
	if !s.own.plain {
		w.fillFloats(b, s)
	}
	if len(b.Histograms) > 0 {
		w.fillHistograms(b, s)
	}
	if len(s.own.inOrder) > 0 {
		w.dropSuperseded(b, s)
	}
	if len(b.Exemplars) > 0 {
		fillExemplars(b, s)
	}
}

// fillPlain handles the usual case: every sample is accepted, so only references are written. It returns false in other
// cases.
func (w *Writer) fillPlain(b *Batch, s *scratch) bool {
	if len(b.Starts) > 0 && w.opts.StartTimestampZero || !s.within {
		return false
	}
	refs, at := slices.Grow(s.frame.Refs[:0], len(b.Times))[:len(b.Times)], uint32(0)
	s.frame.Refs = refs
	for i, ref := range s.refs[:len(b.Runs)] {
		span := b.Runs[i].Floats
		if span.From != at || ref == 0 && span.From != span.To || b.Runs[i].InOrderOnly {
			return false
		}
		for ; at < span.To; at++ {
			refs[at] = ref
		}
	}
	if int(at) != len(b.Times) {
		return false
	}
	s.frame.Times, s.frame.Values, s.frame.Starts = b.Times, b.Values, b.Starts
	return true
}

// fillFloats copies the accepted float samples.
func (w *Writer) fillFloats(b *Batch, s *scratch) {
	o := &s.own
	o.times, o.values, o.starts, o.floats = o.times[:0], o.values[:0], o.starts[:0], o.floats[:0]
	refs := s.frame.Refs[:0]
	keepStarts := len(b.Starts) > 0 && !w.opts.StartTimestampZero
	for i := range b.Runs {
		run, ref := &b.Runs[i], s.refs[i]
		if ref == 0 { // It was rejected as a whole, and counted.
			continue
		}
		if run.InOrderOnly {
			o.inOrder = append(o.inOrder, uint32(i))
		}
		for j := run.Floats.From; j < run.Floats.To; j++ {
			t := b.Times[j]
			if why := s.bounds.reason(t); why != 0 {
				s.refuse(b, why, i, Counts{Samples: 1}, t)
				continue
			}
			st := int64(0)
			if len(b.Starts) > 0 {
				st = b.Starts[j]
			}
			zero, keep := false, keepStarts
			if w.opts.StartTimestampZero && st < t {
				zero, keep = w.zeroAt(b, s, i, st)
			}
			if zero {
				refs, o.times, o.values = append(refs, ref), append(o.times, st), append(o.values, 0)
				o.floats = append(o.floats, ^origin(i))
			}
			refs, o.times, o.values = append(refs, ref), append(o.times, t), append(o.values, b.Values[j])
			o.floats = append(o.floats, origin(i))
			if keep {
				o.starts = append(padded(o.starts, len(o.times)-1), st)
			}
		}
	}
	if len(o.starts) > 0 {
		o.starts = padded(o.starts, len(o.times))
	}
	s.frame.Refs, s.frame.Times, s.frame.Values, s.frame.Starts = refs, o.times, o.values, o.starts
}

// padded appends unknown start timestamps until there are n.
func padded(starts []int64, n int) []int64 { return append(starts, make([]int64, n-len(starts))...) }

// zeroAt reports whether to add a zero at the start timestamp st of run i, or else to keep that timestamp. A delta keeps it,
// since the zero would collide with the previous delta.
func (w *Writer) zeroAt(b *Batch, s *scratch, i int, st int64) (zero, keep bool) {
	if st == 0 || s.bounds.reason(st) != 0 || !w.starts.advance(s.refs[i], st) {
		return false, false
	}
	pairs, _ := b.Source.AppendPairs(nil, i) // The series exists, so its labels are valid.
	if slices.ContainsFunc(pairs, func(p series.Pair) bool {
		return string(p.Name) == series.TemporalityLabel && string(p.Value) == series.Delta
	}) {
		return false, true
	}
	s.own.inOrder = append(s.own.inOrder, uint32(i))
	return true, false
}

// fillHistograms adds the accepted histograms to the frame.
func (w *Writer) fillHistograms(b *Batch, s *scratch) {
	hs := s.frame.Histograms
	s.own.histograms = s.own.histograms[:0]
	for i := range b.Runs {
		run := &b.Runs[i]
		if s.refs[i] == 0 {
			continue
		}
		for j := run.Histograms.From; j < run.Histograms.To; j++ {
			h := b.Histograms[j]
			if why := s.bounds.reason(h.T); why != 0 {
				s.refuse(b, why, i, Counts{Histograms: 1}, h.T)
				continue
			}
			if err := checkHistogram(&h); err != nil {
				run.Refused = true
				s.result.Rejections.Add(BadHistogram, Counts{Histograms: 1}, func() string {
					return fmt.Sprintf("%s of %s", err, describeRun(b, i))
				})
				continue
			}
			h.Ref = s.refs[i]
			if w.opts.StartTimestampZero {
				var zero, keep bool
				if h.ST < h.T {
					zero, keep = w.zeroAt(b, s, i, h.ST)
				}
				if zero {
					hs = append(hs, zeroHistogram(h))
					s.own.histograms = append(s.own.histograms, ^origin(i))
				}
				if !keep {
					h.ST = 0
				}
			}
			hs = append(hs, h)
			s.own.histograms = append(s.own.histograms, origin(i))
		}
	}
	s.frame.Histograms = hs
}

// checkHistogram validates h, and reduces a resolution that is valid but too high to the highest supported one.
func checkHistogram(h *frame.Histogram) error {
	if h.H != nil {
		if finer(h.H.Schema) {
			if err := h.H.ReduceResolution(histogram.ExponentialSchemaMax); err != nil {
				return err
			}
		}
		return h.H.Validate()
	}
	if finer(h.FH.Schema) {
		if err := h.FH.ReduceResolution(histogram.ExponentialSchemaMax); err != nil {
			return err
		}
	}
	return h.FH.Validate()
}

func finer(schema int32) bool {
	return histogram.IsExponentialSchemaReserved(schema) && schema > histogram.ExponentialSchemaMax
}

// zeroHistogram returns an empty histogram with the same layout at the start timestamp of h.
func zeroHistogram(h frame.Histogram) frame.Histogram {
	z := frame.Histogram{Ref: h.Ref, T: h.ST}
	if h.H != nil {
		z.H = &histogram.Histogram{
			CounterResetHint: histogram.CounterReset, Schema: h.H.Schema,
			ZeroThreshold: h.H.ZeroThreshold, CustomValues: h.H.CustomValues,
		}
	} else {
		z.FH = &histogram.FloatHistogram{
			CounterResetHint: histogram.CounterReset, Schema: h.FH.Schema,
			ZeroThreshold: h.FH.ZeroThreshold, CustomValues: h.FH.CustomValues,
		}
	}
	return z
}

// fillExemplars adds the accepted exemplars to the frame. Exemplars without a timestamp are always accepted.
func fillExemplars(b *Batch, s *scratch) {
	s.own.exemplars = s.own.exemplars[:0]
	for i := range b.Runs {
		run := &b.Runs[i]
		if s.refs[i] == 0 {
			continue
		}
		for j := run.Exemplars.From; j < run.Exemplars.To; j++ {
			e := b.Exemplars[j]
			if why := s.bounds.reason(e.T); why != 0 && e.T != 0 {
				s.refuse(b, why, i, Counts{Exemplars: 1}, e.T)
				continue
			}
			e.Ref = s.refs[i]
			s.frame.Exemplars = append(s.frame.Exemplars, e)
			s.own.exemplars = append(s.own.exemplars, uint32(i))
		}
	}
}

func (s *scratch) refuse(b *Batch, why Reason, run int, c Counts, t int64) {
	b.Runs[run].Refused = b.Runs[run].Refused || c.Exemplars == 0
	s.result.Rejections.Add(why, c, func() string {
		text := fmt.Sprintf("timestamp %s of %s", formatTime(t), describeRun(b, run))
		if why == TooOld {
			text += s.bounds.ageLimit(t, c)
		}
		return text
	})
}

// formatTime formats any timestamp.
func formatTime(t int64) string {
	if y := time.UnixMilli(t).UTC().Year(); y < 0 || y > 9999 {
		return fmt.Sprintf("%d ms", t)
	}
	return time.UnixMilli(t).UTC().Format("2006-01-02T15:04:05.000Z")
}

func describeRun(b *Batch, run int) string {
	pairs, err := b.Source.AppendPairs(nil, run)
	if err != nil {
		return AsError(err).Particulars()
	}
	return Describe(pairs)
}

// runOf returns the origin of float sample j of the frame.
func (s *scratch) runOf(b *Batch, j int) origin {
	if !s.own.plain {
		return s.own.floats[j]
	}
	i := sort.Search(len(b.Runs), func(i int) bool { return int(b.Runs[i].Floats.To) > j })
	return origin(i)
}
