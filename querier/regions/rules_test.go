package regions

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// write adds a series with one sample to a region.
func (w *world) write(region string, v float64, pairs ...string) {
	sample := queriertest.Sample{Labels: series.FromStrings(pairs...), T: now().UnixMilli(), V: v}
	require.NoError(w.t, w.stores[region].Write(w.t.Context(), []queriertest.Sample{sample}))
}

// rule evaluates an expression as a global rule of region a, for which the metrics total and load:sum are local. It returns the
// samples, sorted, and the warnings.
func (w *world) rule(ctx context.Context, partial bool, expr string) (samples, warnings string, err error) {
	res, err := w.regions["a"].ForRules(partial, []string{"total", "load:sum", "a.b"}).Instant(ctx, expr, now(), querier.QueryOptions{})
	if err != nil {
		return "", "", err
	}
	defer res.Close()
	var lines []string
	for _, s := range res.Value.(promql.Vector) {
		lines = append(lines, fmt.Sprint(s.Metric, " ", s.F))
	}
	slices.Sort(lines)
	texts, _ := res.Warnings.AsStrings("", 0, 0)
	slices.Sort(texts)
	return strings.Join(lines, "; "), strings.Join(texts, "; "), nil
}

// counts checks the result of count(up) as a global rule, and that the warnings contain a text, or that there are none.
func (w *world) counts(partial bool, want int, warning string) {
	w.t.Helper()
	samples, warnings, err := w.rule(w.t.Context(), partial, "count(up)")
	require.NoError(w.t, err)
	require.Equal(w.t, fmt.Sprint("{} ", want), samples)
	require.Contains(w.t, warnings, warning)
	require.Equal(w.t, warning == "", warnings == "", warnings)
}

// misses checks that an expression fails as a global rule for lack of the regions.
func (w *world) misses(expr, text string, regions ...string) {
	w.t.Helper()
	_, _, err := w.rule(w.t.Context(), false, expr)
	require.ErrorContains(w.t, err, text)
	missing, ok := errors.AsType[*MissingError](err)
	require.True(w.t, ok)
	require.Equal(w.t, regions, missing.Regions)
	require.True(w.t, querier.Passes(err))
}

// waits makes a host lack samples for the time of the test's rules, or not.
func (w *world) waits(host string, waiting bool) {
	w.waiting[host].Store(waiting)
}

// TestLocalMetrics has two regions that record the same metrics.
func TestLocalMetrics(t *testing.T) {
	for _, plain := range []bool{false, true} {
		inWorld(t, querier.Options{Plain: plain}, func(w *world) {
			for region, v := range map[string]float64{"a": 100, "b": 7000} {
				w.write(region, 3*v, "__name__", "total")
				w.write(region, v, "__name__", "load:sum", "region", "b")
				w.write(region, 2*v, "__name__", "load:sum", "region", "c")
			}
			w.write("c", 5, "__name__", "aXb")
			w.write("c", 50, "__name__", "a.b")
			for expr, want := range map[string]string{
				`total`:                             `{__name__="total"} 300`,
				`sum(total)`:                        `{} 300`,
				`total{region="a"}`:                 ``,
				`load:sum{region="c"}`:              `{__name__="load:sum", region="c"} 200`,
				`load:sum{exported_region!=""}`:     ``,
				`sum by (region) (load:sum)`:        `{region="b"} 100; {region="c"} 200`,
				`sum without (x) (load:sum)`:        `{region="b"} 100; {region="c"} 200`,
				`topk(1, load:sum)`:                 `{__name__="load:sum", region="c"} 200`,
				`sum(load:sum / load:sum)`:          `{} 2`,
				`load:sum > 150`:                    `{__name__="load:sum", region="c"} 200`,
				`max_over_time(sum(total)[1m:10s])`: `{} 300`,
				`sum(max_over_time(total[1m:10s]))`: `{} 300`,
				`absent({"a.b"})`:                   `{} 1`,

				`sum(load)`:                                  `{} 30`,
				`sum({__name__=~"u.*"})`:                     `{} 30`,
				`load:sum / sum by (region) (load)`:          `{region="b"} 10; {region="c"} 20`,
				`max_over_time((total + sum(load))[1m:10s])`: `{} 330`,

				`sum({__name__=~"total|load:sum"})`:               `{} 600`,
				`sum({__name__=~"total|load"})`:                   `{} 330`,
				`sum by (region) ({__name__=~"load.*"})`:          `{region="a"} 10; {region="b"} 110; {region="c"} 210`,
				`sum({__name__=~"load.*",__name__!="load"})`:      `{} 300`,
				`sum({__name__=~"load|total",__name__!="total"})`: `{} 30`,
				`sum({__name__=~"a.b"})`:                          `{} 5`,
				`sum({region="b"})`:                               `{} 120`,
				`sum({__name__=~".+"})`:                           `{} 665`,
			} {
				samples, warnings, err := w.rule(w.t.Context(), false, expr)
				require.NoError(t, err, expr)
				require.Equal(t, want, samples, expr)
				require.Empty(t, warnings, expr)
			}
		})
	}
}

