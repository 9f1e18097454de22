package backtest_test

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/backtest"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestPeriods(t *testing.T) {
	f := newFixture(t, backtest.Options{})
	res := f.run("expr=vector(time() % 600) < 300&for=2m&keep_firing_for=60&start=6060&end=1970-01-01T01:53:00Z")
	require.JSONEq(t, `{"status":"running","done":0,"total":20}`, res.lines[0])
	require.JSONEq(t, `{"status":"success","data":{
		"start":6060,"end":6780,"interval":60,"queryOffset":0,"evaluations":13,"failedEvaluations":0,"downsampled":false,"truncated":false,"failures":[],
		"alerts":[{"labels":{"alertname":"Backtest"},"periods":[
			{"state":"pending","start":6060,"end":6120,"value":"0e+00","earlier":true},
			{"state":"firing","start":6120,"end":6360,"value":"1.2e+02"},
			{"state":"pending","start":6600,"end":6720,"value":"0e+00"},
			{"state":"firing","start":6720,"end":6780,"value":"1.2e+02","ongoing":true}]}]}}`, res.lines[len(res.lines)-1])
	require.Equal(t, 20.0, f.metric("evaluations_total", ""))
	require.Equal(t, 1.0, f.metric("requests_total", "success"))
	require.Len(t, f.run("expr=1&start=60&end=60").Data.Alerts, 1, "a scalar is an alert without labels")
}

// The alert fires once its condition holds without a gap. After that only keep_firing_for keeps it firing.
func TestAlertThatFiredLongBeforeTheRange(t *testing.T) {
	const rule = "expr=vector(time()) < 60000 or vector(time() % 120) == 0&for=5m&keep_firing_for=5m"
	f := newFixture(t, backtest.Options{MaxEvaluations: 2000})
	res := f.run(rule + "&start=72000&end=73200")
	require.Empty(t, res.Warnings)
	require.Equal(t, []period{{State: "firing", Start: 72000, End: 73200, Earlier: true, Ongoing: true}}, res.Data.Alerts[0].Periods)

	res = f.run(rule + "&start=720000&end=721200")
	require.Len(t, res.Warnings, 1)
	require.Contains(t, res.Warnings[0], "may already have been firing")
}

