package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// deltasEvery returns three hours of deltas of one event a second.
func deltasEvery(interval time.Duration) []series.Sample {
	var samples []series.Sample
	const phase = 7000
	for st := int64(phase); st < (3 * time.Hour).Milliseconds(); st += interval.Milliseconds() {
		samples = append(samples, series.Sample{ST: st, T: st + interval.Milliseconds(), V: interval.Seconds()})
	}
	return samples
}

func deltaLabels(name string, more ...string) series.Labels {
	return series.FromStrings(append([]string{"__name__", name, series.TemporalityLabel, series.Delta}, more...)...)
}

func engineOver(t *testing.T, store leaf.Store, opts querier.Options) *querier.Engine {
	e, err := querier.New(store, opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	return e
}

func TestShortRangeOfDeltasGetsOneInfo(t *testing.T) {
	const nodes, replicas = 4, 2
	single := openMemoryDB(t)
	dbs, stores := make([]*storage.DB, nodes), make([]leaf.Store, nodes)
	for i := range dbs {
		dbs[i] = openMemoryDB(t)
		stores[i] = dbs[i]
	}
	cluster := queriertest.NewCluster(t, stores, replicas, querier.Options{})
	write := func(ls series.Labels, samples []series.Sample) {
		appendSamples(t, single, ls, samples)
		for i, db := range dbs {
			if cluster.Holds(i, ls) {
				appendSamples(t, db, ls, samples)
			}
		}
	}

	for i := range 20 {
		write(deltaLabels("minute_total", "pod", fmt.Sprint(i)), deltasEvery(time.Minute))
	}
	write(deltaLabels("five_total"), deltasEvery(5*time.Minute))
	write(series.FromStrings("__name__", "cumulative_total"), deltasEvery(time.Minute))
	histograms := deltasEvery(time.Minute)
	for i := range histograms {
		histograms[i].V, histograms[i].FH = 0, nativeOf(60, true)
	}
	write(deltaLabels("latency"), histograms)

	const minuteInfo = "PromQL info: the range 1m15s is not a multiple of the deltas' interval of 1m, so rate and increase are too high or too low. " +
		"Use a multiple such as 2m, or a range of at least 10m. In a dashboard, set the minimum step to 1m"
	const fiveInfo = "PromQL info: the range 1m15s is not a multiple of the deltas' interval of 5m, so rate and increase are too high or too low. " +
		"Use a multiple such as 5m, or a range of at least 50m. In a dashboard, set the minimum step to 5m"
	for name, e := range map[string]*querier.Engine{
		"columns":            engineOver(t, single, querier.Options{}),
		"Prometheus' engine": engineOver(t, single, querier.Options{Plain: true}),
		"result cache":       engineOver(t, single, querier.Options{CacheBytes: 16 << 20}),
		"cluster":            cluster.Engines[0],
	} {
		for expr, want := range map[string][]string{
			"rate(minute_total[75s])":                               {minuteInfo},
			"sum(increase(minute_total[75s]))":                      {minuteInfo},
			"sum(rate(latency[75s]))":                               {minuteInfo},
			"max_over_time(rate(minute_total[75s])[10m:1m])":        {minuteInfo},
			"rate(minute_total[135s]) / rate(minute_total[75s])":    {minuteInfo},
			`sum(rate({__name__=~"minute_total|five_total"}[75s]))`: {fiveInfo},
			"rate(minute_total[2m])":                                nil,
			"rate(minute_total[615s])":                              nil,
			"irate(minute_total[75s])":                              nil,
			"rate(cumulative_total[75s])":                           nil,
		} {
			// The second query repeats the first, and the third overlaps it.
			at := time.UnixMilli(0).Add(time.Hour + 30*time.Second)
			for _, start := range []time.Time{at, at, at.Add(10 * time.Minute)} {
				r, err := e.Range(t.Context(), expr, querier.Window{Start: start, End: start.Add(time.Hour), Step: time.Minute}, querier.QueryOptions{})
				require.NoError(t, err)
				require.Equal(t, want, notes(r, expr), "%s: %s", name, expr)
				r.Close()
			}

			r, err := e.Instant(t.Context(), expr, at, querier.QueryOptions{})
			require.NoError(t, err)
			require.Equal(t, want, notes(r, expr), "%s: instant %s", name, expr)
			r.Close()
		}
	}
}

// A sender has changed its interval from a minute to 15 seconds. The info must not outlast the old one in the cache.
func TestCacheKeepsNoInfoAboutAnEarlierInterval(t *testing.T) {
	change := time.UnixMilli(0).Add(time.Hour)
	before := slices.DeleteFunc(deltasEvery(time.Minute), func(s series.Sample) bool { return s.T > change.UnixMilli() })
	after := slices.DeleteFunc(deltasEvery(15*time.Second), func(s series.Sample) bool { return s.ST < change.UnixMilli() })
	db := openMemoryDB(t)
	appendSamples(t, db, deltaLabels("events_total"), slices.Concat(before, after))
	e := engineOver(t, db, querier.Options{CacheBytes: 16 << 20})

	const expr = "rate(events_total[75s])"
	notesFrom := func(start time.Time) []string {
		r, err := e.Range(t.Context(), expr, querier.Window{Start: start, End: change.Add(time.Hour), Step: time.Minute}, querier.QueryOptions{})
		require.NoError(t, err)
		defer r.Close()
		return notes(r, expr)
	}
	require.Len(t, notesFrom(change.Add(-30*time.Minute)), 1)
	require.Empty(t, notesFrom(change.Add(30*time.Minute)))
}

// The distance of windows is not the interval of their sender.
func TestDownsampledDeltasGetNoInfoAboutTheirInterval(t *testing.T) {
	ls := deltaLabels("events_total")
	samples := deltasEvery(time.Minute)
	for i := range samples {
		samples[i].ST = 0 // Open chunks with start timestamps would stay raw.
	}
	_, chunks := chunksOf(t, samples, (2 * time.Hour).Milliseconds())
	store := &fixedStore{series: []chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks}}}
	all := querier.Window{Start: time.UnixMilli(0), End: time.UnixMilli(0).Add(3 * time.Hour), Step: time.Minute}

	const expr = "rate(events_total[7m])"
	for _, plain := range []bool{false, true} {
		r, err := engineOver(t, store, querier.Options{Plain: plain}).Range(t.Context(), expr, all, querier.QueryOptions{})
		require.NoError(t, err)
		got := notes(r, expr)
		require.Len(t, got, 1)
		require.Contains(t, got[0], "old samples are downsampled")
		r.Close()
	}
}

