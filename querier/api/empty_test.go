package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/empty"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/series"
)

// shop writes series with a sample for each minute of the last hour, and one series that ended ten days ago.
func shop(t *testing.T, now time.Time, mems []*queriertest.Mem, holds func(int, series.Labels) bool) {
	add := func(from, to time.Duration, value func(i int) float64, pairs ...string) {
		ls := series.FromStrings(pairs...)
		var samples []queriertest.Sample
		i := 0
		for at := now.Add(-from); !at.After(now.Add(-to)); at = at.Add(time.Minute) {
			samples = append(samples, queriertest.Sample{Labels: ls, T: at.UnixMilli(), V: value(i)})
			i++
		}
		for n, m := range mems {
			if holds(n, ls) {
				require.NoError(t, m.Write(t.Context(), samples))
			}
		}
	}
	count := func(i int) float64 { return float64(i) }
	one := func(int) float64 { return 1 }
	for _, env := range []string{"production", "staging"} {
		for _, code := range []string{"200", "500"} {
			add(time.Hour, 0, count, "__name__", "http_requests_total", "code", code, "env", env, "job", "shop")
		}
		add(time.Hour, 0, count, "__name__", "http_limits", "env", env, "job", "shop")
	}
	for _, le := range []string{"0.1", "1", "+Inf"} {
		add(time.Hour, 0, count, "__name__", "http_request_duration_seconds_bucket", "env", "production", "job", "shop", "le", le)
	}
	add(time.Hour, 0, one, "__name__", "up", "instance", "a:9100", "job", "node")
	add(time.Hour, 0, one, "__name__", "up", "instance", "a:8080", "job", "shop")
	add(time.Hour, 0, one, "__name__", "node_os_info", "node", "a", "job", "node")
	add(241*time.Hour, 240*time.Hour, one, "__name__", "old_jobs", "job", "shop")
	add(241*time.Hour, 240*time.Hour, one, "__name__", "up", "instance", "b:8080", "job", "shop")
}

