package ruler_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// world is a fleet with another region, which alone has the metric `remote`. All other expressions are answered by the fleet.
type world struct {
	*fleet
	cut   atomic.Bool
	delay atomic.Int64 // of the link, as a time.Duration
	local sync.Map     // the last GlobalQuery.Local, by owner
	more  func(*options)
}

func newWorld(t *testing.T, nodes int) *world {
	w := &world{fleet: newFleet(t, nodes)}
	w.files = nil
	w.edit = func(o *options) {
		o.QueryGlobal = w.queryGlobal
		o.User = func(owner string) (*scope.User, bool) {
			return &scope.User{Name: owner, Scope: scope.New(labels.FromStrings("team", owner), nil)}, true
		}
		if w.more != nil {
			w.more(o)
		}
	}
	return w
}

func (w *world) queryGlobal(ctx context.Context, expr string, at int64, q ruler.GlobalQuery) (promql.Vector, error) {
	w.local.Store(scope.UserOf(ctx).Owner(), q.Local)
	switch {
	case !strings.HasPrefix(expr, "remote"):
		return w.query(ctx, expr, at)
	case !sleepFor(ctx, time.Duration(w.delay.Load())):
		return nil, &ruler.TemporaryError{Err: ctx.Err()}
	case !w.cut.Load():
		return one(7), nil
	case q.Partial:
		return nil, nil
	}
	return nil, &ruler.MissingRegionError{Err: errors.New("region b does not respond")}
}

// add adds a rule file with a mode. The nodes read it when they start.
func (w *world) add(mode rules.Mode, groups ...string) {
	file := w.file(fmt.Sprint(len(w.files), ".yml"), groups...)
	file.Mode = mode
	w.files = append(w.files, file)
}

// rule returns the status of a rule, as the last node has it.
func (f *fleet) rule(name string) ruler.RuleStatus {
	for _, g := range f.nodes[len(f.nodes)-1].Status() {
		if i := slices.IndexFunc(g.Rules, func(r ruler.RuleStatus) bool { return r.Name == name }); i >= 0 {
			return g.Rules[i]
		}
	}
	require.FailNow(f.t, "no such rule", name)
	return ruler.RuleStatus{}
}

// The link is cut for longer than the lookback, and the node that has the groups dies meanwhile. No alert at the end of a
// chain resolves, neither then nor while the chain fills again.
func TestMissingRegionKeepsTheAlertsOfAChain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.answers["up"] = always(one(1))
		w.add(rules.Global,
			groupOf("first", "47s", "{record: a, expr: remote}", "{alert: SameGroup, expr: a}", "{alert: Direct, expr: remote}", "{record: unrelated, expr: up}"),
			groupOf("second", "31s", "{record: b, expr: a}"),
			groupOf("third", "10s", "{alert: OtherGroup, expr: b}", `{alert: Pattern, expr: '{__name__=~"b|c"}'}`),
			// These two depend on each other, since both read and write ALERTS.
			groupOf("meta", "20s", `{alert: Meta, expr: 'ALERTS{alertname="Direct"}'}`, `{alert: MetaToo, expr: 'ALERTS{alertname="OtherGroup"}'}`))
		alerts := []string{"SameGroup", "Direct", "OtherGroup", "Pattern", "Meta", "MetaToo"}
		w.startAll()
		time.Sleep(3 * time.Minute)
		w.cut.Store(true)
		cut := time.Now()
		time.Sleep(7 * time.Minute)
		w.kill(0)
		time.Sleep(time.Minute)
		require.False(t, w.there("a") || w.there("b"))
		require.Equal(t, "region b does not respond", w.rule("a").Err)
		require.Contains(t, w.rule("OtherGroup").Err, `it reads "b"`)
		require.Empty(t, w.rule("unrelated").Err)
		require.True(t, w.there("unrelated"))
		for _, name := range alerts {
			require.True(t, w.rule(name).MissingRegion, name)
		}
		for _, g := range w.nodes[2].Status() {
			require.Less(t, time.Since(g.Began), 2*g.Interval, "%s does not fall behind", g.Name)
		}

		w.cut.Store(false)
		time.Sleep(4 * time.Minute)
		for _, name := range alerts {
			require.Empty(t, w.rule(name).Err, name)
			w.toldOnTime(name, cut)
		}
		require.True(t, w.there("b"))
	})
}

// A rule must not resume at a timestamp for which its input is still missing, even if that input works again.
func TestChainResumesAtItsInputsTimestamp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.add(rules.Global, groupOf("first", "10s", "{record: a, expr: remote}"),
			groupOf("late", "10s", "{alert: Late, expr: 'count_over_time(a[30s])'}")+"  query_offset: 1m\n")
		w.startAll()
		time.Sleep(3 * time.Minute)
		cut := time.Now()
		w.cut.Store(true)
		time.Sleep(2 * time.Minute)
		w.cut.Store(false)
		time.Sleep(2 * time.Minute)
		require.Empty(t, w.rule("Late").Err)
		w.toldOnTime("Late", cut)
	})
}

