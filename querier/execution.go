package querier

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/coverage"
)

// execution is one call of Instant or Range, with all its attempts. The accounts that are opened with its context belong to it.
type execution struct {
	job job
	// scheduler is that of its node.
	scheduler *scheduler.Scheduler
	// memory has the sum of its accounts, and its place on the waitlist.
	memory scheduler.Query

	// counted is set once Options.OnRead has been called.
	counted atomic.Bool

	mu struct {
		sync.Mutex
		accounts []*Account // all that were opened, also the closed ones
	}

	// These fields belong to the goroutine that runs the query.
	attempts  int
	isLarge   bool              // It has outlasted the slot for small queries.
	interrupt func()            // ends the attempt; nil if it may not use that slot
	flight    *scheduler.Flight // that it leads, or nil
}

type executionKey struct{}

// executionOf returns the execution on this node to which a context belongs, or nil.
func (e *Engine) executionOf(ctx context.Context) *execution {
	if x, ok := ctx.Value(executionKey{}).(*execution); ok && x.scheduler == e.scheduler {
		return x
	}
	return nil
}

func (x *execution) addAccount(a *Account) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.mu.accounts = append(x.mu.accounts, a)
}

// closeAccounts releases the memory that a panic has left behind.
func (x *execution) closeAccounts() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, a := range x.mu.accounts {
		a.Close()
	}
}

// attempt evaluates a query from the start. After an error, it holds neither memory nor a slot.
type attempt func(context.Context) (*Result, error)

// execute runs a query, and lists it until its result is closed.
func (e *Engine) execute(ctx context.Context, kind queryKind, about *subject, opts QueryOptions, try attempt) (*Result, error) {
	x := &execution{scheduler: e.scheduler}
	x.job.began, x.job.execution, x.job.request = time.Now(), x, AccountOf(ctx)
	x.job.subject.Store(about)
	listed := e.running.enter(context.WithValue(ctx, executionKey{}, x), &x.job)
	x.memory.Consumer, x.memory.Number = e.scheduler.ConsumerOf(ctx), x.job.number
	defer func() {
		if !x.job.sending.Load() {
			x.closeAccounts()
			e.running.leave(&x.job)
		}
	}()

	res, err := e.runAttempts(listed, x, opts, try)
	e.finish(ctx, kind, &x.job, res, err)
	if err != nil {
		return nil, Conceal(ctx, err)
	}

	release := res.close
	res.close = sync.OnceFunc(func() {
		e.running.leave(&x.job)
		release()
	})
	x.job.turn.Store(true)
	x.job.sending.Store(true)
	return res, nil
}

