package api

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/empty"
	"github.com/barograph-db/barograph/storage/coverage"
)

// statusEmpty explains why a query returns nothing.
func (a *API) statusEmpty(r request) (response, error) {
	end, err := r.time("end", a.opts.Clock.Now())
	if err != nil {
		return response{}, err
	}
	start, err := r.time("start", end)
	if err != nil {
		return response{}, err
	}
	if end.Before(start) {
		return response{}, badParam("end", errors.New("end timestamp must not be before start time"))
	}
	step := end.Sub(start) / 250
	if s := r.value("step"); s != "" {
		if step, err = parseDuration(s); err != nil {
			return response{}, badParam("step", err)
		}
	}
	opts, err := r.queryOptions()
	if err != nil {
		return response{}, err
	}
	text := r.value("query")
	expr, err := a.opts.Engine.ParseExpr(r.Context(), text)
	if err != nil {
		return response{}, queryError(err)
	}
	ctx := r.Context()
	if opts.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opts.Timeout)
		defer cancel()
	}
	lookback := a.opts.LookbackDelta
	if opts.LookbackDelta > 0 {
		lookback = opts.LookbackDelta
	}
	evaluate := func(expr string, w empty.Window, limit int) (*querier.Result, error) {
		step := time.Duration(w.Step) * time.Millisecond
		if w.Start == w.End {
			step = time.Minute // Any step will do, but memory is taken for each step of the lookback.
		}
		return a.opts.Engine.Range(ctx, expr, querier.Window{
			Start: time.UnixMilli(w.Start), End: time.UnixMilli(w.End), Step: step,
		}, querier.QueryOptions{
			LookbackDelta: opts.LookbackDelta, UseStartTimestamps: opts.UseStartTimestamps, NoPushDown: opts.NoPushDown, NoCache: true, Limit: limit,
		})
	}
	// The query's own time range is read completely. Earlier samples may be missing, and a warning says so.
	before := coverage.Begin(ctx, coverage.PartialQuery)
	reasons, err := empty.Explain(before, emptyData{a.opts.Engine, evaluate}, text, expr, empty.Window{
		Start: start.UnixMilli(), End: end.UnixMilli(), Step: step.Milliseconds(),
	}, lookback.Milliseconds())
	if err != nil {
		return response{}, queryError(err)
	}
	if reasons == nil {
		reasons = []empty.Reason{}
	}
	return response{data: map[string][]empty.Reason{"selectors": reasons}}, nil
}

// emptyData answers package empty from the engine. The memory of each question is released with its answer.
type emptyData struct {
	engine   Engine
	evaluate func(expr string, w empty.Window, limit int) (*querier.Result, error)
}

// Any reports whether there are series that match.
func (d emptyData) Any(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) (bool, error) {
	q, err := d.engine.Queryable().Querier(mint, maxt)
	if err != nil {
		return false, err
	}
	defer func() { _ = q.Close() }() // Everything was read before.
	set := q.Select(ctx, false, &promstorage.SelectHints{Start: mint, End: maxt, Func: "series", Limit: 1}, ms...)
	return set.Next(), set.Err()
}

// LabelNames of series that match.
func (d emptyData) LabelNames(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) ([]string, error) {
	return d.list(mint, maxt, func(q promstorage.Querier) (names []string, err error) {
		names, _, err = q.LabelNames(ctx, nil, ms...)
		return names, err
	})
}

// LabelValues of series that match.
func (d emptyData) LabelValues(ctx context.Context, label string, mint, maxt int64, ms []*labels.Matcher) ([]string, error) {
	return d.list(mint, maxt, func(q promstorage.Querier) (values []string, err error) {
		values, _, err = q.LabelValues(ctx, label, nil, ms...)
		return values, err
	})
}

func (d emptyData) list(mint, maxt int64, ask func(promstorage.Querier) ([]string, error)) ([]string, error) {
	q, err := d.engine.Queryable().Querier(mint, maxt)
	if err != nil {
		return nil, err
	}
	defer func() { _ = q.Close() }() // Everything was read before.
	return ask(q)
}

// Newest returns when the last sample came.
func (d emptyData) Newest(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) (int64, bool, error) {
	return d.engine.Newest(ctx, mint, maxt, ms)
}

// Evaluate returns the labels of the first series of an expression, and the values of the first one.
func (d emptyData) Evaluate(_ context.Context, expr string, w empty.Window, limit int) (series []labels.Labels, values []float64, err error) {
	res, err := d.evaluate(expr, w, limit)
	if err != nil {
		return nil, nil, err
	}
	defer res.Close()
	matrix, _ := res.Value.(promql.Matrix)
	for i, s := range matrix {
		series = append(series, s.Metric)
		if i > 0 {
			continue
		}
		for _, p := range s.Floats {
			values = append(values, p.F)
		}
	}
	return series, values, nil
}