// TestRuleAggregatesInRegions receives less than the series, unless its selector may match both local and other metrics.
func TestRuleAggregatesInRegions(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		for i := range 1000 {
			w.write("c", 1, "__name__", "load", "more", fmt.Sprint(i))
		}
		received := func(expr string) float64 {
			counter := w.regions["a"].metrics.received.WithLabelValues("c")
			before := testutil.ToFloat64(counter)
			_, _, err := w.rule(w.t.Context(), false, expr)
			require.NoError(t, err)
			return testutil.ToFloat64(counter) - before
		}
		all := received(`sum({__name__=~"load.*"})`)
		require.Less(t, received(`sum(load)`), all/5)
		require.Less(t, received(`sum({__name__=~"lo.d"})`), all/5)
		require.Zero(t, received(`sum(total)`))
	})
}

// TestRuleWithoutOtherRegions still has the label.
func TestRuleWithoutOtherRegions(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.regions["a"].Set("dc", nil)
		w.write("a", 3, "__name__", "total")
		samples, _, err := w.rule(w.t.Context(), false, "count by (dc) (up) or total")
		require.NoError(t, err)
		require.Equal(t, `{__name__="total"} 3; {dc="a"} 10`, samples)
	})
}

// TestRuleMissesRegions fails only if it needs them.
func TestRuleMissesRegions(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.counts(false, 30, "")
		w.net.Cut("c", "a")
		w.misses("count(up)", "region c: no sign of life", "c")
		w.misses(`count({i="1"})`, "region c: no sign of life", "c")
		w.counts(true, 20, "region c is left out")
		for expr, want := range map[string]string{`count(up{region=~"a|b"})`: "{} 20", `count(sort(up{region!="c"}))`: "{} 20", "absent(total)": "{} 1"} {
			samples, warnings, err := w.rule(w.t.Context(), false, expr)
			require.NoError(t, err, expr)
			require.Equal(t, want, samples, expr)
			require.Empty(t, warnings, expr)
		}
		w.net.Kill("b1")
		w.net.Kill("b2")
		w.misses("count(up)", "; region c: ", "b", "c")
	})
}

// TestRuleStartsOver without a region that fails in the middle, or else fails.
func TestRuleStartsOver(t *testing.T) {
	for _, partial := range []bool{true, false} {
		inWorld(t, querier.Options{}, func(w *world) {
			w.stores["c"].onSelect(func(sel series.Selector) {
				if sel.Matchers[0].Value == "load" {
					w.net.Cut("c", "a")
				}
			})
			if !partial {
				w.misses("sum(up) - sum(load)", "no sign of life", "c")
				return
			}
			samples, warnings, err := w.rule(w.t.Context(), true, "sum(up) - sum(load)")
			require.NoError(t, err)
			require.Equal(t, "{} 0", samples)
			require.Contains(t, warnings, "region c is left out")
		})
	}
}

// TestWaitingRegion is missing for global rules, and for nothing else.
func TestWaitingRegion(t *testing.T) {
	for _, region := range []string{"a", "c"} {
		inWorld(t, querier.Options{}, func(w *world) {
			w.waits(region, true)
			w.misses("count(up)", "region "+region+": it is waiting for samples after an outage", region)
			w.misses("count(sort(up))", "it is waiting", region)
			w.counts(true, 20, "region "+region+" is left out: it is waiting")
			v, err := w.evaluate(w.ask(All, false), "count(up)")
			require.NoError(t, err)
			require.Equal(t, 30.0, v)
			w.waits(region, false)
			w.counts(false, 30, "")
		})
	}
}

