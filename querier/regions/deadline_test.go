package regions

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/series"
)

// slows makes each selection of a region take some time, during which it sends heartbeats.
func (w *world) slows(region string, by time.Duration) {
	w.stores[region].onSelect(func(series.Selector) { time.Sleep(by) })
}

// trickle sends one byte of a response per second.
type trickle struct{ http.ResponseWriter }

func (w trickle) Write(p []byte) (int, error) {
	for i := range p {
		if _, err := w.ResponseWriter.Write(p[i : i+1]); err != nil {
			return i, err
		}
		if err := http.NewResponseController(w.ResponseWriter).Flush(); err != nil {
			return i, err
		}
		time.Sleep(time.Second)
	}
	return len(p), nil
}

// TestSlowRegion is left out in time, or named in the error.
func TestSlowRegion(t *testing.T) {
	const timeout = 20 * time.Second
	many := strings.Repeat("sum(up) + ", 29) + "count(up)"
	for name, tc := range map[string]struct {
		fault func(*world)
		expr  string
		want  float64
	}{
		"heartbeats":         {func(w *world) { w.slows("c", time.Minute) }, "count(up)", 20},
		"series":             {func(w *world) { w.slows("c", time.Minute) }, "count(sort(up))", 20},
		"many short answers": {func(w *world) { w.slows("c", time.Second) }, many, 30 * 20},
		"trickle": {func(w *world) {
			w.net.Kill("c")
			w.serve("c", http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
				recorded := httptest.NewRecorder()
				w.regions["c"].ServeHTTP(recorded, r)
				maps.Copy(rw.Header(), recorded.Header())
				_, _ = trickle{rw}.Write(recorded.Body.Bytes())
			}))
		}, "count(sort(up))", 20},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, querier.Options{Timeout: timeout}, func(w *world) {
				time.Sleep(time.Second) // The probes have ended.
				tc.fault(w)
				v, warnings, took := w.value(tc.expr)
				require.Equal(t, tc.want, v)
				require.Contains(t, warnings, "region c is left out: it did not answer within its deadline of 10s")
				require.Less(t, took, timeout)

				begin := time.Now()
				_, err := w.evaluate(w.ask(All, false), tc.expr)
				require.ErrorContains(t, err, "region c: it did not answer within its deadline")
				require.Equal(t, querier.Unavailable, querier.KindOf(err))
				require.Less(t, time.Since(begin), timeout)
				require.Nil(t, w.regions["a"].known.Load().others[1].outage.Load(), "other queries may be faster")
			})
		})
	}
}

// TestSlowRegionsInTurn leave time for the rest of the query.
func TestSlowRegionsInTurn(t *testing.T) {
	inWorld(t, querier.Options{Timeout: 20 * time.Second}, func(w *world) {
		time.Sleep(time.Second)
		for region, metric := range map[string]string{"b": "up", "c": "load"} {
			w.stores[region].onSelect(func(sel series.Selector) {
				if sel.Matchers[0].Value == metric {
					time.Sleep(time.Minute)
				}
			})
		}
		v, warnings, took := w.value("sum(up) + sum(load)")
		require.Equal(t, 20.0, v)
		require.Contains(t, warnings, "region b is left out")
		require.Contains(t, warnings, "region c is left out")
		require.Less(t, took, 16*time.Second)
	})
}

// Operands wait for a region at the same time, and that time counts once towards its deadline of 10s.
func TestOperandsWaitTogether(t *testing.T) {
	inWorld(t, querier.Options{Timeout: 20 * time.Second, MaxConcurrency: 6}, func(w *world) {
		time.Sleep(time.Second) // The probes have ended.
		w.slows("c", 3*time.Second)

		// Six operands take one round trip, and the seventh another.
		v, warnings, took := w.value(strings.Repeat("count(up) + ", 6) + "count(up)")
		require.Equal(t, "[]", warnings)
		require.Equal(t, 7*30.0, v)
		require.Less(t, took, 7*time.Second)
	})
}

// A region that one operand has had to leave out is in none, even if it answers another one afterwards.
func TestLateAnswerOfRegionThatIsLeftOut(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		q := w.ask(All, true)
		m := q.members[len(q.members)-1]
		require.NoError(t, m.leave(&lateError{}))
		m.answered(m.other.Load())
		require.True(t, q.Again())
	})
}

// TestStandbyOfSlowRegion has time of its own.
func TestStandbyOfSlowRegion(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		w.stores["c"].onSelect(func(series.Selector) {
			w.slows("c", 5*time.Second) // for the standby
			time.Sleep(time.Minute)
		})
		w.counts(true, 30, "its standby is asked: it did not answer within its deadline of 10s")
	})
}

// TestTimeoutOfRegion replaces the default, which is shorter for rules.
func TestTimeoutOfRegion(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.slows("c", 15*time.Second)
		w.misses("count(up)", "region c: it did not answer within its deadline of 10s", "c")
		w.counts(true, 20, "deadline of 10s")
		set := func(timeout time.Duration) {
			w.regions["a"].Set("region", []Region{{Name: "c", URLs: []string{"http://c:80"}, Client: w.client("a"), Timeout: timeout}})
		}
		set(20 * time.Second)
		w.counts(false, 20, "")
		set(3 * time.Second)
		w.misses("count(up)", "deadline of 3s", "c")
		v, warnings, took := w.value("count(up)")
		require.Equal(t, 10.0, v)
		require.Contains(t, warnings, "deadline of 3s")
		require.Equal(t, 3*time.Second, took)
	})
}

// TestDeadlineWithoutTimeout is for requests whose context has no deadline, such as those of federation.
func TestDeadlineWithoutTimeout(t *testing.T) {
	inWorld(t, querier.Options{Timeout: 10 * time.Second}, func(w *world) {
		w.slows("c", time.Minute)
		q := w.ask(All, false)
		_, err := q.Cardinality(w.t.Context(), querier.Counted{Ranking: 1})
		require.Equal(t, "region c: it did not answer within its deadline of 9s", fmt.Sprint(q.Explain(err)))
	})
}
