package api

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier"
)

func (a *API) query(r request) (response, error) {
	limit, err := r.limit()
	if err != nil {
		return response{}, err
	}
	t, err := r.time("time", a.opts.Clock.Now())
	if err != nil {
		return response{}, err
	}
	return run(r, limit, func(text string, opts querier.QueryOptions) (*querier.Result, error) {
		opts.Table = true
		return a.opts.Engine.Instant(r.Context(), text, t, opts)
	})
}

func (a *API) queryRange(r request) (response, error) {
	limit, err := r.limit()
	if err != nil {
		return response{}, err
	}
	w, err := r.window()
	if err != nil {
		return response{}, err
	}
	return run(r, limit, func(text string, opts querier.QueryOptions) (*querier.Result, error) {
		return a.opts.Engine.Range(r.Context(), text, w, opts)
	})
}

// window reads the times of a range query. The engine checks the number of steps.
func (r request) window() (w querier.Window, err error) {
	if w.Start, err = parseTime(r.value("start")); err != nil {
		return w, badParam("start", err)
	}
	if w.End, err = parseTime(r.value("end")); err != nil {
		return w, badParam("end", err)
	}
	if w.End.Before(w.Start) {
		return w, badParam("end", errors.New("end timestamp must not be before start time"))
	}
	if w.Step, err = parseDuration(r.value("step")); err != nil {
		return w, badParam("step", err)
	}
	// Times are in milliseconds: a smaller step would not advance.
	if w.Step < time.Millisecond {
		return w, badParam("step", errors.New("zero or negative query resolution step widths are not accepted. Try a positive integer"))
	}
	return w, nil
}

// run responds with the result of evaluate for the request's other parameters.
func run(r request, limit int, evaluate func(text string, opts querier.QueryOptions) (*querier.Result, error)) (response, error) {
	opts, err := r.queryOptions()
	if err != nil {
		return response{}, err
	}
	opts.Limit = limit
	text := r.value("query")
	result, err := evaluate(text, opts)
	if err != nil {
		return response{}, queryError(err)
	}
	data := queryData{value: result.Value, explanation: result.Explanation, plan: result.Plan}
	ans := response{warnings: result.Warnings, query: text, done: result.Close}
	if limit > 0 && result.Total > limit {
		ans.warnings.Add(fmt.Errorf("%w: %d of %d series", errTruncated, limit, result.Total))
	}
	if s := r.value("stats"); s != "" {
		data.stats = stats.NewQueryStats(result.Stats)
		if s != "true" && s != "all" {
			ans.warnings.Add(fmt.Errorf("value %q for parameter \"stats\" is deprecated and will be rejected in the next major release, use %q or %q", s, "true", "all"))
		}
	}
	ans.data = data
	return ans, nil
}

// queryError names the parameter query if its text is invalid. An exceeded limit names itself.
func queryError(err error) error {
	var limit *querier.LimitError
	if classify(err) == badData && !errors.As(err, &limit) {
		return badParam("query", err)
	}
	return err
}

func (r request) queryOptions() (opts querier.QueryOptions, err error) {
	if s := r.value("timeout"); s != "" {
		if opts.Timeout, err = parseDuration(s); err != nil {
			return opts, badParam("timeout", err)
		}
		if opts.Timeout <= 0 {
			return opts, badParam("timeout", fmt.Errorf("timeout must be positive, got %s", opts.Timeout))
		}
	}
	if s := r.value("lookback_delta"); s != "" {
		if opts.LookbackDelta, err = parseDuration(s); err != nil {
			return opts, failf(badData, "error parsing lookback delta duration: %w", err)
		}
	}
	if s := r.Header.Get("X-Prometheus-Use-Start-Timestamps"); s != "" {
		use, err := strconv.ParseBool(s)
		if err != nil {
			return opts, failf(badData, "error parsing X-Prometheus-Use-Start-Timestamps header: %w", err)
		}
		opts.UseStartTimestamps = &use
	}
	opts.PerStepStats = r.value("stats") == "all"
	opts.NoCache = strings.Contains(strings.ToLower(r.Header.Get("Cache-Control")), "no-store")
	if r.value("pushdown") != "" {
		push, err := r.boolean("pushdown")
		if err != nil {
			return opts, err
		}
		opts.NoPushDown = !push
	}
	if opts.Plan = r.value("explain") == "plan"; !opts.Plan {
		opts.Explain, err = r.boolean("explain")
	}
	return opts, err
}
