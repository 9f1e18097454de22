package ruler_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// teams is a fleet whose queries and writes enforce scopes. The expression `who` returns one series with the name of the user
// who asks, and `hangs` takes until its timeout.
type teams struct {
	*fleet
	users sync.Map // *scope.User by name
}

func newTeams(t *testing.T, nodes int) *teams {
	f := &teams{fleet: newFleet(t, nodes)}
	f.setUser("a", labels.FromStrings("team", "a"))
	f.setUser("b", labels.FromStrings("team", "b"))
	f.answers["vector(1)"] = always(promql.Vector{{F: 1}})
	f.edit = func(o *options) {
		o.User = func(owner string) (*scope.User, bool) {
			u, _ := f.users.Load(owner)
			user, ok := u.(*scope.User)
			return user, ok
		}
		o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
			switch expr {
			case "who":
				return promql.Vector{{Metric: labels.FromStrings("user", scope.UserOf(ctx).Owner()), F: 1}}, nil
			case "hangs":
				<-ctx.Done()
			}
			all, err := f.query(ctx, expr, at)
			if expr == "vector(1)" {
				return all, err
			}
			return slices.DeleteFunc(slices.Clone(all), func(s promql.Sample) bool { return !scope.Of(ctx).Contains(s.Metric.Get) }), err
		}
		o.Append = func(ctx context.Context, samples []ruler.Sample) error {
			for _, s := range samples {
				if !scope.Of(ctx).Contains(s.Labels.Get) || scope.Of(ctx) == nil && s.Labels.Has("team") {
					t.Errorf("%q writes %s", scope.UserOf(ctx).Owner(), s.Labels)
				}
			}
			return f.append(ctx, samples)
		}
	}
	f.startAll()
	return f
}

func (f *teams) setUser(name string, forced labels.Labels, matchers ...*labels.Matcher) {
	f.users.Store(name, &scope.User{Name: name, Scope: scope.New(forced, matchers)})
}

func (f *teams) set(owner, name, rules string) {
	f.t.Helper()
	require.NoError(f.t, f.nodes[len(f.nodes)-1].SetGroup(f.t.Context(), owner, "ns", fmt.Appendf(nil, "{name: %s, interval: 10s, rules: [%s]}", name, rules)))
}

func (f *teams) status(owner string) ruler.GroupStatus {
	groups, _ := f.nodes[len(f.nodes)-1].StatusFor(nil, owner, func(int64) error { return nil })
	return groups[0]
}

// sentSince returns the distinct label sets of the notices since a time, and requires that none is resolved.
func (f *teams) sentSince(name string, since time.Time) (all []string) {
	for _, n := range f.told(name) {
		if n.at.After(since) {
			require.Greater(f.t, n.EndsAt, n.at.UnixMilli())
			all = append(all, n.Labels.String())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// latest returns the age of the last sample of a series, and whether it is a stale marker.
func (f *teams) latest(series string) (age time.Duration, stale bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var last int64
	for at := range f.written[series] {
		last = max(last, at)
	}
	require.NotZero(f.t, last, series)
	return time.Since(time.UnixMilli(last)), value.IsStaleNaN(f.written[series][last][0])
}

func TestOwnersWithEqualGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, began := newTeams(t, 3), time.Now()
		const text = `{record: r, expr: who}, {alert: A, expr: vector(1), for: 2m, annotations: {by: '{{ query "who" | first | label "user" }}'}}`
		f.set("a", "g", text)
		time.Sleep(3 * time.Minute)
		f.set("b", "g", text)
		time.Sleep(time.Minute)
		require.Equal(t, alert.Pending, f.status("b").Rules[1].Alerts[0].State, "b does not take over the alert of a")
		f.kill(0)
		time.Sleep(2 * time.Minute)
		require.Equal(t, []string{`{alertname="A", team="a"}`, `{alertname="A", team="b"}`}, f.sentSince("A", began))
		for _, n := range f.told("A") {
			require.Equal(t, n.Labels.Get("team"), n.Annotations.Get("by"))
		}

		f.set("a", "renamed", text)
		require.NoError(t, f.nodes[2].RemoveGroup(t.Context(), rules.Key{Owner: "a", Namespace: "ns", Name: "g"}))
		time.Sleep(30 * time.Second)
		require.Equal(t, alert.Firing, f.status("a").Rules[1].Alerts[0].State, "a takes over its own alert")

		require.NoError(t, f.nodes[2].RemoveGroup(t.Context(), rules.Key{Owner: "a", Namespace: "ns"}))
		time.Sleep(time.Minute)
		for _, series := range []string{`{__name__="r", team="%s", user="%[1]s"}`, `{__name__="ALERTS_FOR_STATE", alertname="A", team="%s"}`} {
			_, stale := f.latest(fmt.Sprintf(series, "a"))
			require.True(t, stale, series)
			age, stale := f.latest(fmt.Sprintf(series, "b"))
			require.False(t, stale, series)
			require.Less(t, age, 20*time.Second)
		}
	})
}

