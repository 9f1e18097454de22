package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

type record = map[string]any

// fixture serves all audited routes. Its logger has the level error.
type fixture struct {
	*Log
	t   *testing.T
	mux http.ServeMux
	// user, status and response apply to the next requests.
	user     *scope.User
	status   int
	response string

	outputMu sync.Mutex
	output   bytes.Buffer
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, status: http.StatusOK}
	f.Log = New(Options{Logger: slog.New(slog.NewJSONHandler(f, &slog.HandlerOptions{Level: slog.LevelError}))})
	for pattern := range actions {
		f.mux.Handle(pattern, f.Handler(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			Identify(r.Context(), f.user)
			if outcomeOf(f.status) != denied {
				_, err := io.Copy(io.Discard, r.Body)
				require.NoError(t, err)
			}
			w.WriteHeader(f.status)
			fmt.Fprint(w, f.response)
		})))
	}
	return f
}

func (f *fixture) Write(p []byte) (int, error) {
	f.outputMu.Lock()
	defer f.outputMu.Unlock()
	return f.output.Write(p)
}

func (f *fixture) send(method, target, body string, header ...string) {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	f.mux.ServeHTTP(httptest.NewRecorder(), r)
}

// records returns those that were written since the last call.
func (f *fixture) records() (all []record) {
	f.outputMu.Lock()
	defer f.outputMu.Unlock()
	for line := range strings.Lines(f.output.String()) {
		var r record
		require.NoError(f.t, json.Unmarshal([]byte(line), &r))
		require.Equal(f.t, "Audit", r["msg"])
		for _, key := range []string{"time", "level", "msg"} {
			delete(r, key)
		}
		all = append(all, r)
	}
	f.output.Reset()
	return all
}

func (f *fixture) only() record {
	all := f.records()
	require.Len(f.t, all, 1)
	return all[0]
}

// run runs the log until the returned function is called.
func (f *fixture) run() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	running.Go(func() { f.Run(ctx) })
	return func() { cancel(); running.Wait() }
}

func TestSubjects(t *testing.T) {
	var parts strings.Builder
	form := multipart.NewWriter(&parts)
	require.NoError(t, form.WriteField("node", "n2"))
	require.NoError(t, form.Close())

	for _, c := range []struct {
		method, target, body, response string
		header                         []string
		want                           record
	}{
		{
			method: "POST", target: "/config/v1/rules/a%2Fb?owner=shop", body: "name: g&owner=x",
			want: record{"action": "set_rule_group", "namespace": "a/b", "owner": "shop"},
		},
		{method: "DELETE", target: "/config/v1/rules/a/g", want: record{"action": "delete_rule_group", "namespace": "a", "group": "g"}},
		{
			method: "PUT", target: "/api/v1/admin/tsdb/delete_series?match[]=a&start=1&token=secret", body: "match[]=b&start=2",
			want: record{"action": "delete_series", "match": []any{"b", "a"}, "start": "2"},
		},
		{
			method: "POST", target: "/api/v1/cluster/drain", body: parts.String(), header: []string{"Content-Type", form.FormDataContentType()},
			want: record{"action": "drain", "node": "n2"},
		},
		{
			method: "POST", target: "/api/v1/admin/tsdb/snapshot", response: `{"data":{"name":"s1"}}`, header: []string{"X-Forwarded-For", "198.51.100.7"},
			want: record{"action": "snapshot", "snapshot": "s1", "forwarded_for": "198.51.100.7"},
		},
		{
			method: "POST", target: "/api/v1/import/catalog", response: `{"ruleGroups":{"added":3},"pushedGroups":{"added":1}}`,
			want: record{"action": "import_catalog", "rule_groups": 3.0, "pushed_groups": 1.0},
		},
	} {
		f := newFixture(t)
		f.user, f.response = &scope.User{Name: "ops", Tenant: "eu"}, c.response
		f.send(c.method, c.target, c.body, c.header...)
		c.want["user"], c.want["tenant"], c.want["address"], c.want["outcome"], c.want["status"] = "ops", "eu", "192.0.2.1:1234", "success", 200.0
		require.Equal(t, c.want, f.only())
	}
}

