package node

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/backtest"
	"github.com/barograph-db/barograph/storage/coverage"
)

// backtestRoute returns the route that evaluates alerting rules over the past. A standby has it too.
func (s *stack) backtestRoute(r *ruler.Ruler) route {
	h := backtest.New(backtest.Options{Ruler: r, Query: s.backtestQuery, Clock: s.clock, Logger: s.logger, Registerer: s.registry})
	return route{"POST /api/v1/rules/backtest", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		h.ServeHTTP(w, req.WithContext(querier.AskedBy(req.Context(), api.AskerOf(req))))
	})}
}

// rangeEngine evaluates instant and range queries, over this cluster or over all regions.
type rangeEngine interface {
	instantEngine
	Range(ctx context.Context, expr string, w querier.Window, opts querier.QueryOptions) (*querier.Result, error)
}

// maxBacktestNotes limits the warnings of one query of a backtest, and its infos.
const maxBacktestNotes = 10

// backtestQuery is the function with which backtests query. They bypass the result cache, so that they don't evict the results
// of dashboards.
func (s *stack) backtestQuery(ctx context.Context, q backtest.Query) (backtest.Result, error) {
	var (
		engine rangeEngine = s.engine
		window             = querier.Window{Start: time.UnixMilli(q.Start).UTC(), End: time.UnixMilli(q.End).UTC(), Step: time.Duration(q.Step) * time.Millisecond}
		res    *querier.Result
		err    error
	)
	if q.Global != nil {
		engine = s.regions.ForBacktests(q.Global.Partial, q.Global.Local)
	}
	if q.Start == q.End {
		res, err = engine.Instant(ctx, q.Expr, window.Start, querier.QueryOptions{Policy: coverage.Query})
	} else {
		res, err = engine.Range(ctx, q.Expr, window, querier.QueryOptions{Policy: coverage.Query, NoCache: true})
	}
	if err != nil {
		return backtest.Result{}, backtestError(querier.Conceal(ctx, err))
	}
	out := backtest.Result{Value: res.Value, Close: res.Close, Coverage: res.Coverage}
	out.Warnings, out.Infos = res.Warnings.AsStrings(q.Expr, maxBacktestNotes, maxBacktestNotes)
	for _, note := range res.Warnings {
		out.Downsampled = out.Downsampled || estimate.IsNote(note)
	}
	return out, nil
}

// backtestError marks the errors after which a backtest repeats a query, or sends smaller ones.
func backtestError(err error) error {
	// Only the text of another node's error is known.
	limit := strings.Contains(err.Error(), "err-barograph-query-") || errors.As(err, new(promql.ErrTooManySamples))
	switch kind := querier.KindOf(err); {
	case kind == querier.Timeout, limit && (kind == querier.BadData || kind == querier.Execution):
		return &backtest.EvalError{Err: err, Limit: true}
	case kind == querier.Execution:
		return &backtest.EvalError{Err: err}
	case querier.Passes(err):
		return &ruler.TemporaryError{Err: err}
	}
	return err
}