// While a region is being retried, the previous sample of a rule with a long interval has already left the lookback.
func TestGlobalAlertsLinkToAllRegions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var links sync.Map
		w := newWorld(t, 1)
		w.more = func(o *options) {
			o.Notify = func(notices []ruler.Notice) {
				for _, n := range notices {
					links.Store(n.Expr, ruler.Link(n.Expr, "ID", n.AllRegions))
				}
			}
		}
		w.add(rules.Global, groupOf("g", "10s", "{record: total, expr: remote}", "{alert: Direct, expr: remote}", "{alert: Chained, expr: total}"))
		w.startAll()
		time.Sleep(time.Minute)

		direct, _ := links.Load("remote")
		chained, _ := links.Load("total")
		require.Equal(t, "/graph?g0.expr=remote&g0.tab=1&g0.alert=ID&g0.region=all", direct)
		require.Equal(t, "/graph?g0.expr=total&g0.tab=1&g0.alert=ID", chained)
	})
}

func TestChainWaitsForItsInput(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.more = func(o *options) { o.Concurrency = 1 }
		w.add(rules.Global, groupOf("first", "5m", "{record: a, expr: remote}"), groupOf("second", "10s", "{alert: A, expr: a}"))
		w.startAll()
		time.Sleep(6 * time.Minute)
		cut := time.Now()
		w.cut.Store(true)
		time.Sleep(7 * time.Minute)
		require.True(t, w.rule("A").MissingRegion)
		w.toldOnTime("A", cut)
	})
}

func TestShortInterruptionLeavesNoGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.add(rules.Global, groupOf("g", "20s", "{record: a, expr: remote}"))
		w.startAll()
		for range 30 {
			w.cut.Store(true)
			time.Sleep(4 * time.Second)
			w.cut.Store(false)
			time.Sleep(9 * time.Second)
		}
		ts := w.timestamps(`{__name__="a", instance="a"}`)
		require.Greater(t, len(ts), 15)
		require.EqualValues(t, 20_000*(len(ts)-1), ts[len(ts)-1]-ts[0])
	})
}

func TestPartialResponseFollowsWhatIsLeft(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.add(rules.Partial, groupOf("g", "10s", "{record: a, expr: remote}", "{alert: A, expr: a}"))
		w.startAll()
		time.Sleep(time.Minute)
		require.Len(t, w.rule("A").Alerts, 1)
		w.cut.Store(true)
		time.Sleep(20 * time.Second)
		require.Empty(t, w.rule("A").Err)
		require.Empty(t, w.rule("A").Alerts)
		require.False(t, w.there("a"), "it is marked stale")
	})
}

// An evaluation over a slow link takes longer than its alerts are valid. There is only one turn.
func TestSlowLinkDelaysNoLocalRule(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.more = func(o *options) { o.Concurrency = 1 }
		w.answers["up"] = always(one(1))
		w.add(rules.Partial, groupOf("slow", "10s", "{alert: Slow, expr: remote}", "{record: a, expr: remote}", "{record: b, expr: remote}"))
		w.add(rules.Local, groupOf("local", "10s", "{record: here, expr: up}"))
		w.startAll()
		time.Sleep(time.Minute)
		slow := time.Now()
		w.delay.Store(int64(100 * time.Second))
		for range 60 {
			time.Sleep(11 * time.Second)
			ts := w.timestamps(`{__name__="here", instance="a"}`)
			require.Less(t, time.Since(time.UnixMilli(ts[len(ts)-1])), 10*time.Second+arrives+time.Second)
			require.False(t, w.nodes[1].AwaitsSamples(time.Now().UnixMilli()))
		}
		w.toldOnTime("Slow", slow)
		view, _ := w.nodes[0].ledger.View()
		require.EqualValues(t, 1, view.Lease, "no group has moved")
	})
}

// Each of many rules would wait for the same region. The failure is reported without that.
func TestSlowRegionFailsTheRestOfAGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.add(rules.Global, groupOf("g", "10s", append(slices.Repeat([]string{"{record: a, expr: remote}"}, 100), "{record: last, expr: remote}")...))
		w.cut.Store(true)
		w.delay.Store(int64(10 * time.Second))
		w.startAll()
		time.Sleep(2 * time.Minute)
		require.Equal(t, "region b does not respond", w.rule("last").Err)
	})
}

func TestGlobalGroupsAlwaysWaitForSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.add(rules.Global, groupOf("g", "1m", "{record: a, expr: remote}"))
		w.add(rules.Local, groupOf("l", "1m", "{record: b, expr: up}"))
		w.startAll()
		time.Sleep(13 * time.Minute) // Nothing has arrived for long.
		view, _ := w.nodes[0].ledger.View()
		require.GreaterOrEqual(t, view.Groups[0].Began-view.Groups[0].At, arrives.Milliseconds())
		require.Less(t, view.Groups[1].Began-view.Groups[1].At, int64(1000))
	})
}

func TestTemplatesOfGlobalGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.answers["up"] = always(one(1))
		w.add(rules.Global, groupOf("g", "10s", `{alert: A, expr: up, labels: {n: '{{ query "remote" | first | value }}'}}`))
		w.startAll()
		time.Sleep(time.Minute)
		cut := time.Now()
		w.cut.Store(true)
		time.Sleep(5 * time.Minute)
		require.True(t, w.rule("A").MissingRegion)
		w.toldOnTime("A", cut)
		for _, n := range w.told("A") {
			require.Equal(t, "7", n.Labels.Get("n"))
		}
	})
}

// A region is missing when a standby is promoted. The alerts of the former primary continue once it is back, even on another node.
func TestTakeoverWhileARegionIsMissing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.add(rules.Global, groupOf("g", "10s", "{alert: A, expr: remote, for: 1h}"))
		now := time.Now()
		series := labels.FromStrings("__name__", "ALERTS_FOR_STATE", "alertname", "A", "instance", "a")
		require.NoError(t, w.append(t.Context(), []ruler.Sample{{Labels: series, At: now.UnixMilli(), Value: float64(now.Add(-2 * time.Hour).Unix())}}))
		w.more = func(o *options) {
			o.Last, o.Takeover = w.last, ruler.Takeover{At: now.UnixMilli(), Until: now.UnixMilli()}
		}
		w.cut.Store(true)
		w.startAll()
		time.Sleep(time.Minute)
		w.kill(0)
		time.Sleep(time.Minute)
		w.cut.Store(false)
		time.Sleep(time.Minute)
		w.toldOnTime("A", time.Now())
	})
}

// The series that a global rule wrote before a failover are marked stale by the next node.
func TestStaleMarkersOfGlobalRulesAfterAFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		end := time.Now().Add(time.Minute)
		w.more = func(o *options) {
			o.QueryGlobal = func(_ context.Context, _ string, at int64, _ ruler.GlobalQuery) (promql.Vector, error) {
				if at > end.Add(-arrives).UnixMilli() {
					return nil, nil
				}
				return one(1), nil
			}
		}
		w.add(rules.Global, groupOf("g", "10s", "{record: a, expr: remote}"))
		w.startAll()
		time.Sleep(time.Until(end))
		require.True(t, w.there("a"))
		w.kill(0)
		time.Sleep(30 * time.Second)
		require.False(t, w.there("a"))
	})
}

// A scoped user cannot make a metric local for the global rules of others.
func TestLocalMetricsOfOwners(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.add(rules.Global, groupOf("g", "10s", "{record: shared, expr: remote}"))
		w.add(rules.Local, groupOf("l", "10s", "{record: plain, expr: up}"))
		w.startAll()
		for owner, metric := range map[string]string{"a": "up", "b": "of_b"} {
			text := fmt.Appendf(nil, "{name: g, interval: 10s, rules: [{record: %s, expr: remote}]}", metric)
			require.NoError(t, w.nodes[0].SetGroupMode(t.Context(), owner, "ns", text, rules.Global))
		}
		time.Sleep(time.Minute)
		for owner, want := range map[string][]string{"": {"shared"}, "a": {"shared", "up"}, "b": {"of_b", "shared"}} {
			got, _ := w.local.Load(owner)
			require.Equal(t, append([]string{"ALERTS", "ALERTS_FOR_STATE"}, want...), got)
		}
		require.True(t, w.there(`of_b{team="b"}`))
	})
}

func (w *world) request(method, path, body string) *httptest.ResponseRecorder {
	mux, response := http.NewServeMux(), httptest.NewRecorder()
	for _, route := range w.nodes[0].Routes() {
		mux.Handle(route.Pattern, route.Handler)
	}
	mux.ServeHTTP(response, httptest.NewRequestWithContext(w.t.Context(), method, "/config/v1/rules"+path, strings.NewReader(body)))
	return response
}

const uploaded = "{name: g, rules: [{record: a, expr: remote}]}"

