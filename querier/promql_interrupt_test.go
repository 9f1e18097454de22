package querier_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Each query is cancelled when Prometheus' engine begins its only series. The statistics tell whether it has evaluated any steps.
func TestPrometheusEngineStopsWithinASeries(t *testing.T) {
	exprs := []string{"predict_linear(up[1h] @ 100, 60)"} // Its window is read only once.
	for name, f := range parser.Functions {
		if !slices.Contains(f.ArgTypes, parser.ValueTypeMatrix) {
			continue
		}
		var args []string
		for _, kind := range f.ArgTypes {
			args = append(args, map[parser.ValueType]string{parser.ValueTypeMatrix: "up[1h]", parser.ValueTypeScalar: "0.5"}[kind])
		}
		exprs = append(exprs, fmt.Sprintf("%s(%s)", name, strings.Join(args, ", ")))
	}

	e := openChurnEngine(t, &fixedStore{}, querier.Options{Features: []string{"promql-experimental-functions"}})
	for _, expr := range exprs {
		ctx, cancel := context.WithCancel(t.Context())
		source := oneSeries(func() chunkenc.Iterator {
			cancel()
			return promql.NewStorageSeries(promql.Series{Floats: []promql.FPoint{{T: 0, F: 1}, {T: 1000, F: 2}}}).Iterator(nil)
		})
		q, err := e.NewRangeQuery(ctx, source, nil, expr, time.Unix(100, 0), time.Unix(200, 0), time.Second)
		require.NoError(t, err, expr)

		require.Equal(t, querier.Canceled, querier.KindOf(q.Exec(ctx).Err), expr)
		require.Zero(t, q.Stats().Samples.TotalSamples, expr)
		q.Close()
	}
}

// This query needs no data, and would take minutes.
func TestSubqueryOfPrometheusEngineEndsAtItsTimeout(t *testing.T) {
	testenv.Slow(t)
	e := openChurnEngine(t, &fixedStore{}, querier.Options{Plain: true, Features: []string{"promql-experimental-functions"}})
	const expr = "max_over_time(mad_over_time(sin(vector(time()))[1d:1s])[3h:1s])"

	began := time.Now()
	_, err := e.Instant(t.Context(), expr, began, querier.QueryOptions{Timeout: time.Second})
	require.Equal(t, querier.Timeout, querier.KindOf(err))
	require.Less(t, time.Since(began), time.Minute)
}