func TestResultsOutsideTheScope(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTeams(t, 1)
		f.setUser("shop", labels.EmptyLabels(), labels.MustNewMatcher(labels.MatchRegexp, "ns", "shop-.*"), labels.MustNewMatcher(labels.MatchNotEqual, "alertstate", "pending"))
		f.set("a", "g", `{record: bad, expr: vector(1), labels: {team: b}}, {alert: Bad, expr: vector(1), labels: {team: '{{ "b" }}'}}, {record: good, expr: vector(1)}`)
		f.set("shop", "g", `{record: bad, expr: vector(1)}, {alert: Bad, expr: vector(1)}, {alert: Bad, expr: vector(1), for: 1h, labels: {ns: shop-1}},
			{record: good, expr: vector(1), labels: {ns: shop-1}}`)
		time.Sleep(time.Minute)
		for _, owner := range []string{"a", "shop"} {
			for _, r := range f.status(owner).Rules {
				require.Equal(t, r.Name != "good", strings.Contains(r.Err, "outside the owner's scope"), "%s: %+v", owner, r)
				require.Empty(t, r.Alerts)
			}
		}
		require.Empty(t, f.told("Bad"))
		f.kill(0)
		require.Len(t, f.written, 2)
	})
}

func TestScopeChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTeams(t, 1)
		f.set("a", "g", `{record: r, expr: vector(1)}, {alert: A, expr: vector(1), for: 5m}, {alert: Early, expr: vector(1), labels: {env: prod}}`)
		f.set("a", "h", `{alert: Missing, expr: missing}`)
		time.Sleep(6 * time.Minute)

		changed := time.Now()
		f.mu.Lock()
		f.answers["missing"] = func(at int64) (promql.Vector, error) { // Senders take a while to write with the new label.
			if at > changed.UnixMilli() && at < changed.Add(45*time.Second).UnixMilli() {
				return promql.Vector{{Metric: labels.FromStrings("env", "prod", "team", "a")}}, nil
			}
			return nil, nil
		}
		f.mu.Unlock()
		f.setUser("a", labels.FromStrings("env", "prod", "team", "a"))
		time.Sleep(2 * time.Minute)
		require.Equal(t, []string{`{alertname="A", env="prod", team="a"}`}, f.sentSince("A", changed), "it fires with the new label")
		require.Len(t, f.sentSince("Early", changed), 1)
		require.Empty(t, f.told("Missing"))

		changed = time.Now()
		f.setUser("a", labels.FromStrings("team", "c"))
		require.Empty(t, f.status("a").Rules[1].Alerts, "alerts outside the scope are hidden at once")
		time.Sleep(2 * time.Minute)
		require.Empty(t, f.sentSince("A", changed))
		require.Equal(t, alert.Pending, f.status("a").Rules[1].Alerts[0].State)
		require.Empty(t, f.status("a").Rules[0].Err)
		age, _ := f.latest(`{__name__="r", team="c"}`)
		require.Less(t, age, 20*time.Second)
	})
}

func TestGroupsOfARemovedOwnerPause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTeams(t, 3)
		f.set("a", "g", `{record: r, expr: vector(1)}, {alert: A, expr: vector(1), for: 1m}`)
		time.Sleep(2 * time.Minute)
		node := f.status("a").Node
		for pause, want := range map[time.Duration]alert.State{time.Minute: alert.Firing, 10 * time.Minute: alert.Pending} {
			removed := time.Now()
			f.users.Delete("a")
			time.Sleep(pause)
			require.True(t, f.status("a").Paused)
			require.Equal(t, []rules.Key{{Owner: "a", Namespace: "ns", Name: "g"}}, f.nodes[1].Paused())
			require.Empty(t, f.sentSince("A", removed))
			require.Equal(t, node, f.status("a").Node, "the node does not count as stalled")

			f.setUser("a", labels.FromStrings("team", "a"))
			time.Sleep(20 * time.Second)
			require.Empty(t, f.nodes[1].Paused())
			require.Equal(t, want, f.status("a").Rules[1].Alerts[0].State, pause)
			for _, at := range f.timestamps(`{__name__="r", team="a"}`) {
				since := time.UnixMilli(at).Sub(removed)
				require.False(t, since > 0 && since < pause-arrives-time.Second, "the pause is not made up for")
			}
			time.Sleep(2 * time.Minute)
		}
	})
}