func TestModesInTheRuleAPI(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.startAll()
		for _, step := range []struct {
			query, listed string
			mode          rules.Mode
		}{
			{"", "", rules.Local},
			{"global=true", "global: true\n    ", rules.Global},
			{"global=1&partial_response=true", "global: true\n    partial_response: true\n    ", rules.Partial},
			{"", "global: true\n    partial_response: true\n    ", rules.Partial},
			{"global=false", "", rules.Local},
		} {
			require.Equal(t, http.StatusAccepted, w.request(http.MethodPost, "/ns?"+step.query, uploaded).Code)
			require.Equal(t, step.mode, w.nodes[0].Status()[0].Mode)
			require.Contains(t, w.request(http.MethodGet, "", "").Body.String(), "- "+step.listed+"name: g")
			require.NotContains(t, w.request(http.MethodGet, "/ns/g", "").Body.String(), "global", "it can be uploaded again")
		}
		for _, query := range []string{"global=yes", "global", "partial_response=true", "global=false&partial_response=true", "global=true&partial_response=x"} {
			require.Equal(t, http.StatusBadRequest, w.request(http.MethodPost, "/ns?"+query, uploaded).Code, query)
		}

		mirrored := w.nodes[0].Managed("")[0].Source()
		mirrored.Mode = rules.Partial
		require.NoError(t, w.nodes[0].MirrorGroups(t.Context(), []ledger.Source{mirrored}, true))
		require.Equal(t, rules.Partial, w.nodes[0].Status()[0].Mode, "a standby follows a change of the mode alone")
	})
}

// A region without rules is stopped for two minutes. All its nodes know that it lacks samples until its sender has caught up.
func TestAwaitsSamplesWithoutRules(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.files = nil
		s := newSender(f)
		awaits := func(at time.Time) (n int) {
			for _, node := range f.nodes {
				if node.AwaitsSamples(at.UnixMilli()) {
					n++
				}
			}
			return n
		}
		restart := func() (death time.Time) {
			for i := range f.nodes {
				f.kill(i)
			}
			death = time.Now()
			time.Sleep(2 * time.Minute)
			f.startAll()
			return death
		}
		f.startAll()
		s.run(0, time.Minute, 1000)
		require.Zero(t, awaits(time.Now()))

		death := restart()
		for time.Since(time.UnixMilli(s.brought.Load())) > 2*time.Second {
			require.Equal(t, 3, awaits(time.Now()))
			s.run(1, time.Second, 3)
		}
		require.Zero(t, awaits(death.Add(-time.Minute)), "earlier times are complete")
		s.run(1, 70*time.Second, 1000)
		require.Zero(t, awaits(time.Now())+awaits(death.Add(time.Minute)))

		death = restart()
		s.brought.Store(time.Now().UnixMilli()) // This time the samples are lost.
		s.run(1, 70*time.Second, 1000)
		require.Zero(t, awaits(time.Now()))
		require.Equal(t, 3, awaits(death.Add(time.Minute)))
	})
}

// logLines counts the lines that contain a text.
type logLines struct {
	text string
	n    atomic.Int64
}

func (l *logLines) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.text) {
		l.n.Add(1)
	}
	return len(line), nil
}

func TestWarningAboutTheRegionLabel(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w, logged := newWorld(t, 2), &logLines{text: "selects on the region label"}
		var stored sync.Map // by "metric label"
		store := func(keys ...string) {
			for _, key := range keys {
				stored.Store(key, true)
			}
		}
		w.more = func(o *options) {
			o.Logger = slog.New(slog.NewTextHandler(logged, nil))
			o.HasLabel = func(_ context.Context, metric, label string) (bool, error) {
				_, ok := stored.Load(metric + " " + label)
				return ok, nil
			}
		}
		w.add(rules.Local, groupOf("l", "10s", `{record: without, expr: 'sessions{dc=~"a|b"}'}`, `{record: with, expr: 'cloud{dc="a"}'}`,
			`{record: unknown, expr: 'other{dc="a"}'}`, `{record: unselected, expr: 'sessions{job="a"}'}`))
		w.add(rules.Global, groupOf("g", "10s", `{record: global, expr: 'sessions{dc="a"}'}`))
		warned := func() (names []string) {
			time.Sleep(90 * time.Second)
			for _, name := range []string{"without", "with", "unknown", "unselected", "global"} {
				if text := w.rule(name).Warning; text != "" {
					require.Contains(t, text, `label "dc"`)
					names = append(names, name)
				}
			}
			return names
		}
		store("sessions __name__", "cloud __name__", "cloud dc", " dc")
		w.startAll()
		for _, n := range w.nodes {
			n.Apply(ruler.Settings{Files: w.files, RegionLabel: "dc"})
		}
		require.Equal(t, []string{"without"}, warned())
		stored.Delete(" dc")
		require.Equal(t, []string{"without", "unknown"}, warned())
		require.EqualValues(t, 2, logged.n.Load())
		store("sessions dc", " dc")
		require.Empty(t, warned())
	})
}