// Prometheus' engine carries the mark of deltas inside __unit__, which no result or error may show.
func TestHiddenMarkOfDeltasDoesNotLeak(t *testing.T) {
	db := openMemoryDB(t)
	appendSamples(t, db, deltaLabels("sent_total", "__unit__", "bytes"), deltasEvery(time.Minute))
	appendSamples(t, db, deltaLabels("calls_total"), deltasEvery(time.Minute))
	at := time.UnixMilli(0).Add(time.Hour)

	for _, features := range [][]string{nil, {"promql-delayed-name-removal"}} {
		for _, plain := range []bool{false, true} {
			e := engineOver(t, db, querier.Options{Plain: plain, Features: features})
			for expr, want := range map[string]string{
				`label_replace(sent_total, "u", "$1", "__unit__", "(.*)")`:             `{__name__="sent_total", __temporality__="delta", __unit__="bytes", u="bytes"}`,
				`label_replace(calls_total, "u", "$1", "__unit__", "(.*)")`:            `{__name__="calls_total", __temporality__="delta"}`,
				`label_replace(sent_total, "__unit__", "bits", "", "")`:                `{__name__="sent_total", __temporality__="delta", __unit__="bits"}`,
				`label_replace(calls_total, "__temporality__", "", "", "")`:            `{__name__="calls_total"}`,
				`label_replace(vector(1), "__temporality__", "delta", "", "")`:         `{__temporality__="delta"}`,
				`-label_join(sent_total, "u", "/", "__unit__", "__temporality__")`:     `{u="bytes/delta"}`,
				`label_replace(rate(calls_total[5m]), "__name__", "renamed", "", "")`:  `{__name__="renamed"}`,
				`label_replace(calls_total, "__name__", "renamed", "", "")`:            `{__name__="renamed", __temporality__="delta"}`,
				`absent(missing{__temporality__="delta", job="a"})`:                    `{job="a"}`,
				`absent_over_time(missing{__temporality__="delta", job="a"}[5m] @ 60)`: `{job="a"}`,
			} {
				r, err := e.Instant(t.Context(), expr, at, querier.QueryOptions{})
				require.NoError(t, err, expr)
				require.Len(t, r.Value, 1, expr)
				require.Equal(t, want, r.Value.(promql.Vector)[0].Metric.String(), "%s with %v", expr, features)
				r.Close()

				r, err = e.Range(t.Context(), expr, querier.Window{Start: at, End: at.Add(2 * time.Minute), Step: time.Minute}, querier.QueryOptions{})
				require.NoError(t, err, expr)
				require.Len(t, r.Value, 1, expr)
				require.Len(t, r.Value.(promql.Matrix)[0].Floats, 3, expr)
				require.Equal(t, want, r.Value.(promql.Matrix)[0].Metric.String(), "%s with %v", expr, features)
				r.Close()
			}

			_, err := e.Instant(t.Context(), `calls_total + on () {__temporality__="delta"}`, at, querier.QueryOptions{})
			require.ErrorContains(t, err, `[{__name__="calls_total", __temporality__="delta"}, {__name__="sent_total", __temporality__="delta", __unit__="bytes"}]`)
		}
	}
}