// The alerts of a group that is restored before its owner is configured continue once it is.
func TestRestoreBeforeTheOwner(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, backup := newTeams(t, 1), time.Now().Add(-72*time.Hour)
		ls := labels.FromStrings("__name__", "ALERTS_FOR_STATE", "alertname", "A", "team", "c")
		require.NoError(t, f.append(t.Context(), []ruler.Sample{{Labels: ls, At: backup.UnixMilli(), Value: float64(backup.Add(-time.Hour).Unix())}}))
		s := ledger.Source{Owner: "c", Namespace: "ns", Name: "g", YAML: "{name: g, interval: 10s, rules: [{alert: A, expr: vector(1), for: 10m}]}"}
		_, err := f.nodes[0].RestoreGroup(t.Context(), s, backup.UnixMilli())
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.True(t, f.status("c").Paused)
		f.setUser("c", labels.FromStrings("team", "c"))
		time.Sleep(20 * time.Second)
		require.Len(t, f.told("A"), 1)
	})
}

func TestSlowGroupsOfOneOwner(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newTeams(t, 1)
		for i := range 40 {
			f.set("a", fmt.Sprint("g", i), `{record: slow, expr: hangs}`)
		}
		f.set("b", "g", `{record: r, expr: vector(1)}`)
		time.Sleep(90 * time.Second)
		age, _ := f.latest(`{__name__="r", team="b"}`)
		require.Less(t, age, 20*time.Second)
	})
}

func TestRuleAPIWithOwners(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, mux := newTeams(t, 1), http.NewServeMux()
		for _, r := range f.nodes[0].Routes() {
			mux.Handle(r.Pattern, r.Handler)
		}
		users := map[string]*scope.User{"admin": {Name: "admin", Admin: true}, "plain": {Name: "plain"}}
		for _, name := range []string{"a", "b"} {
			users[name] = &scope.User{Name: name, Scope: scope.New(labels.FromStrings("team", name), nil)}
		}
		for _, tc := range []struct {
			user, request string
			status        int
			has, lacks    string
		}{
			{"a", "POST /ns", 202, "", ""},
			{"b", "GET ", 200, "{}", ""},
			{"b", "GET /ns/g", 404, "", ""},
			{"b", "DELETE /ns", 404, "", ""},
			{"plain", "DELETE /ns", 404, "", ""},
			{"b", "GET /ns?owner=a", 403, "its own", ""},
			{"b", "GET /ns?owner=nobody", 403, "its own", ""},
			{"b", "POST /ns?owner=a", 403, "", ""},
			{"b", "POST /ns?owner=b", 202, "", ""},
			{"b", "GET ?owner=*", 200, "by_b", "by_a"},
			{"plain", "POST /ns", 202, "", ""},
			{"plain", "GET ", 200, "by_plain", "by_a"},
			{"plain", "GET /ns/g?owner=a", 200, "by_a", "owner"},
			{"plain", "GET /ns?owner=*", 200, "- owner: a\n", ""},
			{"plain", "DELETE /ns?owner=a", 403, "admin", ""},
			{"admin", "DELETE /ns?owner=*", 400, "", ""},
			{"admin", "DELETE /ns?owner=%zz", 400, "", ""},
			{"admin", "POST /ns?owner=nobody", 400, "not a user", ""},
			{"admin", "POST /ns?owner=a", 202, "", ""},
			{"a", "GET /ns/g", 200, "by_admin", ""},
			{"none", "DELETE /ns/g?owner=a", 202, "", ""},
			{"admin", "GET ?owner=*", 200, "by_b", "by_admin"},
		} {
			method, path, _ := strings.Cut(tc.request, " ")
			body := strings.NewReader("{name: g, rules: [{record: by_" + tc.user + ", expr: vector(1)}]}")
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, httptest.NewRequestWithContext(scope.WithUser(t.Context(), users[tc.user]), method, "/config/v1/rules"+path, body))
			require.Equal(t, tc.status, w.Code, "%+v: %s", tc, w.Body)
			require.Contains(t, w.Body.String(), tc.has, tc)
			if tc.lacks != "" {
				require.NotContains(t, w.Body.String(), tc.lacks, tc)
			}
		}

		f.kill(0)
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequestWithContext(scope.WithUser(t.Context(), users["b"]), http.MethodDelete, "/config/v1/rules/ns", nil))
		require.Equal(t, "the change is not confirmed, but may still take effect\n", w.Body.String())
	})
}
