package regions

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const nothing = "[]"

// TestHangingRegion delays one query, and no other until it is back.
func TestHangingRegion(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		v, warnings, _ := w.value("count(up)")
		require.Equal(t, 30.0, v)
		require.Equal(t, nothing, warnings)

		w.net.Cut("c", "a") // Questions arrive, answers do not.
		v, warnings, took := w.value("count(up)")
		require.Equal(t, 20.0, v)
		require.Contains(t, warnings, "region c is left out: no sign of life for 2s")
		require.LessOrEqual(t, took, 2500*time.Millisecond)

		for range 20 {
			v, warnings, took = w.value("count(up)")
			require.Equal(t, 20.0, v)
			require.Contains(t, warnings, "region c is left out")
			require.Less(t, took, 100*time.Millisecond)
			time.Sleep(300 * time.Millisecond)
		}
		_, err := w.evaluate(w.ask(All, false), "count(up)")
		require.ErrorContains(t, err, "region c: no sign of life")
		require.Equal(t, querier.Unavailable, querier.KindOf(err))
		_, err = w.evaluate(w.ask("c", true), "count(up)")
		require.ErrorContains(t, err, "region c: no sign of life", "nothing is left")

		w.net.HealAll()
		time.Sleep(5 * time.Second)
		v, warnings, _ = w.value("count(up)")
		require.Equal(t, 30.0, v)
		require.Equal(t, nothing, warnings)
	})
}

// TestOutageBeforeAQuery is known to the first query.
func TestOutageBeforeAQuery(t *testing.T) {
	testenv.Slow(t)
	inWorld(t, querier.Options{}, func(w *world) {
		time.Sleep(time.Second)
		w.net.Kill("c")
		time.Sleep(probeUp + silence)
		v, warnings, took := w.value("count(up)")
		require.Equal(t, 20.0, v)
		require.Contains(t, warnings, "region c is left out")
		require.Less(t, took, 100*time.Millisecond)
	})
}

func TestOutageHasItsNewestReason(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.net.Kill("c")
		time.Sleep(probeUp + silence)
		w.serve("c", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no token", http.StatusUnauthorized) }))
		time.Sleep(probeUp)
		_, warnings, _ := w.value("count(up)")
		require.Contains(t, warnings, "401")
	})
}

// TestDeadNode is replaced by another one of its region.
func TestDeadNode(t *testing.T) {
	for name, tc := range map[string]struct {
		fault func(*world)
		most  time.Duration
	}{
		"killed": {func(w *world) { w.net.Kill("b1") }, 200 * time.Millisecond},
		"cut":    {func(w *world) { w.net.Cut("a", "b1") }, time.Second},
		"starting": {func(w *world) {
			w.net.Kill("b1")
			w.serve("b1", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "starting", http.StatusServiceUnavailable) }))
		}, 200 * time.Millisecond},
		"in the middle of an answer": {func(w *world) {
			w.stores["b"].onSelect(func(series.Selector) {
				w.stores["b"].before.Store(nil)
				w.net.Kill("b1")
				time.Sleep(time.Second)
			})
		}, 1500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, querier.Options{}, func(w *world) {
				time.Sleep(time.Second) // The probes have ended.
				tc.fault(w)
				for _, most := range []time.Duration{tc.most, 200 * time.Millisecond} {
					v, warnings, took := w.value("count(up)")
					require.Equal(t, 30.0, v)
					require.Equal(t, nothing, warnings)
					require.LessOrEqual(t, took, most)
				}
			})
		})
	}
}

// TestRegionAtWork is waited for until its deadline.
func TestRegionAtWork(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.stores["c"].onSelect(func(series.Selector) { time.Sleep(30 * time.Second) })
		v, warnings, took := w.value("count(up)")
		require.Equal(t, 30.0, v)
		require.Equal(t, nothing, warnings)
		require.Greater(t, took, 30*time.Second)
	})
}

// TestRegionInHalfOfAQuery is taken out of the other half.
func TestRegionInHalfOfAQuery(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		time.Sleep(time.Second)
		w.stores["c"].onSelect(func(sel series.Selector) {
			if len(sel.Matchers) > 0 && sel.Matchers[0].Value == "load" {
				w.net.Cut("c", "a")
			}
		})
		v, warnings, took := w.value("sum(up) - sum(load)")
		require.Zero(t, v)
		require.Contains(t, warnings, "region c is left out")
		require.LessOrEqual(t, took, 2500*time.Millisecond)
	})
}

// TestRequiredRegionInHalfOfAQuery fails the query, which must not start over without it.
func TestRequiredRegionInHalfOfAQuery(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.stores["c"].onSelect(func(sel series.Selector) {
			if sel.Matchers[0].Value == "load" {
				w.net.Cut("c", "a")
			}
		})
		_, err := w.evaluate(w.ask(All, false), "sum(up) + sum(load)")
		require.ErrorContains(t, err, "region c: no sign of life")
	})
}

