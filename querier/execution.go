package querier

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/storage/coverage"
)

// execution is one call of Instant or Range, with all its attempts. The accounts that are opened with its context belong to it.
type execution struct {
	job      job
	pool     *pool
	consumer *consumer
	// held is the sum of its accounts, and current is the account of the latest evaluation.
	held    atomic.Int64
	current atomic.Pointer[Account]
	// claim is how many bytes the queries behind it in the waitlist must leave for it.
	claim atomic.Int64

	// These fields belong to the goroutine that runs the query.
	counted   bool // Options.OnRead has been called
	restarted bool // It has joined the waitlist.
}

type executionKey struct{}

// executionOf returns the execution on this node to which a context belongs, or nil.
func (e *Engine) executionOf(ctx context.Context) *execution {
	if x, ok := ctx.Value(executionKey{}).(*execution); ok && x.pool == e.memory {
		return x
	}
	return nil
}

// attempt evaluates a query from the start. After an error, it holds neither memory nor a slot.
type attempt func(context.Context) (*Result, error)

// execute runs a query within its timeout, and starts it again whenever it has lacked only memory that other requests hold.
func (e *Engine) execute(ctx context.Context, about *subject, opts QueryOptions, try attempt) (*Result, error) {
	x := &execution{pool: e.memory, consumer: e.metrics.consumers.of(ctx)}
	x.job.began, x.job.execution = time.Now(), x
	x.job.subject.Store(about)
	ctx = e.running.enter(context.WithValue(ctx, executionKey{}, x), &x.job)
	defer e.running.leave(&x.job)
	defer e.memory.waitlist.leave(x)

	timeout := e.opts.Timeout
	if opts.Timeout > 0 {
		timeout = min(timeout, opts.Timeout)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	policy := cmp.Or(opts.Policy, coverage.PolicyOf(ctx))
	need := int64(0)
	for {
		res, covered, err := coverage.Read(ctx, policy, try)
		if err == nil {
			res.Coverage = covered
			res, err = e.limit(ctx, res, opts.Limit)
		}
		short, ok := errors.AsType[*shortageError](err)
		if !ok {
			return res, err
		}

		need = max(need, short.need)
		if short.quota || !e.awaitMemory(ctx, x, need) {
			if errors.Is(ctx.Err(), context.Canceled) {
				return nil, e.explain(because(ctx, ctx.Err()))
			}
			// Even if the time is up, the limit is the more useful error.
			e.memory.countRejection(x.consumer)
			return nil, err
		}

		e.metrics.restarts.Inc()
		if e.onRestart != nil {
			e.onRestart()
		}
	}
}

// firstRead reports whether Options.OnRead is still to be called, which the caller then does.
func (x *execution) firstRead() bool {
	first := !x.counted
	x.counted = true
	return first
}
