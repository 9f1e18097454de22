package api

import (
	"context"
	"strconv"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/querier/usage"
)

const defaultUsageLimit = 1000

func (a *API) statusUsage(r request) (response, error) {
	if a.opts.Usage == nil {
		return response{}, fail(notFound, errNoStorage)
	}
	limit, window := defaultUsageLimit, usage.DefaultWindow
	if s := r.value("limit"); s != "" {
		var err error
		if limit, err = strconv.Atoi(s); err != nil || limit < 1 || limit > maxRanked {
			return response{}, failf(badData, "limit must be a number from 1 to %d", maxRanked)
		}
	}
	if s := r.value("window"); s != "" {
		d, err := model.ParseDuration(s)
		if window = time.Duration(d); err != nil || d == 0 {
			return response{}, failf(badData, "window must be a positive duration, such as 30d")
		}
	}
	report, err := a.opts.Usage(r.Context(), usage.Request{Window: window, Limit: limit, Search: r.value("search")})
	return response{data: report}, err
}

// countReads counts selectors whose samples a request reads.
func (a *API) countReads(ctx context.Context, sets ...[]*labels.Matcher) {
	for _, ms := range sets {
		a.opts.OnRead(ctx, selectors.AppendReads(nil, ms))
	}
}

// countLookups counts the metrics whose labels a request looks up, as the variables of dashboards do.
func (a *API) countLookups(ctx context.Context, sets [][]*labels.Matcher) {
	for _, ms := range sets {
		a.opts.OnRead(ctx, selectors.Named(ms))
	}
}