// TestEmpty asks why expressions have an empty result, and then runs the suggested expressions.
func TestEmpty(t *testing.T) {
	now := time.Now().Truncate(time.Minute)
	ended := now.Add(-240 * time.Hour).UTC().Format("2006-01-02 15:04:05 UTC")
	mems := []*queriertest.Mem{{}, {}, {}}
	cluster := queriertest.NewCluster(t, []leaf.Store{mems[0], mems[1], mems[2]}, 2, querier.Options{})
	shop(t, now, mems, cluster.Holds)
	alone := []*queriertest.Mem{{}}
	shop(t, now, alone, func(int, series.Labels) bool { return true })
	e, err := querier.New(alone[0], querier.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	one, node := handler(t, e), handler(t, cluster.Engines[1])

	for _, c := range []struct {
		expr  string
		cause empty.Cause
		text  string
		fixed string // the expression after the first suggested change; its result is not empty
	}{
		{`sum(rate(http_request_total{env="production"}[5m]))`, empty.NoMetric, "There is no metric named http_request_total.", `sum(rate(http_requests_total{env="production"}[5m]))`},
		{`http_requests`, empty.NoMetric, "", `http_requests_total`},
		{`{__name__="http_requests", job="shop"}`, empty.NoMetric, "", `{__name__="http_requests_total", job="shop"}`},
		{`{"http_requests", job="shop"}`, empty.NoMetric, "", `{"http_requests_total", job="shop"}`},
		{`histogram_quantile(0.9, sum by (le) (rate(http_request_duration_seconds[5m])))`, empty.NoMetric, "", `histogram_quantile(0.9, sum by (le) (rate(http_request_duration_seconds_bucket[5m])))`},
		{`nothing_like_it_anywhere`, empty.NoMetric, "There is no metric named nothing_like_it_anywhere.", ""},
		{`http_requests_total{env="prod"}`, empty.NoValue, `No series of http_requests_total has env="prod".`, `http_requests_total{env="production"}`},
		{`http_requests_total{env=~"prod|test"}`, empty.NoValue, `No series of http_requests_total has env=~"prod|test".`, `http_requests_total{env="production"}`},
		{`http_requests_total{job!="shop"}`, empty.NoValue, `All series of http_requests_total have a value of job that job!="shop" excludes: "shop".`, `http_requests_total{}`},
		{`{env="prod"}`, empty.NoValue, `No series has env="prod".`, `{env="production"}`},
		{`http_requests_total{cod="200", env="staging"}`, empty.NoLabel, "No series of http_requests_total has the label cod.", `http_requests_total{code="200", env="staging"}`},
		{`http_requests_total{env="staging", zone="a"}`, empty.NoLabel, "No series of http_requests_total has the label zone.", `http_requests_total{env="staging"}`},
		{`up{instance="a:9100", job="shop"}`, empty.Together, `No series of up matches all of these labels. Some match without instance="a:9100", or without job="shop".`, `up{job="shop"}`},
		{`old_jobs > 0`, empty.OtherTime, "old_jobs has no values in this time range. Its last sample came at " + ended + ".", ""},
		{`up{instance="b:8080"}`, empty.OtherTime, `up{instance="b:8080"} has no values in this time range. Its last sample came at ` + ended + ".", ""},
		{`up offset 3h`, empty.OtherTime, "up has no values in this time range. Its last sample came at " + ended + ".", ""},
		{`up == 0`, empty.Filtered, "No value of up meets the comparison in this time range: all are 1.", `up`},
		{`sum by (env) (http_limits) > 1000`, empty.Filtered, "No value of sum by (env) (http_limits) meets the comparison in this time range: the highest is 60.", `sum by (env) (http_limits)`},
		{`http_requests_total / http_limits`, empty.Matching, "No series on the left has the same labels as a series on the right: only the left has code.", `http_requests_total / ignoring (code) group_left http_limits`},
		{`http_requests_total/on(code,env)http_limits`, empty.Matching, "", `http_requests_total/on (env) group_left http_limits`},
		{`up * on (job, instance) node_os_info`, empty.Matching, "", `up * on (job) node_os_info`},
		{`up{job="shop"} and up{job="node"}`, empty.Matching, `No series on the left has the same labels as a series on the right: instance is "a:8080" on the left and "a:9100" on the right; job is "shop" on the left and "node" on the right.`, `up{job="shop"} and ignoring (instance, job) up{job="node"}`},
		{`http_limits > http_limits`, empty.Filtered, "http_limits > http_limits is false for all values in this time range.", `http_limits`},
		{`up unless up`, empty.Filtered, "unless removes all series: each series on the left is also on the right.", `up`},
		{`absent(up)`, empty.Filtered, "absent returns a value only if its argument has no series, but it has some.", ""},
		{`sum(rate(http_requests_total[30s]))`, empty.ShortSpan, "rate needs two samples within 30s, but samples are about 1m apart.", `sum(rate(http_requests_total[5m]))`},
		{`histogram_quantile(0.9, sum(rate(http_request_duration_seconds_bucket[5m])))`, empty.NoLabel, "histogram_quantile needs the label le, but the series of its argument do not have it.", `histogram_quantile(0.9, sum by (le) (rate(http_request_duration_seconds_bucket[5m])))`},
		{`max_over_time(sum(upp)[10m:1m])`, empty.NoMetric, "There is no metric named upp.", `max_over_time(sum(up)[10m:1m])`},
	} {
		t.Run(c.expr, func(t *testing.T) {
			form := url.Values{"query": {c.expr}, "start": {fmt.Sprint(now.Add(-30 * time.Minute).Unix())}, "end": {fmt.Sprint(now.Unix())}, "step": {"60"}}
			text := get(t, one, "/api/v1/status/empty?"+form.Encode())
			require.Equal(t, text, get(t, node, "/api/v1/status/empty?"+form.Encode()), "a cluster and a single node must return the same answer")
			r := reasons(t, text)
			require.Len(t, r, 1)
			require.Equal(t, c.cause, r[0].Cause, r[0].Text)
			if c.text != "" {
				require.Equal(t, c.text, r[0].Text)
			}
			if c.fixed == "" {
				require.Empty(t, r[0].Changes)
				return
			}
			require.NotEmpty(t, r[0].Changes, r[0].Text)
			require.Equal(t, c.fixed, changed(c.expr, r[0].Changes[0]))
			for _, change := range r[0].Changes {
				form.Set("query", changed(c.expr, change))
				answer := get(t, one, "/api/v1/query_range?"+form.Encode())
				if change.Text == r[0].Changes[0].Text {
					require.NotContains(t, answer, `"result":[]`, form.Get("query"))
				}
			}
		})
	}
	several := reasons(t, get(t, node, "/api/v1/status/empty?query="+url.QueryEscape(`upp or sum(http_limit) / sum(http_limits)`)))
	require.Len(t, several, 2)
	require.Equal(t, []int{0, 3, 11, 21}, []int{several[0].Begin, several[0].End, several[1].Begin, several[1].End})
	require.Empty(t, reasons(t, get(t, one, "/api/v1/status/empty?query=up")), "the result is not empty, so there must be no reason")
	require.Empty(t, reasons(t, get(t, one, "/api/v1/status/empty?query=1")))
}

func reasons(t *testing.T, answer string) []empty.Reason {
	var a struct {
		Data struct{ Selectors []empty.Reason }
	}
	require.NoError(t, json.Unmarshal([]byte(answer), &a))
	return a.Data.Selectors
}

func changed(expr string, c empty.Change) string { return expr[:c.Begin] + c.Text + expr[c.End:] }

// The node has no samples. Invalid parameters are errors.
func TestEmptyRefused(t *testing.T) {
	s := serve(t, &memory{}, nil)
	resp, err := s.Client().Get(s.URL + "/api/v1/status/empty?query=up")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
	for form, text := range map[string]string{
		"": "no expression found", "query=up(": "parse error", "query=up&start=2&end=1": "end timestamp must not be before start time",
		"query=up&step=x": "invalid parameter", "query=up&start=x": "invalid parameter", "query=" + strings.Repeat("(", 10_000): "",
	} {
		resp, err := s.Client().Get(s.URL + "/api/v1/status/empty?" + form)
		require.NoError(t, err)
		var a struct{ Error string }
		require.NoError(t, json.NewDecoder(resp.Body).Decode(&a))
		resp.Body.Close()
		require.Equal(t, http.StatusBadRequest, resp.StatusCode)
		require.Contains(t, a.Error, text)
	}
}

// If samples of a much earlier time were lost, the answer still has the reason, and a warning about the loss.
func TestEmptyBesideLoss(t *testing.T) {
	now := time.Now().Truncate(time.Minute)
	mems := []*queriertest.Mem{{}, {}}
	c := queriertest.NewCluster(t, []leaf.Store{mems[0], mems[1]}, 1, querier.Options{})
	shop(t, now, mems, c.Holds)
	c.AddLoss(1, now.Add(-400*time.Hour).UnixMilli(), now.Add(-300*time.Hour).UnixMilli())
	text := get(t, handler(t, c.Engines[0]), "/api/v1/status/empty?query=http_request_total")
	require.Equal(t, "There is no metric named http_request_total.", reasons(t, text)[0].Text)
	require.Contains(t, text, `"warnings":["`)
}

// With start equal to end, the request needs no more memory than an instant query. promql allocates points for all
// steps within the lookback.
func TestEmptyAtOneTime(t *testing.T) {
	now := time.Now().Truncate(time.Minute)
	mem := &queriertest.Mem{}
	for i := range 100 {
		ls := series.FromStrings("__name__", "load", "instance", fmt.Sprint(i))
		require.NoError(t, mem.Write(t.Context(), []queriertest.Sample{{Labels: ls, T: now.UnixMilli(), V: 1}}))
	}
	e, err := querier.New(mem, querier.Options{MaxQueryBytes: 1 << 20, Plain: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	at := fmt.Sprint(now.Unix())
	form := url.Values{"query": {"sort(clamp_max(load, 5)) < 0"}, "start": {at}, "end": {at}}
	require.Len(t, reasons(t, get(t, handler(t, e), "/api/v1/status/empty?"+form.Encode())), 1)
}

// withDeleted is a store whose index still has the labels of a deleted series, orders{env="test"}.
type withDeleted struct{ *queriertest.Mem }

func (s withDeleted) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	values, err := s.Mem.LabelValues(ctx, name, sel)
	if v, ok := map[string]string{"__name__": "orders", "env": "test"}[name]; ok {
		values = append(values, v)
		slices.Sort(values)
	}
	return values, err
}

// After a deletion, the name or value that was asked for is not suggested as a similar one.
func TestEmptyAfterDeletion(t *testing.T) {
	mem := &queriertest.Mem{}
	shop(t, time.Now().Truncate(time.Minute), []*queriertest.Mem{mem}, func(int, series.Labels) bool { return true })
	e, err := querier.New(withDeleted{mem}, querier.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	why := func(expr string) empty.Reason {
		return reasons(t, get(t, handler(t, e), "/api/v1/status/empty?query="+url.QueryEscape(expr)))[0]
	}
	r := why("orders")
	require.Equal(t, "orders has no samples. They may have been deleted.", r.Text)
	require.Empty(t, r.Nearest)
	require.ElementsMatch(t, []string{"production", "staging"}, why(`http_limits{env="test"}`).Values)
}

// A function can also return nothing because it cannot use the samples of its range.
func TestEmptyDespiteALongRange(t *testing.T) {
	mem, ls := &queriertest.Mem{}, series.FromStrings("__name__", "latency")
	for minute := range int64(20) {
		sample := series.Sample{T: minute * time.Minute.Milliseconds(), H: &histogram.Histogram{}}
		require.NoError(t, mem.Write(t.Context(), []queriertest.Sample{{Labels: ls, Sample: sample}}))
	}
	e, err := querier.New(mem, querier.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })

	form := url.Values{"query": {"deriv(latency[10m])"}, "start": {"600"}, "end": {"900"}, "step": {"60"}}
	r := reasons(t, get(t, handler(t, e), "/api/v1/status/empty?"+form.Encode()))
	require.Len(t, r, 1)
	require.Equal(t, "deriv returns nothing for these samples.", r[0].Text)
	require.Empty(t, r[0].Changes)
}
