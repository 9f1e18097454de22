package backfill

import (
	"context"
	"time"

	"github.com/prometheus/prometheus/prompb"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/httpretry"
)

// Options of a backfill. All but AllowMissing and Retries are required.
type Options struct {
	// Client reaches the server that evaluates the queries.
	Client *apiclient.Client
	// Groups have the rules. Alerting rules are skipped.
	Groups []*rules.Group
	// From is inclusive and To exclusive, in Unix milliseconds.
	From, To int64
	// Window is the longest time range of a query.
	Window time.Duration
	// AllowMissing stores results for which the server lacks samples.
	AllowMissing bool

	// Retries is the budget of each query.
	Retries httpretry.Budget
	// Write returns when queries find the series. expired is set if the server does not keep all of their samples.
	Write func(context.Context, []prompb.TimeSeries) (expired bool, _ error)
	// Progress gets the number of evaluations that have been stored since its last call.
	Progress func(evaluations int64)
	// Warn gets the warnings about the order of the rules, and Note the server's annotations.
	Warn, Note func(text string)
}
