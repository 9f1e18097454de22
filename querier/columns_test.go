package querier

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/stats"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestPartsOverColumns(t *testing.T) {
	store := &fakeStore{series: 3, samples: 200}
	e := newTestEngine(t, store, Options{})
	w := Window{unix(300), unix(600), time.Minute}
	for expr, parts := range map[string]float64{
		"sum(rate(up[1m]))":                             1,
		"sum(rate(up[1m])) / count(up)":                 1,
		"rate(up[1m]) * 2":                              1,
		"topk(1, rate(up[1m]))":                         1,
		"sum(rate(up[1m] @ 400))":                       1,
		"max_over_time(sum(up)[2m:1m])":                 1,
		"absent_over_time(sum(up)[2m:1m])":              1,
		"up":                                            1,
		"absent(up)":                                    0, // Columns would gain nothing.
		"sum(deriv(up[1m]))":                            1,
		"rate(up[1m] smoothed)":                         1,
		"resets(up[1m] anchored)":                       0,
		"absent_over_time(up[1m])":                      1,
		"histogram_quantile(.9, sum(rate(up[1m])))":     1,
		"info(rate(up[1m]))":                            0,
		"sum(rate(up[1m])) > scalar(sum(up offset 1h))": 1,
		"sort(sum(up)) > sort(sum(up offset 1h))":       2,
	} {
		before := testutil.ToFloat64(e.metrics.columnar.WithLabelValues("computed"))
		r, err := e.Range(context.Background(), expr, w, QueryOptions{})
		if err != nil { // The function info is experimental.
			require.ErrorContains(t, err, "not enabled", expr)
			continue
		}
		r.Close()
		require.Equal(t, parts, testutil.ToFloat64(e.metrics.columnar.WithLabelValues("computed"))-before, expr)
	}
	plain := newTestEngine(t, store, Options{Plain: true})
	r, err := plain.Range(context.Background(), "sum(rate(up[1m]))", w, QueryOptions{})
	require.NoError(t, err)
	r.Close()
	require.Zero(t, testutil.ToFloat64(plain.metrics.columnar.WithLabelValues("computed")))
}

// There is a value at exactly the steps that have one, although promql looks back over the gaps.
func TestGapsStayGaps(t *testing.T) {
	e := newTestEngine(t, &fakeStore{series: 1, samples: 3}, Options{})
	r, err := e.Range(context.Background(), "1 + sum(count_over_time(up[10s]))", Window{unix(0), unix(60), 5 * time.Second}, QueryOptions{})
	require.NoError(t, err)
	defer r.Close()
	var times []int64
	for _, p := range r.Value.(promql.Matrix)[0].Floats {
		require.Equal(t, 2.0, p.F)
		times = append(times, p.T)
	}
	require.Equal(t, []int64{0, 5_000, 15_000, 20_000, 30_000, 35_000}, times)
}

func TestLimitsOverColumns(t *testing.T) {
	const expr = "sum(rate(up[1m]))"
	w := Window{unix(300), unix(600), time.Second}
	for name, opts := range map[limitName]Options{
		limitSamples:    {MaxSamples: 20_000},
		limitSeries:     {MaxSeries: 99},
		limitQueryBytes: {MaxQueryBytes: 25_000},
	} {
		e := newTestEngine(t, &fakeStore{series: 100, samples: 50}, opts)
		_, err := e.Range(context.Background(), expr, w, QueryOptions{})
		requireLimit(t, err, Execution, name)
	}
	e := newTestEngine(t, &fakeStore{series: 100, samples: 50}, Options{MaxBytes: 25_000})
	_, err := e.Range(context.Background(), expr, w, QueryOptions{})
	requireLimit(t, err, TooMany, limitBytes)

	ctx, cancel := context.WithCancel(context.Background())
	store := &fakeStore{series: 100, samples: 50, onSelect: func(context.Context, series.Selector) error {
		cancel()
		return nil
	}}
	_, err = newTestEngine(t, store, Options{}).Range(ctx, expr, w, QueryOptions{})
	require.Equal(t, Canceled, KindOf(err))
}

