package backtest

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Query is a range query, or an instant query if Start equals End. Times are in milliseconds.
type Query struct {
	Expr             string
	Start, End, Step int64
	// Global is nil for a query that reads only this region.
	Global *ruler.GlobalQuery
}

// Result is the result of a Query.
type Result struct {
	// Value is valid until Close is called. Its labels stay valid.
	Value           parser.Value
	Close           func()
	Warnings, Infos []string
	// Coverage is what the value lacks. Its warnings are not among Warnings.
	Coverage coverage.Coverage
	// Downsampled is set if values are estimated or missing because of downsampling.
	Downsampled bool
}

// EvalError is an error of a query that a query with fewer steps may not have.
type EvalError struct {
	Err error
	// Limit is set if the query was too large or too slow, and not if the expression failed on the data.
	Limit bool
}

func (e *EvalError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *EvalError) Unwrap() error { return e.Err }

// Options of a Handler. Ruler and Query have no default.
type Options struct {
	Ruler *ruler.Ruler
	// Query evaluates an expression for the user in ctx, who is shown its errors. A ruler.TemporaryError is retried, an EvalError leads
	// to smaller queries, and any other error ends the backtest.
	Query func(ctx context.Context, q Query) (Result, error)

	// MaxEvaluations limits the timestamps of a backtest, including its warm-up; default 500,000.
	MaxEvaluations int64
	// MaxAlerts limits the distinct alerts of a backtest; default 2,000.
	MaxAlerts int
	// MaxPeriods limits the pending and firing periods of all alerts together; default 50,000.
	MaxPeriods int
	// MaxRunning limits concurrent backtests; default 4. A user with a scope gets half of them.
	MaxRunning int
	// Timeout limits the duration of a backtest; default 10 minutes.
	Timeout time.Duration

	Logger     *slog.Logger          // for panics; nil discards them
	Registerer prometheus.Registerer // nil leaves metrics unregistered

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	o.MaxEvaluations = cmp.Or(o.MaxEvaluations, 500_000)
	o.MaxAlerts = cmp.Or(o.MaxAlerts, 2000)
	o.MaxPeriods = cmp.Or(o.MaxPeriods, 50_000)
	o.MaxRunning = cmp.Or(o.MaxRunning, 4)
	o.Timeout = cmp.Or(o.Timeout, 10*time.Minute)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
}
