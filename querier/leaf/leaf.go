package leaf

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Store is a node's storage. It returns series in the order of series.Compare, and names and values sorted.
type Store interface {
	Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error)
	LabelNames(ctx context.Context, sel series.Selector) ([]string, error)
	LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error)
	// Exemplars returns those of series that match all matchers of any of the sets.
	Exemplars(ctx context.Context, mint, maxt int64, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error)
	Metadata(ctx context.Context) []frame.Metadata
	// Cardinality returns statistics of the selected series, with rankings as long as the limit: of the series in a
	// range of times, or of the newest ones if Mint and Maxt are equal.
	Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error)
}

// Node is a Store that may be on another node, and unreachable.
type Node interface {
	Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error)
	// Partial computes an expression over the series of the selector's shards, as far as that is possible without other
	// nodes. The expression says which series it reads: only Shards and Take of the selector are used.
	Partial(ctx context.Context, sel series.Selector, req Request) (*Partial, error)
	LabelNames(ctx context.Context, sel series.Selector) ([]string, error)
	LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error)
	// Exemplars returns the exemplars of series that match all matchers of any of the sets. Only times and shards of
	// the selector are used.
	Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error)
	Metadata(ctx context.Context) ([]frame.Metadata, error)
	Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error)
}

// Changer is a node or a store that tracks changes of its samples.
type Changer interface {
	// Changes returns a stamp of the present state, and the times in which samples may have changed since the given
	// one: see package changes.
	Changes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error)
}

// WriteTracker is a node or a store that tracks the writes to its WAL.
type WriteTracker interface {
	// Writes is like Changer.Changes, but leaves out all changes that did not go through the WAL.
	Writes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error)
}

// ChangesOf returns the changes of a node or a store, or ErrUnchanging if it is not a Changer.
func ChangesOf(ctx context.Context, node any, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	c, ok := node.(Changer)
	if !ok {
		return changes.Stamp{}, nil, ErrUnchanging
	}
	return c.Changes(ctx, since)
}

// WritesOf returns the writes of a node or a store, or ErrUnchanging if it is not a WriteTracker.
func WritesOf(ctx context.Context, node any, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	w, ok := node.(WriteTracker)
	if !ok {
		return changes.Stamp{}, nil, ErrUnchanging
	}
	return w.Writes(ctx, since)
}

// HistoryTracker is a node or a store that knows why its samples have changed.
type HistoryTracker interface {
	// History is like Changer.Changes, but keeps the causes apart, and its stamps may survive a restart.
	History(ctx context.Context, since changes.Stamp) (changes.History, error)
}

// HistoryOf returns the history of a node or a store, or ErrUnchanging if it is not a HistoryTracker.
func HistoryOf(ctx context.Context, node any, since changes.Stamp) (changes.History, error) {
	h, ok := node.(HistoryTracker)
	if !ok {
		return changes.History{}, ErrUnchanging
	}
	return h.History(ctx, since)
}

// Request is an expression for a node to compute.
type Request struct {
	Expr *eval.Expr
	// Encoded is Expr as it is sent.
	Encoded []byte
	// Params has the limits for computing on this node. Other nodes have their own.
	Params eval.Params
}

// Partial is the result of an expression over the series of one node.
type Partial struct {
	*eval.Part
	// Received is how many bytes came over the network.
	Received int64
	// Elsewhere is how many of the series that were read were aggregated by other nodes.
	Elsewhere int

	batched bool // Its series were selected in batches.
}

// Leaf answers from a Store. It stops when the context ends.
type Leaf struct {
	store      Store
	batchBytes int64
	// aheadBytes is the memory in which the store may keep labels for the following batches of a query.
	aheadBytes int64
}

// New returns a Leaf over store.
func New(store Store) *Leaf {
	return &Leaf{store: store, batchBytes: maxBatchBytes, aheadBytes: maxBatchBytes}
}

// Select returns the series that match; the set stops with the context.
func (l *Leaf) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	set, err := l.store.Select(ctx, bounded(ctx, sel))
	if err != nil {
		return nil, err
	}
	return &seriesSet{SeriesSet: set, ctx: ctx, turn: newTurn(), see: ObserverOf(ctx)}, nil
}