// Rules evaluate queries over the engine's queryable and don't close them.
func TestNothingHeldAfterExec(t *testing.T) {
	e := newTestEngine(t, &fakeStore{series: 10, samples: 50}, Options{})
	q, err := e.NewInstantQuery(context.Background(), e.Queryable(), nil, "sum(rate(up[1m])) + count(up)", unix(300))
	require.NoError(t, err)
	res := q.Exec(context.Background())
	require.NoError(t, res.Err)
	require.Len(t, res.Value, 1)
	require.Zero(t, e.memory.Used())
	require.EqualValues(t, 1, testutil.ToFloat64(e.metrics.columnar.WithLabelValues("computed")))
}

// Answers computed over columns equal those of promql: order, timestamps and statistics.
func TestAnswersAreThoseOfPromql(t *testing.T) {
	store := &fakeStore{series: 50, samples: 200}
	columns, plain := newTestEngine(t, store, Options{}), newTestEngine(t, store, Options{Plain: true})
	for _, expr := range []string{"up", "up > 100", "rate(up[1m])", "sum(up)", "-up", "up / up", "nothing", "max_over_time(up[2m:30s])"} {
		for _, ask := range []func(*Engine) (*Result, error){
			func(e *Engine) (*Result, error) {
				return e.Instant(context.Background(), expr, unix(300), QueryOptions{})
			},
			func(e *Engine) (*Result, error) {
				return e.Range(context.Background(), expr, Window{unix(300), unix(600), time.Minute}, QueryOptions{})
			},
		} {
			want, err := ask(plain)
			require.NoError(t, err)
			got, err := ask(columns)
			require.NoError(t, err)
			require.Equal(t, want.Value.String(), got.Value.String(), expr)
			require.Equal(t, want.Value.Type(), got.Value.Type(), expr)
			require.Equal(t, want.Stats.Samples.TotalSamples, got.Stats.Samples.TotalSamples, expr)
			require.Positive(t, got.Stats.Timers.GetTimer(stats.EvalTotalTime).Duration())
			got.Close()
			want.Close()
		}
	}
	require.Zero(t, columns.memory.Used())
	require.Zero(t, testutil.ToFloat64(columns.metrics.columnar.WithLabelValues("left")))
}

// An answer that is still in use never shares memory with a new one.
func TestAnswersKeepTheirPoints(t *testing.T) {
	e := newTestEngine(t, &fakeStore{series: 70, samples: 2_000}, Options{})
	ask := func(expr string) *Result {
		r, err := e.Range(context.Background(), expr, Window{unix(0), unix(10_000), 5 * time.Second}, QueryOptions{})
		require.NoError(t, err)
		return r
	}
	ones := ask("up * 0 + 1")
	ask("up * 0 + 2").Close()
	twos := ask("up * 0 + 2")
	defer twos.Close()
	defer ones.Close()
	for _, one := range ones.Value.(promql.Matrix) {
		require.Equal(t, 1.0, one.Floats[0].F, one.Metric)
		for _, p := range one.Floats {
			require.Equal(t, one.Floats[0].F, p.F)
		}
	}
}

// If series can't be matched, columns leave the query to promql, whose error is returned.
func TestPairsThatAreRefused(t *testing.T) {
	e := newTestEngine(t, &fakeStore{series: 3, samples: 50}, Options{})
	_, err := e.Instant(context.Background(), "up / on () up", unix(300), QueryOptions{})
	require.ErrorContains(t, err, "many-to-many matching not allowed")
	require.Equal(t, Execution, KindOf(err))
	require.Zero(t, e.memory.Used())
	r, err := e.Instant(context.Background(), "up * on () group_left () sum(up)", unix(300), QueryOptions{})
	require.NoError(t, err)
	defer r.Close()
	require.Len(t, r.Value, 3)
}
