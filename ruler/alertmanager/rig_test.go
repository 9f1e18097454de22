package alertmanager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// basic groups by alertname, and flushes after 10 seconds and then once a minute.
const basic = `
route: {receiver: hook, group_by: [alertname], group_wait: 10s, group_interval: 1m, repeat_interval: 4h}
global: {resolve_timeout: 100d}
inhibit_rules: [{source_matchers: [alertname=Outage], target_matchers: [severity=warning], equal: [site]}]
receivers: [{name: hook, webhook_configs: [{url: 'http://hooks/hook'}]}]
`

// rig is a cluster in a bubble. Its nodes share one state instead of replicating it, and all receivers are one server.
type rig struct {
	t     testing.TB
	began time.Time
	net   *simnet.Network
	file  string
	// savedFile, disk and memory are the options of the nodes that start from now on.
	savedFile string
	disk      vfs.FS // by default, each has an empty one
	memory    int64
	state     *state.State
	ledger    *ledger.State
	nodes     []*rigNode
	cluster   *peerstest.Cluster

	mu struct {
		sync.Mutex
		rules     []ruler.Alerting
		readTime  time.Duration // of the rules, whenever they have changed
		edits     int
		batchTime time.Duration // that Raft takes for a command of state.BatchBytes
		received  []received
		respond   func(w http.ResponseWriter, r *http.Request) (delivered bool)
	}
}

type received struct {
	at   time.Duration
	path string
	body string
}

type rigNode struct {
	*Alertmanager
	promoted atomic.Bool
	peer     *peerstest.Node
	rig      *rig
	unfit    atomic.Bool
	// blocked is the host that the node can't reach.
	blocked atomic.Value
	// forbidden makes all receivers respond to the node with 403.
	forbidden atomic.Bool
	alarms    atomic.Value
	handler   http.Handler
	stop      func()
}

// newRig returns a rig without nodes and without a network. Its placement has three nodes.
func newRig(t testing.TB) *rig {
	r := &rig{
		t: t, file: filepath.Join(t.TempDir(), "alertmanager.yml"), state: state.New(), ledger: ledger.New(),
		cluster: peerstest.New(&placement.Placement{Nodes: []placement.Node{{ID: peerstest.ID(0)}, {ID: peerstest.ID(1)}, {ID: peerstest.ID(2)}}}),
	}
	r.cluster.SetState(state.Name, r.state)
	return r
}

// inRig runs a test with one node.
func inRig(t *testing.T, config string, test func(*rig)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.began, r.net = time.Now(), simnet.New(1)
		l, err := r.net.Host("hooks").Listen(t.Context(), ":80")
		require.NoError(t, err)
		server := &http.Server{Handler: http.HandlerFunc(r.receive)}
		var serving sync.WaitGroup
		serving.Go(func() { _ = server.Serve(l) })
		defer func() {
			for _, n := range r.nodes {
				n.stop()
			}
			_ = server.Close()
			serving.Wait()
		}()
		r.configure(config)
		r.start()
		time.Sleep(time.Second)
		r.began = time.Now()
		test(r)
	})
}

func (r *rig) configure(text string) { require.NoError(r.t, os.WriteFile(r.file, []byte(text), 0o600)) }

var rigUsers = map[string]*scope.User{
	"blue":  {Name: "blue", Scope: scope.New(labels.FromStrings("team", "blue"), nil)},
	"green": {Name: "green", Scope: scope.New(labels.FromStrings("team", "green"), nil)},
	"both":  {Name: "both", Scope: scope.New(labels.EmptyLabels(), []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "team", "blue|green")})},

	"admin":         {Name: "admin", Admin: true},
	"tenants/blue":  {Name: "tenants", Tenant: "blue", Scope: scope.New(labels.FromStrings("team", "blue"), nil)},
	"tenants/green": {Name: "tenants", Tenant: "green", Scope: scope.New(labels.FromStrings("team", "green"), nil)},
}

func rigUser(owner string) (*scope.User, bool) { return rigUsers[owner], rigUsers[owner] != nil }