func TestPanicFailsOnlyTheBacktest(t *testing.T) {
	var log strings.Builder
	f := newFixture(t, backtest.Options{
		Query:      func(context.Context, backtest.Query) (backtest.Result, error) { panic("an injected bug") },
		MaxRunning: 1, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	for range 2 { // The first one must give up its place.
		require.Equal(t, panics.Err.Error(), f.post(t.Context(), "expr=up&start=600&end=1200").Error)
	}
	require.Equal(t, 2, strings.Count(log.String(), "an injected bug"))
}

func TestBadRequests(t *testing.T) {
	f := newFixture(t, backtest.Options{})
	for params, want := range map[string]string{
		"for=1m":                          `"expr" is required`,
		"expr=up{":                        "parse error",
		"expr=up[5m]":                     "not a range vector",
		"expr=up&for=-1":                  `invalid parameter "for"`,
		"expr=up&interval=0s":             "must be positive",
		"expr=up&start=NaN":               `invalid parameter "start"`,
		"expr=up&end=1e300":               `invalid parameter "end"`,
		"expr=up&start=9&end=8":           "must not be after the end",
		"expr=up&start=61&end=62":         "contains no evaluation",
		"expr=up&global=perhaps":          `invalid parameter "global"`,
		"expr=up&label[]=severity":        "name=value",
		"expr=up&label[]=__name__=a":      "invalid label name",
		"expr=up&label[]=a={{ $nothing}}": "undefined variable",
		"expr=up&label[]=a=" + strings.Repeat("x", 70_000): "the limit is 65536",
	} {
		res := f.post(t.Context(), params)
		require.Equal(t, http.StatusBadRequest, res.code, "%.50s", params)
		require.Contains(t, res.Error, want)
	}
	require.Equal(t, 14.0, f.metric("requests_total", "invalid"))
}

func TestExistingRules(t *testing.T) {
	var (
		user *scope.User
		last backtest.Query
	)
	f := newFixture(t, backtest.Options{Query: func(ctx context.Context, q backtest.Query) (backtest.Result, error) {
		user, last = scope.UserOf(ctx), q
		return store{}.query(ctx, q)
	}})
	group := []byte("{name: g, rules: [{record: A, expr: vector(0)}, {alert: A, expr: vector(1), for: 1d}, {alert: A, expr: vector(2), labels: {a: b}}]}")
	require.NoError(t, f.ruler.SetGroup(t.Context(), "", "shared", group))
	require.NoError(t, f.ruler.SetGroupMode(t.Context(), "shop", "own", group, rules.Partial))
	const rule = "&rule_group=g&rule_name=A&start=600&end=1200"

	res := f.run("file=shared&rule_index=1" + rule)
	require.Equal(t, map[string]string{"alertname": "A", "a": "b"}, res.Data.Alerts[0].Labels)
	require.Equal(t, "vector(2)", last.Expr)
	require.Nil(t, last.Global)
	res = f.run("file=shared&rule_index=1&expr=vector(3)&label[]=&global=true" + rule)
	require.Equal(t, map[string]string{"alertname": "A"}, res.Data.Alerts[0].Labels)
	require.Equal(t, "vector(3)", last.Expr)
	require.False(t, last.Global.Partial)
	require.Equal(t, http.StatusNotFound, f.post(t.Context(), "file=shared&rule_index=2"+rule).code)

	// The group of an owner is evaluated in the owner's scope, but with the caller's limits.
	admin := &scope.User{Name: "root", Admin: true, Limits: scope.Limits{ConcurrentQueries: 3}}
	res = f.post(scope.WithUser(t.Context(), admin), "file=own&owner=shop"+rule)
	require.Equal(t, "shop", res.Data.Alerts[0].Labels["team"])
	require.Equal(t, &scope.User{Name: "root", Scope: shop.Scope, Limits: admin.Limits}, user)
	require.True(t, last.Global.Partial)

	scoped := scope.WithUser(t.Context(), shop)
	require.Equal(t, "success", f.post(scoped, "file=own"+rule).Status)
	require.Same(t, shop, user)
	require.Equal(t, http.StatusNotFound, f.post(scoped, "file=shared"+rule).code)
	other := scope.WithUser(t.Context(), &scope.User{Name: "other", Scope: shop.Scope})
	require.Equal(t, http.StatusNotFound, f.post(other, "file=own&owner=shop"+rule).code)
	res = f.post(scoped, "expr=vector(1)&label[]=team=payments&start=600&end=1200")
	require.Empty(t, res.Data.Alerts)
	require.Contains(t, res.Data.Failures[0].Error, "outside the owner's scope")
}

func TestLimits(t *testing.T) {
	f := newFixture(t, backtest.Options{MaxEvaluations: 100, MaxAlerts: 3, MaxPeriods: 5})
	for _, params := range []string{"expr=up", "expr=up&start=0&end=60&for=1d", "expr=up&start=0&end=60&for=290y&keep_firing_for=290y"} {
		res := f.post(t.Context(), params)
		require.Equal(t, http.StatusUnprocessableEntity, res.code)
		require.Contains(t, res.Error, "the limit is 100")
	}
	for params, want := range map[string]struct {
		limit string
		end   float64
	}{
		"expr=vector(time()) >= 600&label[]=v={{ $value }}": {"3 alerts", 780},
		"expr=vector(time() % 120) == 0":                    {"5 pending and firing periods", 1200},
	} {
		res := f.run(params + "&start=600&end=3000")
		require.True(t, res.Data.Truncated)
		require.Equal(t, want.end, res.Data.End)
		require.Contains(t, res.Warnings[0], want.limit)
	}
	res := f.post(t.Context(), "expr=vector(time())&label[]=v={{ $value }}&keep_firing_for=10m&start=6000&end=6060")
	require.Contains(t, res.Error, "more than 3 alerts are active")
	require.Equal(t, 6.0, f.metric("requests_total", "limited"))
}

// What a backtest keeps counts in one account, and what it has dropped no longer does.
func TestMemoryAccount(t *testing.T) {
	const room = 2 << 20
	f, long := newFixture(t, backtest.Options{}), strings.Repeat("x", 10_000)
	f.room.Store(room)
	require.Len(t, f.run("expr=vector(1)&start=0&end=60000&label[]=v={{ $value }}"+long).Data.Alerts, 1)
	for name, params := range map[string]string{
		"timeline": "expr=vector(time())&start=0&end=6000&label[]=v={{ $value }}" + long,
		"warm-up":  "expr=vector(time())&start=60000&end=60000&keep_firing_for=5h&label[]=v={{ $value }}" + long,
		"name":     "expr=vector(1)&start=0&end=60&rule_name=" + strings.Repeat(long, 50),
	} {
		require.Contains(t, f.post(t.Context(), params).Error, "the account is full", name)
		require.EqualValues(t, room, f.room.Load(), name)
	}
	require.Equal(t, 3.0, f.metric("requests_total", "limited"))
}

func TestPiecesFitTheLimitsOfQueries(t *testing.T) {
	maxSteps, sent, open := int64(math.MaxInt64), 0, 0
	f := newFixture(t, backtest.Options{Query: func(ctx context.Context, q backtest.Query) (backtest.Result, error) {
		if sent++; (q.End-q.Start)/q.Step >= maxSteps {
			return backtest.Result{}, &backtest.EvalError{Err: errors.New("too many samples"), Limit: true}
		}
		res, err := store{}.query(ctx, q)
		open++
		return backtest.Result{Value: res.Value, Close: func() { open-- }, Downsampled: sent == 2, Infos: []string{"estimated"}}, err
	}})
	res := f.run("expr=vector(1)&end=1000020")
	require.Equal(t, 10081, res.Data.Evaluations)
	require.Less(t, sent, 10)
	require.True(t, res.Data.Downsampled)
	require.Equal(t, []string{"estimated"}, res.Infos)

	maxSteps, sent = 200, 0
	require.Equal(t, res.Data.Alerts, f.run("expr=vector(1)&end=1000020").Data.Alerts)
	require.Less(t, sent, 90)

	maxSteps = 0
	require.Equal(t, "too many samples", f.post(t.Context(), "expr=vector(1)").Error)
	require.Zero(t, open)
}

func TestTemporaryErrorsAndTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		failures, delay := 4, time.Second
		f := newFixture(t, backtest.Options{Query: func(ctx context.Context, q backtest.Query) (backtest.Result, error) {
			if failures--; failures >= 0 {
				return backtest.Result{}, &ruler.TemporaryError{Err: errors.New("a node is down")}
			}
			time.Sleep(delay)
			return store{}.query(ctx, q)
		}})
		res := f.run("expr=vector(1)")
		require.Zero(t, res.Data.FailedEvaluations)
		require.Greater(t, len(res.lines), 5, "progress is reported")
		require.Equal(t, 4.0, f.metric("retries_total", ""))
		failures = 5
		require.Equal(t, "a node is down", f.post(t.Context(), "expr=vector(1)").Error)
		delay = 3 * time.Minute
		require.Contains(t, f.post(t.Context(), "expr=vector(1)").Error, "longer than 10m")
	})
}

