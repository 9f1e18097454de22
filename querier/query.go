package querier

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/narrow"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/scope"
)

// query wraps a promql query. It waits in the queue, is recorded in the active file while it runs, and its errors have
// kinds.
type query struct {
	promql.Query
	engine  *Engine
	text    string
	user    *scope.User // for whom it was prepared
	steps   int64       // steps of its subqueries
	waited  time.Duration
	source  *queryable  // nil if the series come from another Queryable
	owner   bool        // the query must close the source's account
	columns *vectorizer // nil if promql evaluates everything
	// narrowed has the matchers that were copied across its joins.
	narrowed []narrow.Copy
	// admitted is set for a slice, which runs in the slot of the whole query.
	admitted bool
}

// Exec waits for a slot and evaluates the query. The timeout includes the wait. The query is restricted to the scope for which
// it was prepared or, if there was none, to that of ctx.
func (q *query) Exec(ctx context.Context) *promql.Result {
	if q.user != nil && q.user.Scope != nil {
		ctx = scope.WithUser(ctx, q.user)
	} else if q.columns != nil {
		q.columns.mode.Scope = scope.Of(ctx)
	}

	own := &job{began: time.Now()}
	own.subject.Store(subjectOf(q.text, q.Query))
	if q.source != nil {
		own.account = q.source.account
	}
	ctx = q.engine.running.enter(ctx, own)
	defer q.engine.running.leave(own)
	ctx, cancel := context.WithTimeout(ctx, q.engine.opts.Timeout)
	defer cancel()

	res := q.exec(ctx, own)
	res.Err = Conceal(ctx, res.Err)
	return res
}

// recorded returns the text for the file of active queries. With a scope, the same expression reads other series, so it is not
// rejected because it has crashed the node for another user.
func (q *query) recorded() string {
	if owner := q.user.Owner(); owner != "" {
		return "# user " + owner + "\n" + q.text
	}
	return q.text
}

// exec waits for a slot and evaluates the query as part of a job, whose context it gets. Its errors have all details.
func (q *query) exec(ctx context.Context, own *job) *promql.Result {
	e := q.engine
	if !q.admitted {
		leave, err := q.admit(ctx, own)
		if err != nil {
			return &promql.Result{Err: err}
		}
		defer leave()
	}
	if q.source != nil {
		defer e.watch.enter(q.source.account, own.stop)()
	}
	res := q.evaluate(ctx)
	if res.Err == nil && ctx.Err() != nil {
		// Whatever has noticed the interruption may have stopped early. Neither a client nor the cache may get that result.
		res = &promql.Result{Err: ctx.Err()}
	}
	res.Err = e.explain(because(ctx, res.Err))
	return res
}

// admit waits for a slot, and records the query as active until leave is called.
func (q *query) admit(ctx context.Context, own *job) (leave func(), err error) {
	e := q.engine
	own.turn.Store(false)
	r := requestOf(ctx)
	if own.execution != nil {
		r.Interrupt, r.Leads = own.execution.interrupt, own.execution.flight
	}
	ticket, err := e.queries.Enter(ctx, r)
	q.waited = time.Since(own.began)
	if err != nil {
		return nil, e.explain(because(ctx, err))
	}

	own.turn.Store(true)
	own.meter.enterSlot()
	e.active.begin(ticket.Slot(), q.recorded(), time.Now())
	return func() {
		e.active.end(ticket.Slot())
		own.meter.leaveSlot()
		ticket.Leave()
	}, nil
}

// because returns the cause if a context was cancelled, and otherwise err.
func because(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(ctx.Err(), cause) {
		return cause
	}
	return err
}