// start adds a node.
func (r *rig) start() *rigNode {
	n := &rigNode{rig: r, peer: r.cluster.Add()}
	n.Alertmanager = New(Options{
		FS: cmp.Or[vfs.FS](r.disk, vfs.NewMem()), AlarmFile: rigAlarmFile,
		File: r.file, SavedFile: r.savedFile, Memory: r.memory, ExternalURL: &url.URL{Scheme: "http", Host: "barograph", Path: "/"},
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			if n.peer.Down() {
				return nil, errors.New("the node is dead")
			}
			host, port, _ := net.SplitHostPort(addr)
			if n.blocked.Load() == host {
				return nil, errors.New("no route to host")
			}
			from := "node"
			if n.forbidden.Load() {
				from = "stranger"
			}
			return r.net.Host(from).Dial(ctx, net.JoinHostPort(r.net.Host("hooks").IP().String(), port))
		},
	})
	n.Apply(Settings{User: rigUser})
	n.Attach(Cluster{
		Peers: slowRaft{n.peer, r}, State: r.state, Ledger: r.ledger, NodeName: fmt.Sprint("n", len(r.nodes)), Fit: func() bool { return !n.unfit.Load() },
		Alerting: func(*ledger.Group) []ruler.Alerting {
			r.mu.Lock()
			readTime := r.mu.readTime
			r.mu.Unlock()
			time.Sleep(readTime)

			r.mu.Lock()
			defer r.mu.Unlock()
			return r.mu.rules
		},
		Account: func(context.Context, bool) (func(int64) error, func()) {
			return func(int64) error { return nil }, func() {}
		},
		Alarms: func() []Alarm {
			alarms, _ := n.alarms.Load().([]Alarm)
			return alarms
		},
		RoleChanged: n.promoted.Load,
		Audit:       func(context.Context, ...slog.Attr) {},
	})
	mux := http.NewServeMux()
	for _, route := range n.Routes() {
		mux.Handle(route.Pattern, route.Handler)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = n.Run(ctx) })
	tasks.Go(func() { _ = n.WatchAlarms(ctx) })
	n.handler, n.stop = mux, func() {
		cancel()
		tasks.Wait()
		n.peer.SetDown(true)
	}
	r.nodes = append(r.nodes, n)
	return n
}

// slowRaft delays proposals according to their size.
type slowRaft struct {
	*peerstest.Node
	rig *rig
}

func (s slowRaft) Propose(ctx context.Context, name string, command []byte) ([]byte, error) {
	s.rig.mu.Lock()
	batchTime := s.rig.mu.batchTime
	s.rig.mu.Unlock()
	time.Sleep(batchTime * time.Duration(len(command)) / state.BatchBytes)
	return s.Node.Propose(ctx, name, command)
}

func (n *rigNode) dispatches() bool { return n.rig.state.Dispatcher().Node == n.peer.Self().String() }

func (r *rig) receive(w http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	if from, _, _ := net.SplitHostPort(req.RemoteAddr); from == r.net.Host("stranger").IP().String() {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	r.mu.Lock()
	respond, at := r.mu.respond, time.Since(r.began)
	r.mu.Unlock()
	if respond == nil || respond(w, req) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.mu.received = append(r.mu.received, received{at, req.URL.Path, string(body)})
	}
}

func (r *rig) respondWith(f func(http.ResponseWriter, *http.Request) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.respond = f
}

func failWith(status int) func(http.ResponseWriter, *http.Request) bool {
	return func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(status)
		return false
	}
}

func hang(_ http.ResponseWriter, req *http.Request) bool {
	<-req.Context().Done()
	return false
}

// take returns what was received since the last call.
func (r *rig) take() (all []received) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all, r.mu.received = r.mu.received, nil
	return all
}