// TestWaitingNode has just started, and is replaced by another one of its region.
func TestWaitingNode(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		time.Sleep(time.Second) // The probes have ended.
		w.waits("b1", true)
		w.net.Cut("a", "b2")
		w.misses("count(up)", "it is waiting", "b")
		v, warnings, _ := w.value("count(up)")
		require.Equal(t, 30.0, v, "the region is not down")
		require.Equal(t, nothing, warnings)
		w.net.HealAll()
		w.counts(false, 30, "")
	})
}

// TestRuleAndStandby reads a standby only if partial responses are allowed.
func TestRuleAndStandby(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		w.waits("c", true)
		w.misses("count(up)", "it is waiting", "c")
		w.counts(true, 30, "region c lacks samples, and its standby is asked")
		w.waits("c", false)

		w.become("c", now, time.Time{})
		w.misses("count(up)", "its URLs lead to a standby", "c")
		w.counts(true, 30, "the response comes from its standby")

		w.net.Kill("c")
		w.misses("count(up)", "region c: ", "c")
		w.counts(true, 30, "region c does not respond, and its standby is asked")

		w.become("copy", nil, now())
		time.Sleep(probeUp + silence)
		w.counts(false, 30, "")
	})
}

// TestRuleHasItsOwnQueues while users' queries take all slots, in its own region and in another one, and takes none of the slots
// of local queries.
func TestRuleHasItsOwnQueues(t *testing.T) {
	inWorld(t, querier.Options{MaxConcurrency: 1}, func(w *world) {
		w.stores["c"].onSelect(func(sel series.Selector) {
			if sel.Matchers[0].Value == "load" {
				time.Sleep(5 * time.Second)
			}
		})
		var slow sync.WaitGroup
		slow.Go(func() { w.value("count(load)") })
		time.Sleep(time.Second)
		begin := time.Now()
		w.counts(false, 30, "")
		require.Less(t, time.Since(begin), time.Second)
		slow.Wait()

		slow.Go(func() { _, _, _ = w.rule(w.t.Context(), false, "count(load)") })
		time.Sleep(time.Second)
		begin = time.Now()
		res, err := w.engines["a"].Instant(w.t.Context(), "count(up)", now(), querier.QueryOptions{})
		require.NoError(t, err)
		res.Close()
		require.Zero(t, time.Since(begin))
		slow.Wait()
	})
}

// TestRuleWithScope reads only its owner's series, and learns the names of missing regions but no addresses.
func TestRuleWithScope(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		owner := func(pairs ...string) context.Context {
			return scope.WithUser(w.t.Context(), &scope.User{Name: "user", Scope: scope.New(labels.FromStrings(pairs...), nil)})
		}
		w.write("a", 100, "__name__", "total", "i", "1")
		w.write("a", 200, "__name__", "total", "i", "2")
		for expr, want := range map[string]string{"sum(total) + sum(up)": "{} 103", `sum({__name__=~"total|up"})`: "{} 103"} {
			samples, _, err := w.rule(owner("i", "1"), false, expr)
			require.NoError(t, err)
			require.Equal(t, want, samples)
		}
		_, _, err := w.rule(owner("region", "a"), false, "up")
		require.ErrorContains(t, err, "query each region directly")
		require.False(t, querier.Passes(err))

		w.net.Kill("c")
		_, _, err = w.rule(owner("i", "1"), false, "up")
		require.EqualError(t, err, "region c is unavailable")
		require.EqualError(t, querier.Conceal(owner("i", "1"), err), "region c is unavailable")
		require.ErrorAs(t, err, new(*MissingError))
	})
}

func TestMalformedRuleTime(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		body := (&wireRequest{method: "any", label: "region"}).append(nil)
		req, response := requestOfRegion(body), httptest.NewRecorder()
		req.Header.Set(ruleHeader, "soon")
		w.regions["a"].ServeHTTP(response, req)
		require.Equal(t, http.StatusBadRequest, response.Code)
		require.Contains(t, response.Body.String(), ruleHeader)
	})
}
