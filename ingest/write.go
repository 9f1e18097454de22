package ingest

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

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
	// Append returns when the samples of f are stored, with the rejected ones. f may be reused afterwards. A reference
	// can become invalid at any time: its samples are rejected with frame.UnknownRef, and its labels must be looked up again.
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

// Append implements Appender. It enforces the scope of the context's user.
func (w *Writer) Append(ctx context.Context, b *Batch) (Result, error) {
	res, err := w.write(ctx, b, false)
	if err == nil {
		w.metrics.observe(&res)
	}
	return res, err
}

// writeRound writes a batch, except for the runs that a quota postpones. Nearly all writes take one round.
func (w *Writer) writeRound(ctx context.Context, b *Batch, forwarded bool) (Result, postponed, error) {
	s := w.scratch.Get().(*scratch)
	defer w.put(s)
	s.forwarded = forwarded
	s.result.Rejections.Merge(b.Rejections)

	// The same raw labels are another series under another scope or other relabeling rules, so both salt the cache's keys.
	if forwarded { // The node that forwards a batch has enforced its scope.
		w.setScope(&s.scoping, nil)
	} else {
		w.setScope(&s.scoping, scope.Of(ctx))
	}
	w.setRelabeling(b, s)
	s.histograms = w.histogramRules(b, forwarded)
	if b.Received && !b.FromSender && w.opts.Elector != nil { // The same labels lose their replica label if a sender has them.
		s.salt = w.salts.Mix(w.salts.Start(), s.salt, Key{})
	}
	if s.salt != (Key{}) {
		toggleSalt(b.Runs, s.salt)
		defer toggleSalt(b.Runs, s.salt) // The caller may append the batch again.
	}

	now := w.opts.Now()
	w.begin(b, s)
	w.setBounds(ctx, b, s, now)
	age := w.evictIdle(now)

	if err := w.assignRefs(ctx, b, s, age); err != nil {
		return Result{}, postponed{}, AsError(err)
	}
	w.reportOutcomes(ctx, s)
	if err := w.storeSamples(ctx, b, s, age); err != nil {
		return Result{}, postponed{}, AsError(err)
	}

	if s.rules != nil {
		s.countDropped()
	}
	return s.result, s.later, nil
}

// evictIdle evicts idle entries from the cache if that is due, and returns the current epoch.
func (w *Writer) evictIdle(now time.Time) (age uint32) {
	age = uint32(now.Unix() / int64(epoch/time.Second))
	if evicted := w.cache.tidy(age); evicted > 0 {
		w.metrics.evictions.Add(float64(evicted))
		w.metrics.entries.Set(float64(w.cache.len()))
	}
	return age
}

// assignRefs sets s.refs to the series of each run. A run gets zero if it is rejected, dropped, postponed, or coordinated by
// another node.
func (w *Writer) assignRefs(ctx context.Context, b *Batch, s *scratch, age uint32) error {
	// Most series have been written before, and are found without reading their labels.
	missing := w.findCached(b, s, age)
	w.metrics.hits.Add(float64(len(b.Runs) - missing))
	callerIsOutdated := len(b.Refs) > 0 && (missing > 0 || b.RefsOf != s.refsOf)

	// Deduplication comes first, so that the standby of an HA pair creates no series.
	if len(s.origins) > 0 {
		missing = w.elect(ctx, b, s)
	}

	// The labels of the remaining runs are validated, relabeled and looked up in the Store.
	if missing > 0 {
		if err := w.resolve(ctx, b, s, age); err != nil {
			return err
		}
	}
	if s.rules != nil {
		s.discard(b)
	}

	if callerIsOutdated {
		w.returnRefs(b, s)
	}
	return nil
}

// storeSamples appends the runs with a reference to the Store, and forwards those of other coordinators.
func (w *Writer) storeSamples(ctx context.Context, b *Batch, s *scratch, age uint32) error {
	lost, err := w.deliver(ctx, b, s)
	if err != nil {
		return err
	}
	if len(lost) == 0 && !s.moved {
		return nil
	}

	// Some references were outdated, because the Store has removed their series or their shard has moved. The batch still has
	// the labels, so the sender need not notice.
	if len(b.Refs) > 0 {
		for i := range lost {
			b.Refs[i] = 0
		}
	}
	return w.retryLost(ctx, b, s, lost, age, maxMoves)
}

// findCached sets the references of all runs that the batch or the cache knows, and returns the number of the others.
func (w *Writer) findCached(b *Batch, s *scratch, age uint32) (missing int) {
	if len(b.Refs) != len(b.Runs) || b.RefsOf != s.refsOf {
		return w.cache.lookup(s.refs, s.origins, b.Runs, age)
	}

	// The caller has passed back the references of its last batch, as a scraper does.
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

// returnRefs stores the references in the batch, for the caller's next one. Runs of HA pairs are excluded, since the Elector
// must decide about them each time.
func (w *Writer) returnRefs(b *Batch, s *scratch) {
	b.RefsOf = s.refsOf
	copy(b.Refs, s.refs)
	for i, o := range s.origins {
		if o != 0 {
			b.Refs[i] = 0
		}
	}
}