// runAttempts runs a query within its timeout. It starts it again if it has outlasted the slot for small queries, and whenever it
// has lacked only memory that other requests hold.
func (e *Engine) runAttempts(ctx context.Context, x *execution, opts QueryOptions, try attempt) (*Result, error) {
	if err := e.checkBlocks(x.job.user, &x.job.asker, x.job.subject.Load().text); err != nil {
		return nil, err
	}
	timeout := e.opts.Timeout
	if opts.Timeout > 0 {
		timeout = min(timeout, opts.Timeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer e.memory.LeaveWaitlist(&x.memory)
	defer func() { x.endFlight(ctx.Err() != nil) }()

	need := int64(0)
	for {
		res, err := e.runAttempt(ctx, x, opts, try)
		short, isShort := errors.AsType[*shortageError](err)
		switch {
		case errors.Is(err, wire.ErrRequeued):
			x.isLarge = true
		case !isShort:
			return res, err
		default:
			need = max(need, short.need)
			if !e.awaitMemory(ctx, x, need) {
				return nil, e.shortOfMemory(ctx, x, err)
			}
			e.metrics.restarts.Inc()
		}

		if e.onRestart != nil {
			e.onRestart()
		}
	}
}

func (e *Engine) runAttempt(ctx context.Context, x *execution, opts QueryOptions, try attempt) (_ *Result, err error) {
	defer panics.Recover(ctx, &err)

	x.attempts++
	x.interrupt = nil
	if !x.isLarge && !x.job.asker.Rule {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		x.interrupt = func() { cancel(wire.ErrRequeued) }
	}

	res, covered, err := coverage.Read(ctx, cmp.Or(opts.Policy, coverage.PolicyOf(ctx)), try)
	switch {
	case err != nil && x.interrupt != nil && errors.Is(context.Cause(ctx), wire.ErrRequeued):
		return nil, wire.ErrRequeued // Not all errors have their cause.
	case err != nil:
		return nil, err
	}
	res.Coverage = covered
	return e.limit(ctx, res, opts.Limit)
}

// shortOfMemory returns the error of a query that can't wait for memory any longer.
func (e *Engine) shortOfMemory(ctx context.Context, x *execution, shortage error) error {
	if errors.Is(ctx.Err(), context.Canceled) && !errors.Is(context.Cause(ctx), errGaveWay) {
		return e.explain(because(ctx, ctx.Err()))
	}
	// Even if the time is up, the limit is the more useful error.
	e.countShortage(x.memory.Consumer)
	return shortage
}

// firstRead reports whether Options.OnRead is still to be called, which the caller then does.
func (x *execution) firstRead() bool {
	return !x.counted.Swap(true)
}

// engineTimeoutMargin keeps the timeout of Prometheus' engine from ending a query before the query's own context does, in
// which case nothing would notice that the result is incomplete.
const engineTimeoutMargin = time.Minute

// Finished is a query that has ended, for Options.OnQuery.
type Finished struct {
	Asker
	Query string
	// Start and End are equal for an instant query, and its Step is 0.
	Start, End time.Time
	Step       time.Duration
	// Took includes the time in the queue.
	Took time.Duration
	Cost Cost
	// Stats is nil if the query has failed. It is only valid during the call.
	Stats *stats.Statistics
	// Err has the details that Conceal withholds from users with a scope.
	Err error
}

// finish counts and reports a query that has ended.
func (e *Engine) finish(ctx context.Context, k queryKind, j *job, res *Result, err error) {
	about, now := j.subject.Load(), time.Now()
	f := Finished{
		Asker: j.asker, Query: about.text, Start: about.start, End: about.end, Step: about.step,
		Took: now.Sub(j.began), Cost: j.meter.cost(), Err: err,
	}
	if err == nil {
		res.Warnings = deltas.MergeRangeInfos(res.Warnings)
		f.Stats = res.Stats
	}

	e.metrics.observe(k, err, f.Took)
	e.expensive.record(UserName(j.user), &f, now)
	e.scheduler.CountQuery(j.execution.memory.Consumer, f.Took, f.Cost.Evaluated)
	if e.opts.OnQuery != nil {
		e.opts.OnQuery(ctx, f)
	}
}

// Cost is what a query has used in all its attempts, whether or not it has succeeded.
type Cost struct {
	// Evaluated is the time for which it has held a slot.
	Evaluated time.Duration
	// Samples have been read, also by other nodes as far as they have reported them.
	Samples int64
	// PeakBytes is the most memory that it has held on this node.
	PeakBytes int64
}

// meter measures a Cost. It is safe for concurrent use.
type meter struct {
	samples, peakBytes atomic.Int64

	mu struct {
		sync.Mutex
		evaluated time.Duration
		entered   time.Time // zero without a slot
	}
}

func (m *meter) enterSlot() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.entered = time.Now()
}

func (m *meter) leaveSlot() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.evaluated += time.Since(m.mu.entered)
	m.mu.entered = time.Time{}
}

func (m *meter) observeBytes(held int64) {
	for peak := m.peakBytes.Load(); held > peak && !m.peakBytes.CompareAndSwap(peak, held); {
		peak = m.peakBytes.Load()
	}
}

func (m *meter) cost() Cost {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := Cost{Evaluated: m.mu.evaluated, Samples: m.samples.Load(), PeakBytes: m.peakBytes.Load()}
	if !m.mu.entered.IsZero() {
		c.Evaluated += time.Since(m.mu.entered)
	}
	return c
}