// Whatever visits a long window at each step must check its context about as often, and stop at once.
func TestColumnsStopWithinASeries(t *testing.T) {
	const (
		interval, count = 5 * time.Minute, 4000
		steps           = 200
		stepsPerCheck   = 8 // at most
	)
	rng := rand.New(rand.NewPCG(1, 1))
	store := &fixedStore{}
	add := func(metric string, downsampledTo int64, value func(i int) series.Sample) {
		perInterval := 1
		if downsampledTo > 0 {
			perInterval = 20 // Downsampling keeps sparse series as they are.
		}
		samples := make([]series.Sample, count*perInterval)
		for i := range samples {
			samples[i] = value(i)
			samples[i].T = int64(i+1) * interval.Milliseconds() / int64(perInterval)
		}
		ls := series.FromStrings("__name__", metric)
		_, chunks := chunksOf(t, samples, downsampledTo)
		store.series = append(store.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
	}
	random := func(int) series.Sample { return series.Sample{V: rng.Float64()} }
	add("gauge", math.MinInt64, random)
	add("old", math.MaxInt64, random)
	add("infinite", math.MinInt64, func(int) series.Sample { return series.Sample{V: math.Inf(1)} })
	add("native", math.MinInt64, func(i int) series.Sample { return series.Sample{FH: nativeOf(float64(100*(i%10)), false)} })
	add("wide", math.MinInt64, func(int) series.Sample {
		const buckets = 256
		return series.Sample{FH: &histogram.FloatHistogram{
			Count: buckets, PositiveSpans: []histogram.Span{{Length: buckets}}, PositiveBuckets: slices.Repeat([]float64{1}, buckets),
		}}
	})
	sortSeries(store.series)

	e := openChurnEngine(t, store, querier.Options{Features: []string{"promql-experimental-functions"}})
	end := time.UnixMilli(0).Add(count * interval)
	window := querier.Window{Start: end.Add(-steps * interval), End: end, Step: interval}
	for _, expr := range []string{
		"stddev_over_time(gauge[10d])",
		"stdvar_over_time(gauge[10d:5m])",
		"quantile_over_time(0.5, gauge[10d])",
		"mad_over_time(gauge[10d])",
		"double_exponential_smoothing(gauge[10d], 0.5, 0.5)",
		"deriv(gauge[10d])",
		"predict_linear(gauge[10d], 60)",
		"rate(gauge[10d])", // Half of its samples are resets.
		"rate(gauge[10d] anchored)",
		"sum_over_time(infinite[10d])",
		"avg_over_time(infinite[10d])",
		"changes(old[10d])",
		"rate(native[10d])",
		"resets(native[10d])",
		"quantile(0.5, gauge)",
		"histogram_stddev(wide)",
		"sum(wide)",
	} {
		t.Run(expr, func(t *testing.T) {
			// run cancels the query at one of its checks, and returns how many it has made.
			run := func(cancelAt int) (checks int, err error) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				e.BeforeCheck(func() {
					if checks++; checks == cancelAt {
						cancel()
					}
				})
				res, err := e.Range(ctx, expr, window, querier.QueryOptions{})
				if err == nil {
					res.Close()
				}
				return checks, err
			}

			const never = 0
			all, err := run(never)
			require.NoError(t, err)
			require.GreaterOrEqual(t, all, steps/stepsPerCheck)

			checks, err := run(all / 2)
			require.Equal(t, querier.Canceled, querier.KindOf(err))
			require.LessOrEqual(t, checks, all/2+1)
		})
	}
}

// carelessStore has selections that end with their context, and report no error.
type carelessStore struct{ leaf.Store }

func (carelessStore) Select(ctx context.Context, _ series.Selector) (chunk.SeriesSet, error) {
	return carelessSet{SeriesSet: chunk.SetOf(nil), ended: ctx.Done()}, nil
}

type carelessSet struct {
	chunk.SeriesSet
	ended <-chan struct{}
}

func (s carelessSet) Next() bool {
	<-s.ended
	return false
}

func TestQueryFailsEvenIfNothingReportsItsInterruption(t *testing.T) {
	for name, expr := range map[string]string{"over columns": "sum(m)", "by Prometheus' engine": "m[5m]"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				e := openChurnEngine(t, carelessStore{}, querier.Options{})
				_, err := e.Instant(t.Context(), expr, time.Now(), querier.QueryOptions{})
				require.Error(t, err)
				require.Equal(t, querier.Timeout, querier.KindOf(err), err)
			})
		})
	}
}

// carelessNode computes until its context ends, and reports no error.
type carelessNode struct{ leaf.Node }

func (n carelessNode) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (*leaf.Partial, error) {
	<-ctx.Done()
	return n.Node.Partial(context.WithoutCancel(ctx), sel, req)
}

func TestPeerFailsEvenIfNothingReportsItsTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		peer := openChurnEngine(t, &fixedStore{}, querier.Options{})
		network := &queriertest.Network{Handlers: peer.Serve(carelessNode{peer.Whole()}).Handlers()}
		defer network.Wait()

		expr, err := peer.ParseExpr(t.Context(), "sum(m)")
		require.NoError(t, err)
		req := leaf.Request{Params: eval.Params{Grid: eval.Grid{Step: 1, Steps: 1}, Lookback: time.Minute.Milliseconds()}}
		require.NoError(t, eval.Rewrite(&expr, eval.Mode{}, func(x *eval.Expr, at parser.Expr, _ eval.Nesting) (parser.Expr, error) {
			req.Expr = x
			req.Encoded, _ = x.Request(req.Params)
			return at, nil
		}))

		_, err = wire.NewRemote(network.Open).Partial(t.Context(), series.Selector{Matchers: req.Expr.Matchers()}, req)
		require.Error(t, err)
		require.Equal(t, querier.Timeout, querier.KindOf(err), err)
	})
}