// evaluate evaluates the parts that it can over columns, and the rest with promql.
func (q *query) evaluate(ctx context.Context) *promql.Result {
	defer q.columns.finish()
	if q.owner {
		defer q.source.account.Close()
	}
	if s, ok := q.Statement().(*parser.EvalStmt); ok && q.source != nil && q.source.trace != nil {
		q.source.trace.Begin(q.text, q.engine.view().Self, s, q.waited)
		q.source.trace.Narrowed(q.narrowed)
	}
	if err := q.compute(ctx); err != nil {
		return &promql.Result{Err: err}
	}
	if res := q.columns.result(); res != nil {
		return res
	}

	s, ok := q.Statement().(*parser.EvalStmt)
	if !ok || q.source == nil {
		return q.execPromQL(ctx)
	}
	grid, _ := gridOf(s)
	if err := q.source.account.Take(weigh(s.Expr, grid.Steps, q.source.selectors), "the labels that it creates"); err != nil {
		return &promql.Result{Err: err}
	}
	noteReadings(s, q.engine.subqueryStep(), q.source.selectors)

	hides := deltas.Follow(s.Expr, q.engine.opts.has(featureDelayedNames))
	var res *promql.Result
	if ms := q.columns.rawSelector(); ms != nil {
		stop := q.startTimers()
		res = q.columns.readRaw(ctx, ms)
		stop()
	} else {
		res = q.execPromQL(ctx)
	}
	if hides || q.source.selectors.readDeltas() {
		deltas.Reveal(res)
	}
	return res
}

// execPromQL evaluates the expression with promql.
func (q *query) execPromQL(ctx context.Context) *promql.Result {
	if s, ok := q.Statement().(*parser.EvalStmt); ok {
		makeInterruptible(ctx, s.Expr)
	}

	res := q.Query.Exec(ctx)
	if _, panicked := errors.AsType[runtime.Error](res.Err); panicked {
		res.Err = panics.Err // promql has logged the stack.
	}
	return res
}

// compute evaluates parts over columns.
func (q *query) compute(ctx context.Context) error {
	if q.columns == nil {
		return nil
	}
	defer q.startTimers()()
	return q.columns.rewrite(ctx)
}

// startTimers counts the time until stop is called like that of promql's own evaluation.
func (q *query) startTimers() (stop func()) {
	var timers []*stats.Timer
	for _, timing := range []stats.QueryTiming{stats.ExecTotalTime, stats.EvalTotalTime, stats.InnerEvalTime} {
		timers = append(timers, q.Stats().Timers.GetTimer(timing).Start())
	}
	return func() {
		for _, timer := range timers {
			timer.Stop()
		}
	}
}

// Close releases the memory of the query.
func (q *query) Close() {
	q.Query.Close()
	q.columns.release()
	q.giveBack()
}

func (q *query) giveBack() {
	if q.source != nil {
		q.source.account.Close()
	}
}

// explain adds the kind to an error of promql, and the limit if one was exceeded.
func (e *Engine) explain(err error) error {
	var (
		own     *Error
		samples promql.ErrTooManySamples
		storage promql.ErrStorage
		missing *fanout.MissingError
		remote  *leaf.Failure
	)
	switch {
	case err == nil, errors.As(err, &own):
		return err
	case errors.As(err, &samples):
		return e.metrics.limited(Execution, limitSamples, int64(e.opts.MaxSamples), "%s", err)
	case errors.As(err, &storage), errors.Is(err, panics.Err):
		return &Error{Kind: Internal, Err: err}
	}
	// If nodes failed during the query, it is not the query's fault.
	if kind := KindOf(err); kind == Timeout || kind == Canceled || errors.As(err, &missing) || errors.As(err, &remote) {
		return &Error{Kind: kind, Err: err}
	}
	return &Error{Kind: Execution, Err: err}
}

const (
	pointBytes     = 16  // memory of a float point
	histogramBytes = 512 // memory of a native histogram with about 40 buckets
	// stepBytes is the memory of a subquery's step in addition to the points of its series: promql has statistics per
	// step, and copies results when they grow. Measured.
	stepBytes = 160
)

// resultBytes returns the approximate memory of a result.
func resultBytes(v parser.Value) int64 {
	const seriesBytes = 256 // its labels and headers
	switch v := v.(type) {
	case promql.Matrix:
		n := int64(0)
		for _, s := range v {
			n += seriesBytes + int64(len(s.Floats))*pointBytes
			for _, h := range s.Histograms {
				n += pointBytes + int64(h.H.Size())
			}
		}
		return n
	case promql.Vector, Table:
		return int64(seriesOf(v)) * (seriesBytes + pointBytes)
	}
	return 0
}