func TestOutcomes(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		status            int
		response, outcome string
		err               any
	}{
		{http.StatusUnauthorized, "no user secret", "denied", nil},
		{http.StatusForbidden, "disabled\n", "denied", "disabled"},
		{http.StatusNotFound, `{"status":"error","error":"no such node"}`, "rejected", "no such node"},
		{http.StatusServiceUnavailable, "no quorum", "failed", "no quorum"},
	} {
		f.status, f.response = c.status, c.response
		f.send("POST", "/api/v1/cluster/drain", "")
		r := f.only()
		require.Equal(t, []any{"anonymous", c.outcome, c.err}, []any{r["user"], r["outcome"], r["err"]})
	}

	panics := f.Handler("POST /-/quit", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("bug") }))
	require.Panics(t, func() { panics.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/-/quit", nil)) })
	require.Equal(t, "failed", f.only()["outcome"])

	f.Signal(Reload, "SIGHUP", nil, errors.New("bad file"))
	require.Equal(t, record{"action": "reload", "signal": "SIGHUP", "outcome": "failed", "err": "bad file"}, f.only())
}

func TestOnlyVerifiedNamesAreLogged(t *testing.T) {
	f := newFixture(t)
	for verified, want := range map[bool]string{false: "anonymous", true: "me"} {
		f.opts.BasicAuthVerified = func() bool { return verified }
		f.send("POST", "/-/reload", "", "Authorization", "Basic bWU6c2VjcmV0")
		require.Equal(t, record{"action": "reload", "user": want, "address": "192.0.2.1:1234", "outcome": "success", "status": 200.0}, f.only())
	}
}

func TestTextIsBounded(t *testing.T) {
	f := newFixture(t)
	target := "/api/v1/admin/tsdb/delete_series?" + strings.Repeat("match[]="+strings.Repeat("x", 2000)+"&", 150)
	f.send("POST", target, "")
	r := f.only()
	require.Len(t, r["match"], wide.values)
	require.Equal(t, strings.Repeat("x", wide.bytes)+"…", r["match"].([]any)[0])
	require.EqualValues(t, 50, r["match_omitted"])

	f.status, f.response = http.StatusForbidden, strings.Repeat("y", 1<<20)
	f.send("POST", target, "", "X-Forwarded-For", strings.Repeat("z", 5000))
	require.Less(t, f.output.Len(), 2000)
}

func TestFloodIsSummarized(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		defer f.run()()
		flood := func(user *scope.User, status int) int {
			f.user, f.status = user, status
			for range 100 {
				f.send("POST", "/api/v1/cluster/remove", "")
			}
			return len(f.records())
		}
		ops := &scope.User{Name: "ops"}
		require.Equal(t, maxUnsuccessful, flood(nil, http.StatusUnauthorized))
		require.Equal(t, 0, flood(nil, http.StatusUnauthorized))
		require.Equal(t, 100, flood(nil, http.StatusOK))
		require.Equal(t, 100, flood(ops, http.StatusServiceUnavailable), "these may have taken effect")
		require.EqualValues(t, 180, testutil.ToFloat64(f.metrics.suppressed))

		synctest.Sleep(interval)
		require.Equal(t, record{"action": "suppressed", "user": "anonymous", "outcome": "denied", "status": 401.0, "requests": 180.0}, f.only())
		require.Equal(t, maxUnsuccessful, flood(nil, http.StatusUnauthorized))
		require.Equal(t, maxUnsuccessful, flood(nil, http.StatusServiceUnavailable))
		require.Equal(t, maxUnsuccessful, flood(ops, http.StatusForbidden), "a flood must not hide other users")
	})
}

func TestImportIsSummarized(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFixture(t)
		stop := f.run()
		f.user = &scope.User{Name: "ops"}
		send := func(status int) {
			f.status = status
			f.send("POST", "/api/v1/import/chunks", "12345")
		}
		send(http.StatusServiceUnavailable)
		require.Equal(t, "failed", f.only()["outcome"])
		send(http.StatusOK)
		require.Equal(t, record{"action": "import_chunks", "user": "ops", "address": "192.0.2.1", "outcome": "started"}, f.only())
		send(http.StatusForbidden)
		require.Equal(t, "denied", f.only()["outcome"])
		send(http.StatusServiceUnavailable)
		for range 700 {
			time.Sleep(time.Second)
			send(http.StatusOK)
		}
		require.Equal(t, "running", f.only()["outcome"])

		time.Sleep(2 * interval)
		require.Equal(t, record{
			"action": "import_chunks", "user": "ops", "address": "192.0.2.1", "outcome": "ended",
			"requests": 702.0, "unsuccessful": 1.0, "bytes": 701 * 5.0, "duration": float64(700 * time.Second),
		}, f.only())

		for i := range 2 * maxImports {
			f.countImport(actions["POST /api/v1/import/chunks"], caller{user: "ops", host: fmt.Sprint(i)}, 1, true)
		}
		require.Len(t, f.records(), maxImports+1)
		stop()
		require.Len(t, f.records(), maxImports+1, "pending totals must be logged at shutdown")
	})
}