// waiting returns a query that signals its start, and lasts until it is canceled.
func waiting(started chan<- struct{}) func(context.Context, backtest.Query) (backtest.Result, error) {
	return func(ctx context.Context, _ backtest.Query) (backtest.Result, error) {
		started <- struct{}{}
		<-ctx.Done()
		return backtest.Result{}, ctx.Err()
	}
}

func TestConcurrentRuns(t *testing.T) {
	started := make(chan struct{})
	f := newFixture(t, backtest.Options{Query: waiting(started), MaxRunning: 2})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running sync.WaitGroup
	for _, caller := range []context.Context{scope.WithUser(ctx, shop), ctx} {
		running.Go(func() { f.post(caller, "expr=up") })
		<-started
		require.Equal(t, http.StatusTooManyRequests, f.post(caller, "expr=up").code)
	}
	require.Equal(t, 2.0, f.metric("running", ""))
	cancel()
	running.Wait()
	require.Equal(t, []float64{0, 2, 2}, []float64{f.metric("running", ""), f.metric("requests_total", "busy"), f.metric("requests_total", "canceled")})
	require.Equal(t, http.StatusBadRequest, f.post(scope.WithUser(t.Context(), shop), "expr=").code, "there is room again")
}

func TestClosingTheConnectionCancels(t *testing.T) {
	started := make(chan struct{})
	f := newFixture(t, backtest.Options{Query: waiting(started)})
	server := httptest.NewServer(f)
	defer server.Close()
	resp, err := server.Client().PostForm(server.URL, url.Values{"expr": {"up"}})
	require.NoError(t, err)
	<-started
	line, err := bufio.NewReader(resp.Body).ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, line, `"running"`)
	require.NoError(t, resp.Body.Close())
	server.Close() // It waits for the handler.
	require.Equal(t, 1.0, f.metric("requests_total", "canceled"))
}