// TestMergedSeries causes a warning, in this region and in others, also for a user with a scope.
func TestMergedSeries(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		for _, region := range []string{"a", "c"} {
			w.write(region, 1, "__name__", "twin", "region", "x")
			w.write(region, 1, "__name__", "twin", "exported_region", "x")
			w.write(region, 1, "__name__", "single", "region", "x")
			w.write(region, 1, "__name__", "single", "exported_region", "y")
		}
		for _, expr := range []string{"count(sort(twin))", "count by (exported_region) (twin)", "count(count without (i) (twin))"} {
			q := w.ask(All, false)
			require.NoError(t, q.Admit(scope.New(labels.FromStrings("i", "1"), nil)))
			v, err := w.evaluate(q, expr)
			require.NoError(t, err)
			require.Equal(t, 2.0, v, expr)
			require.Len(t, q.Warnings(), 2, expr)
			for _, region := range []string{"a", "c"} {
				require.Contains(t, fmt.Sprint(q.Warnings()), "region "+region+`: two stored series were merged into one, because the label "region" is `+
					`renamed to "exported_region", which the other series has already; for example, in the metric "twin"`)
			}
		}
		v, warnings, _ := w.value("count(sort(single))")
		require.Equal(t, 4.0, v)
		require.Equal(t, nothing, warnings)
	})
}

// TestLocalQueryBesideAHangingRegion has a queue of its own.
func TestLocalQueryBesideAHangingRegion(t *testing.T) {
	inWorld(t, querier.Options{MaxConcurrency: 1}, func(w *world) {
		time.Sleep(time.Second)
		w.net.Cut("c", "a")
		done := make(chan struct{})
		go func() {
			defer close(done)
			w.value("count(up)")
		}()
		time.Sleep(100 * time.Millisecond)
		begin := time.Now()
		for range 10 {
			res, err := w.engines["a"].Instant(context.Background(), "count(up)", now(), querier.QueryOptions{})
			require.NoError(t, err)
			res.Close()
		}
		require.Zero(t, time.Since(begin))
		<-done
	})
}

// TestNoLoops has two regions that know each other.
func TestNoLoops(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		var asked atomic.Int32
		w.regions["c"].Set("region", []Region{{Name: "a", URLs: []string{"http://a:80"}, Client: w.client("c")}})
		w.stores["a"].onSelect(func(series.Selector) { asked.Add(1) })
		v, _, _ := w.value("count(load)")
		require.Equal(t, 30.0, v)
		require.Equal(t, int32(1), asked.Load())
	})
}

// TestOtherRegions are refused, with the reason.
func TestOtherRegions(t *testing.T) {
	answer := func(bytes string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(coverageHeader, "true")
			_, _ = w.Write([]byte(bytes))
		})
	}
	for want, h := range map[string]http.Handler{
		`its --cluster.region is "x"`: answer("\x01\x01x\x03"),
		"messages between regions have version 2 there, and this node supports version 1": answer("\x02\x01c"),
		"malformed message":                  answer("\x01\x01c\x07"),
		"answers 404 Not Found":              http.NotFoundHandler(),
		"the answer was cut off":             answer("\x01\x01c\x01\x05x"),
		"the answer was cut off: unexpected": answer(""),
	} {
		t.Run(want, func(t *testing.T) {
			inWorld(t, querier.Options{}, func(w *world) {
				time.Sleep(time.Second)
				w.net.Kill("c")
				w.serve("c", h)
				v, warnings, _ := w.value("count(up)")
				require.Equal(t, 20.0, v)
				require.Contains(t, warnings, want)
			})
		})
	}
}

// TestLimitOfSeries names the selector.
func TestLimitOfSeries(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		q := w.ask(All, true)
		q.received.Store(maxSeriesBytes)
		_, err := w.evaluate(q, "count(up)")
		require.ErrorContains(t, err, `the query needs more than 64 MiB from other regions while reading {__name__="up"}`)
		require.Equal(t, querier.Execution, querier.KindOf(err))
		v, err := w.evaluate(w.ask(All, true), `count(up{region="a"})`)
		require.NoError(t, err)
		require.Equal(t, 10.0, v)
	})
}

// TestLimitsOfOtherRegions are errors of the query: it would meet them again.
func TestLimitsOfOtherRegions(t *testing.T) {
	inWorld(t, querier.Options{MaxSeries: 5}, func(w *world) {
		_, err := w.evaluate(w.ask("c", true), "count(up)")
		require.ErrorContains(t, err, "region c: ")
		require.ErrorContains(t, err, "max_series")
		require.Equal(t, querier.Execution, querier.KindOf(err))
	})
}