// Partial computes an expression over the series of some shards. The result does not refer to the storage's memory.
func (l *Leaf) Partial(ctx context.Context, sel series.Selector, req Request) (*Partial, error) {
	var read Reading
	see := ObserverOf(ctx)
	var readMu sync.Mutex
	ctx = Observe(ctx, func(r Reading) {
		readMu.Lock()
		defer readMu.Unlock()
		read.Join(r)
	})
	sel.Raw = true
	part, err := l.overBatches(ctx, l.Select, sel, req, maxBatchBits, req.Params.Workers)
	if err != nil {
		return nil, err
	}
	if see != nil {
		read.Worked = part.Overlap
		see(read)
	}
	return part, nil
}

// Changes returns the store's changes, if it tracks them.
func (l *Leaf) Changes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	if err := ctx.Err(); err != nil {
		return changes.Stamp{}, nil, err
	}
	return ChangesOf(ctx, l.store, since)
}

// Writes returns the store's writes, if it tracks them.
func (l *Leaf) Writes(ctx context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	if err := ctx.Err(); err != nil {
		return changes.Stamp{}, nil, err
	}
	return WritesOf(ctx, l.store, since)
}

// History returns the store's history, if it tracks it.
func (l *Leaf) History(ctx context.Context, since changes.Stamp) (changes.History, error) {
	if err := ctx.Err(); err != nil {
		return changes.History{}, err
	}
	return HistoryOf(ctx, l.store, since)
}

// LabelNames returns the names of the labels of the series that match.
func (l *Leaf) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return l.store.LabelNames(ctx, bounded(ctx, sel))
}

// LabelValues returns the values of one label of the series that match.
func (l *Leaf) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return l.store.LabelValues(ctx, name, bounded(ctx, sel))
}

// Exemplars returns the exemplars of the series that match all matchers of any of the sets.
func (l *Leaf) Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	found, err := l.store.Exemplars(ctx, sel.Mint, sel.Maxt, ms...)
	if err != nil || sel.Shards == nil {
		return found, err
	}
	return slices.DeleteFunc(found, func(s frame.ExemplarSeries) bool { return !sel.Shards.Has(s.Labels.Fingerprint()) }), nil
}

// Metadata returns the metadata of metric families.
func (l *Leaf) Metadata(ctx context.Context) ([]frame.Metadata, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return l.store.Metadata(ctx), nil
}

// Cardinality returns statistics of the selected series.
func (l *Leaf) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return l.store.Cardinality(ctx, bounded(ctx, sel))
}

// bounded makes Take fail once the context has ended, which also stops loops of the storage that look at nothing else.
// A loop that takes 0 bytes holds no lock, and lets other goroutines run: otherwise the Go runtime would let a long
// selection delay each step of a write by ten milliseconds.
func bounded(ctx context.Context, sel series.Selector) series.Selector {
	take, turn := sel.Take, newTurn()
	sel.Take = func(bytes int64) error {
		if bytes == 0 {
			turn.yield()
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if take == nil {
			return nil
		}
		return take(bytes)
	}
	return sel
}

// turn is how long work has gone on since other goroutines were let run. Letting them run wakes a thread, which costs
// as much as a small selection.
type turn struct{ since atomic.Int64 }

const longestTurn = 500 * time.Microsecond

var started = time.Now()

func newTurn() *turn {
	t := &turn{}
	t.since.Store(int64(time.Since(started)))
	return t
}

func (t *turn) yield() {
	if now := int64(time.Since(started)); now-t.since.Load() > int64(longestTurn) {
		runtime.Gosched()
		t.since.Store(int64(time.Since(started)))
	}
}

// checkEvery is after how many series the context is checked.
const checkEvery = 64

type seriesSet struct {
	chunk.SeriesSet
	ctx  context.Context
	turn *turn
	seen int
	err  error
	see  func(Reading) // nil once it was called
	read Reading
}

func (s *seriesSet) Next() bool {
	if s.seen%checkEvery == 0 && s.err == nil {
		s.turn.yield()
		s.err = s.ctx.Err()
	}
	s.seen++
	if s.err != nil || !s.SeriesSet.Next() {
		s.tell(s.Err() == nil)
		return false
	}
	if s.see != nil {
		s.read.add(s.SeriesSet.At())
	}
	return true
}

// Left returns how many series are left, if the store's set knows.
func (s *seriesSet) Left() int { return chunk.Left(s.SeriesSet) }

func (s *seriesSet) tell(whole bool) {
	if s.see != nil {
		s.read.Whole = whole
		s.see(s.read)
		s.see = nil
	}
}

// Close ends the life of all series.
func (s *seriesSet) Close() error {
	s.tell(false)
	return s.SeriesSet.Close()
}

func (s *seriesSet) Err() error {
	if s.err != nil {
		return s.err
	}
	return s.SeriesSet.Err()
}
