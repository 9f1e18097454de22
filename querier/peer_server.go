package querier

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/chunk"
)

// Server returns the server for other nodes. It reads this node's own store, with the limits of this node. Its requests
// have their own queue: otherwise nodes that ask each other could block each other. For the same reason, requests
// to merge replicas have a third queue: they wait for other nodes' second one.
func (e *Engine) Server() *wire.Server {
	return wire.NewServer(wire.ServerOptions{
		Node: e.local, Limits: serving{e, e.peerReads}, MergeLimits: serving{e, e.peerMerges}, Registerer: e.opts.Registerer,
		Pager: e.pager,
	})
}

// Serve returns a server that answers from a node within the limits of this engine.
func (e *Engine) Serve(n leaf.Node) *wire.Server {
	return wire.NewServer(wire.ServerOptions{Node: n, Limits: serving{e, e.peerReads}})
}

// serving implements the limits for requests of other nodes.
type serving struct {
	engine *Engine
	queues *scheduler.QueueSet
}

// servedName describes the request of another node in errors about too many bytes.
const servedName = "for another node"

// Admit waits until a request may run.
func (s serving) Admit(ctx context.Context) (context.Context, *wire.Admission, error) {
	e := s.engine
	own := &job{began: time.Now(), account: e.account(ctx)}
	ctx = e.running.enter(ctx, own)
	r := requestOf(ctx)
	if !wire.IsRequeued(ctx) {
		r.Interrupt = func() { own.stop(wire.ErrRequeued) }
	}
	ticket, err := s.queues.Enter(ctx, r)
	if err != nil {
		e.running.leave(own)
		return ctx, nil, e.explain(because(ctx, err))
	}
	own.turn.Store(true)
	account := own.account
	own.meter.enterSlot()
	worked := sync.OnceFunc(func() {
		own.meter.leaveSlot()
		ticket.Leave()
	})
	return ctx, &wire.Admission{
		Take:     func(n int64) error { return account.Take(n, servedName) },
		Matchers: e.compiler(own),
		Compute:  e.computer(own),
		Worked:   worked,
		Close: func() {
			worked()
			e.running.leave(own)
			account.Close()
		},
	}, nil
}

// compiler returns a function that creates the matchers of one request. Its regular expressions share a budget: the
// other node has checked its query, but may have other limits.
func (e *Engine) compiler(j *job) func([]wire.Matcher) ([]*labels.Matcher, error) {
	budget := e.newRegexBudget()
	return func(sent []wire.Matcher) ([]*labels.Matcher, error) {
		ms := make([]*labels.Matcher, len(sent))
		for i, m := range sent {
			var err error
			if ms[i], err = budget.matcher(j.account, m.Type, m.Name, m.Value); err != nil {
				return nil, err
			}
		}
		j.subject.CompareAndSwap(nil, &subject{reads: ms})
		return ms, nil
	}
}

// computer returns a function that applies the limits of this node to an evaluation for another node.
func (e *Engine) computer(j *job) func(context.Context, []*labels.Matcher, *eval.Params) (context.Context, func()) {
	return func(ctx context.Context, ms []*labels.Matcher, p *eval.Params) (context.Context, func()) {
		account, name := j.account, selectorText(ms)+" "+servedName
		j.subject.Store(computedFor(ms, p.Grid))
		p.Workers, p.Helpers, p.MaxSamples = e.cores(), e.helpers, e.opts.MaxSamples
		p.SkipConsumed = e.opts.skipConsumed
		p.Hold = func(s chunk.Series) error {
			account.see(s)
			return account.count(1, e.opts.MaxSeries, name)
		}
		p.Take = func(n int64) error { return account.Take(n, name) }
		ctx, cancel := context.WithTimeout(ctx, e.opts.Timeout)
		leave := e.watch.enter(account, j.stop)
		return ctx, func() {
			leave()
			cancel()
		}
	}
}

// Failure converts an error for other nodes.
func (s serving) Failure(err error) leaf.Failure {
	switch {
	case errors.Is(err, panics.Err):
		return leaf.Failure{Kind: uint8(Internal), Text: err.Error()}
	case errors.Is(err, eval.ErrFallback):
		return leaf.Failure{Kind: uint8(Execution), Fallback: true, Text: err.Error()}
	case errors.Is(err, eval.ErrTooManySamples):
		err = s.engine.explain(promql.ErrTooManySamples("query execution"))
	}
	var ended *EndedError
	kind := KindOf(err)
	return leaf.Failure{
		Kind: uint8(kind), Text: err.Error(),
		Elsewhere: kind != BadData && kind != Execution && kind != Timeout && !errors.As(err, &ended),
	}
}