// expect waits, and requires that webhooks have received some notifications since the last call. Each is a list of the alerts' labels
// id, with + if they fire and - if they are resolved.
func (r *rig) expect(wait time.Duration, want ...string) []received {
	r.t.Helper()
	time.Sleep(wait)
	all := r.take()
	got := []string{}
	for _, one := range all {
		var n struct {
			Alerts []struct {
				Status string
				Labels map[string]string
			}
		}
		require.NoError(r.t, json.Unmarshal([]byte(one.body), &n))
		var ids []string
		for _, a := range n.Alerts {
			ids = append(ids, a.Labels["id"]+map[string]string{"firing": "+", "resolved": "-"}[a.Status])
		}
		slices.Sort(ids)
		got = append(got, strings.Join(ids, " "))
	}
	require.ElementsMatch(r.t, want, got, "after %s", time.Since(r.began))
	return all
}

// do sends a request to the newest node. The user "" has no scope.
func (r *rig) do(user, method, path, body string) (int, string) {
	w := httptest.NewRecorder()
	req := httptest.NewRequestWithContext(scope.WithUser(r.t.Context(), rigUsers[user]), method, "/api/v2/"+path, strings.NewReader(body))
	r.nodes[len(r.nodes)-1].handler.ServeHTTP(w, req)
	return w.Code, w.Body.String()
}

func (r *rig) must(user, method, path, body string) string {
	r.t.Helper()
	status, text := r.do(user, method, path, body)
	require.Equal(r.t, http.StatusOK, status, text)
	return text
}

// get decodes the response to a request.
func get[T any](r *rig, user, path string) (result T) {
	r.t.Helper()
	require.NoError(r.t, json.Unmarshal([]byte(r.must(user, http.MethodGet, path, "")), &result))
	return result
}

// labelsOf reads "id name=value ...". alertname is A by default.
func labelsOf(text string) map[string]string {
	words := strings.Fields(text)
	ls := map[string]string{"id": words[0], "alertname": "A"}
	for _, pair := range words[1:] {
		name, value, _ := strings.Cut(pair, "=")
		ls[name] = value
	}
	return ls
}

func jsonOf(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

func (r *rig) post(user string, more map[string]any, alerts ...string) {
	r.t.Helper()
	var all []map[string]any
	for _, text := range alerts {
		one := map[string]any{"labels": labelsOf(text)}
		maps.Copy(one, more)
		all = append(all, one)
	}
	r.must(user, http.MethodPost, "alerts", jsonOf(all))
}

func (r *rig) fire(alerts ...string) { r.t.Helper(); r.post("", nil, alerts...) }

func (r *rig) resolve(alerts ...string) {
	r.t.Helper()
	r.post("", map[string]any{"endsAt": time.Now()}, alerts...)
}

// silence mutes a label's value, and returns the ID.
func (r *rig) silence(user, name, value string, d time.Duration) string {
	r.t.Helper()
	var result struct{ SilenceID string }
	require.NoError(r.t, json.Unmarshal([]byte(r.must(user, http.MethodPost, "silences", jsonOf(map[string]any{
		"matchers": []map[string]any{{"name": name, "value": value, "isRegex": strings.Contains(value, "|")}}, "endsAt": time.Now().Add(d), "comment": "test",
	}))), &result))
	return result.SilenceID
}

// setRules replaces the alerting rules of the ledger.
func (r *rig) setRules(all ...ruler.Alerting) {
	r.mu.Lock()
	r.mu.rules = all
	r.mu.edits++
	source := ledger.Source{Namespace: "n", Name: "g", YAML: fmt.Sprint(r.mu.edits)}
	r.mu.Unlock()
	r.ledger.Apply((&ledger.Command{Set: &ledger.Set{Source: source}}).Encode())
}

func (r *rig) rule(phase alert.State, alerts ...string) ruler.Alerting {
	rule := ruler.Alerting{Name: "A", Expr: "up == 0"}
	for _, text := range alerts {
		a := &alert.Alert{Labels: labels.FromMap(labelsOf(text)), Annotations: labels.FromStrings("summary", "central"), State: phase, FiredAt: r.began.UnixMilli()}
		if phase == alert.Inactive {
			a.ResolvedAt = time.Now().UnixMilli()
		}
		rule.Alerts = append(rule.Alerts, a)
	}
	return rule
}