// BenchmarkRateOfDeltas queries an hour of 2,000 series with a point a minute. Idle senders leave out half of their points, so
// their interval has to be measured, unless the range is so long that it does not matter.
func BenchmarkRateOfDeltas(b *testing.B) {
	for _, senders := range []string{"steady", "idle"} {
		random := rand.New(rand.NewPCG(1, 2))
		store := &fixedStore{}
		for i := range 2000 {
			var builder chunk.Builder
			for _, s := range deltasEvery(time.Minute)[:65] {
				if senders == "steady" || random.IntN(2) == 0 {
					require.NoError(b, builder.Append(s))
				}
			}
			chunks, err := chunk.Compact(nil, builder.Close(nil))
			require.NoError(b, err)
			ls := deltaLabels("events_total", "pod", fmt.Sprint(i))
			store.series = append(store.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
		}
		sortSeries(store.series)

		for _, length := range []string{"5m", "30m"} {
			benchmarkBoth(b, senders+"/"+length, store, func(e *querier.Engine) (*querier.Result, error) {
				w := querier.Window{Start: time.UnixMilli(300_000), End: time.UnixMilli(3_900_000), Step: time.Minute}
				return e.Range(b.Context(), "sum(rate(events_total["+length+"]))", w, querier.QueryOptions{})
			})
		}
	}
}

func TestErrorAfterASwitchOfTemporalityNamesTheMatcher(t *testing.T) {
	db := openMemoryDB(t)
	appendSamples(t, db, deltaLabels("calls_total"), deltasEvery(time.Minute))
	for _, name := range []string{"calls_total", "sent_total"} {
		appendSamples(t, db, series.FromLabels(nil, labels.FromStrings("__name__", name)), deltasEvery(time.Minute))
	}

	for _, features := range [][]string{nil, {"promql-delayed-name-removal"}} {
		e := engineOver(t, db, querier.Options{Plain: true, Features: features})
		query := func(expr string) error {
			r, err := e.Instant(t.Context(), expr, time.UnixMilli(0).Add(time.Hour), querier.QueryOptions{})
			if err == nil {
				require.Len(t, r.Value, 1, expr)
				r.Close()
			}
			return err
		}

		for _, function := range []string{"rate", "increase", "irate"} {
			for _, matcher := range []string{`__temporality__="delta"`, `__temporality__!="delta"`} {
				require.ErrorContains(t, query(function+"(calls_total[5m])"), matcher)
				require.NoError(t, query(function+"(calls_total{"+matcher+"}[5m])"))
			}
		}

		withoutDeltas := query(`rate({__name__=~".+_total", __temporality__=""}[5m])`)
		require.EqualError(t, withoutDeltas, "vector cannot contain metrics with the same labelset")
	}
}
