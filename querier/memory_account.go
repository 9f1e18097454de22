package querier

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/storage/chunk"
)

// UsedBytes returns the sum of all memory that requests have used and released, including rules and requests of other nodes.
func (e *Engine) UsedBytes() int64 { return e.memory.Released() }

// MaxBytes returns how much memory all requests may hold at once.
func (e *Engine) MaxBytes() int64 { return e.opts.MaxBytes }

// Account counts the bytes and series that one query, or another request, holds. Bytes are taken before they are
// allocated, and all are released at the end. It is safe for concurrent use.
type Account struct {
	engine *Engine
	// consumer is nil for clients without a user. It only changes while nothing is held.
	consumer *scheduler.Consumer
	// execution is nil unless the account belongs to a query that can start again.
	execution *execution
	// earlier holds the result of the earlier slices of the query, which counts towards max too. It may be nil.
	earlier *Account
	// tentative is set for a slice that is halved if it exceeds max, so the metrics don't count that as a failure.
	tentative bool
	// exceeded is set once a limit of the account was counted in the metrics.
	exceeded atomic.Bool
	max      int64
	used     atomic.Int64
	series   atomic.Int64
	// samples is the number of samples that were read so far, unless an execution counts them.
	samples atomic.Int64
	// stop cancels the query; nil while nothing is evaluated.
	stop context.CancelCauseFunc
	// abort ends the response to the request; see OnAbort.
	abort func()
}

// account opens the account of a request.
func (e *Engine) account(ctx context.Context) *Account {
	a := &Account{engine: e, consumer: e.scheduler.ConsumerOf(ctx), execution: e.executionOf(ctx), max: e.opts.MaxQueryBytes}
	if a.execution != nil {
		a.execution.addAccount(a)
	}
	return a
}

// Take takes n bytes. If that exceeds a limit it takes none, and returns an error with what is being read. A nil
// Account has no limits.
func (a *Account) Take(n int64, what string) error {
	if a == nil {
		return nil
	}
	if used := a.used.Add(n); used+a.earlier.held() > a.max {
		a.used.Add(-n)
		return a.limited(limitQueryBytes, a.max, "the query exceeds its memory limit while reading %s", what)
	}

	queryBytes, err := a.engine.memory.Take(a.consumer, a.query(), n)
	if err != nil {
		a.used.Add(-n)
		return a.shortage(err, queryBytes, what)
	}
	if a.execution != nil {
		a.execution.job.meter.observeBytes(queryBytes)
	}
	return nil
}

// shortage returns the error for memory that the scheduler has refused. It is not counted yet if the query can wait.
func (a *Account) shortage(reason error, need int64, what string) error {
	err := limitError(TooMany, limitBytes, a.engine.opts.MaxBytes, "%v while reading %s", reason, what)
	if a.execution != nil {
		return &shortageError{err: err, need: need, quota: errors.Is(reason, scheduler.ErrUserShare)}
	}
	a.engine.countShortage(a.consumer)
	return err
}

// query returns the scheduler's state of the account's execution, or nil if it has none.
func (a *Account) query() *scheduler.Query {
	if a.execution == nil {
		return nil
	}
	return &a.execution.memory
}

// held returns the bytes of the account and of earlier slices. The account may be nil.
func (a *Account) held() int64 {
	if a == nil {
		return 0
	}
	return a.used.Load() + a.earlier.held()
}

// heldByQuery adds the other accounts of the query, such as those of concurrent slices.
func (a *Account) heldByQuery() int64 {
	if a.execution != nil {
		return a.execution.memory.Held()
	}
	return a.held()
}

// limited returns the error for a limit of the account. It is counted once, however many goroutines run into it.
func (a *Account) limited(l limitName, value int64, format string, args ...any) error {
	if a.tentative && l == limitQueryBytes || a.exceeded.Swap(true) {
		return limitError(Execution, l, value, format, args...)
	}
	return a.engine.metrics.limited(Execution, l, value, format, args...)
}

// Give releases n of the bytes that were taken.
func (a *Account) Give(n int64) {
	if a != nil {
		a.give(n, 0)
	}
}

// give releases some of what was taken.
func (a *Account) give(bytes, series int64) {
	a.used.Add(-bytes)
	a.release(bytes)
	a.series.Add(-series)
}

// release returns bytes to the node.
func (a *Account) release(bytes int64) { a.engine.memory.Release(a.consumer, a.query(), bytes) }

// see counts the samples of a series that was read.
func (a *Account) see(s chunk.Series) {
	n := 0
	for i := range s.Chunks {
		n += s.Chunks[i].Samples
	}
	a.addSamples(int64(n))
}

func (a *Account) addSamples(n int64) {
	if a.execution != nil {
		a.execution.job.meter.samples.Add(n)
	} else {
		a.samples.Add(n)
	}
}

// count adds series, or returns an error with the selector if there are too many.
func (a *Account) count(series int64, limit int, selector string) error {
	if n := a.series.Add(series); n > int64(limit) {
		return a.tooManySeries(limit, selector)
	}
	return nil
}

func (a *Account) tooManySeries(limit int, selector string) error {
	return a.limited(limitSeries, int64(limit), "the query matches too many series while reading %s", selector)
}

// settle replaces all that was taken so far by n bytes.
func (a *Account) settle(n int64, what string) error {
	more := n - a.used.Load()
	if more > 0 {
		return a.Take(more, what)
	}
	a.give(-more, 0)
	return nil
}

// Close releases everything. It may be called more than once.
func (a *Account) Close() {
	if a != nil {
		a.release(a.used.Swap(0))
	}
}

// MemoryIsShort reports whether any request of the node is waiting for memory, or has just been refused some.
func (a *Account) MemoryIsShort() bool { return a.engine.memory.IsShort() }

// OnAbort sets the function with which Engine.End stops the response to a query of this request. It must not block, and must be
// set before the first query.
func (a *Account) OnAbort(abort func()) { a.abort = abort }

type accountKey struct{}

// Account opens an account for what a request holds in addition to its queries, and returns a context with it.
// Expressions that are parsed with this context count towards the account. The caller must close it.
func (e *Engine) Account(ctx context.Context) (context.Context, *Account) {
	a := e.account(ctx)
	return context.WithValue(ctx, accountKey{}, a), a
}

// AccountOf returns the account in a context, or nil if there is none.
func AccountOf(ctx context.Context) *Account {
	a, _ := ctx.Value(accountKey{}).(*Account)
	return a
}
