package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
)

func someStatus(now time.Time) cluster.Status {
	return cluster.Status{
		Cluster: "prod", Region: "eu", ClusterID: "r", Self: "id-b", Leader: "id-a", Epoch: 42, Shards: 256, ReplicationFactor: 3,
		Nodes: []cluster.NodeStatus{
			{ID: "id-a", Name: "a", Zone: "z1", Address: "10.0.0.1:11014", Software: "0.2.0", Health: "alive", Since: now.Add(-time.Hour), State: "active", Voter: true, Replicas: 170},
			{ID: "id-b", Name: "b", Zone: "z2", Address: "10.0.0.2:11014", Software: "0.2.0", Health: "alive", Since: now.Add(-time.Minute), State: "active", Voter: true, Replicas: 171, Filling: 2},
			{ID: "id-c", Name: "c\x1b[2J", Zone: "z3", Address: "10.0.0.3:11014", Software: "0.1.0", Health: "dead", Since: now.Add(-90 * time.Second), State: "active"},
		},
	}
}

func TestPrintStatus(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := someStatus(now)
	s.Moving, s.Thin, s.Unwritable = 2, 170, 3
	var b bytes.Buffer
	wrong := []problems.Problem{{Severity: "critical", Since: now.Add(-90 * time.Second), Text: "c\x1b is dead.", Mend: "Have it forgotten:", Command: "barograph cluster remove c"}}
	require.NoError(t, printStatus(&b, &s, wrong, now))
	require.Equal(t, `cluster prod, region eu, epoch 42: 256 shards, replication factor 3

NODE      ZONE  ADDRESS         HEALTH  FOR     STATE   RAFT      SHARDS  COPYING  VERSION  ID
a         z1    10.0.0.1:11014  alive   1h0m0s  active  leader    170     0        0.2.0    id-a
b *       z2    10.0.0.2:11014  alive   1m0s    active  voter     171     2        0.2.0    id-b
c\x1b[2J  z3    10.0.0.3:11014  dead    1m30s   active  follower  0       0        0.1.0    id-c

b  [#############################.]   98%  has 169 of 171 shards; 0 waiting, 2 being copied

2 shard moves are in progress, 0 are waiting

CRITICAL, for 1m30s: c\x1b is dead.
    Have it forgotten:
    $ barograph cluster remove c
`, b.String())

	for _, edit := range []func(*cluster.Status){
		func(s *cluster.Status) { s.Nodes[1].Incompatible = true },
		func(s *cluster.Status) { s.Nodes[1].BringsSamples = true },
		func(s *cluster.Status) { s.Nodes[1].Gaps = make([]cluster.GapStatus, 1) },
		func(s *cluster.Status) { s.ClusterID, s.Waits = "", "waiting for c" },
		func(s *cluster.Status) { s.Leader = "" },
		func(s *cluster.Status) { s.Thin = 1 },
		func(s *cluster.Status) { s.Waiting = 1 },
	} {
		s := someStatus(now)
		b.Reset()
		require.NoError(t, printStatus(&b, &s, nil, now))
		require.True(t, strings.HasSuffix(b.String(), "\n\nAll shards are complete.\n"), b.String())
		edit(&s)
		b.Reset()
		require.NoError(t, printStatus(&b, &s, nil, now))
		require.NotContains(t, b.String(), "whole")
	}

	s = someStatus(now)
	b.Reset()
	require.NoError(t, printStatus(&b, &s, []problems.Problem{{ID: "shards-thin", Text: "Some shards have fewer than 3 replicas."}}, now))
	require.NotContains(t, b.String(), "whole", "the text does not contradict a problem from some seconds ago")
}

func TestCommandsOfProblemsKeepTheirArguments(t *testing.T) {
	for told, want := range map[string]string{
		"rm -r /data/snapshots/a":                                         "rm -r /data/snapshots/a",
		"barograph cluster remove 'n --url=x' --url=http://inner":         "barograph cluster remove 'n --url=x' --url=http://outer",
		"barograph backup now --url=http://inner --start-over":            "barograph backup now --url=http://outer --start-over",
		"barograph import --url=http://inner '/a --url=' && rm -r '/a b'": "barograph import --url=http://outer '/a --url=' && rm -r '/a b'",
	} {
		require.Equal(t, want, withURLFlags(told, " --url=http://outer"))
	}
}

func TestProblemsFromTheStatus(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/cluster/status" {
			http.NotFound(w, r)
			return
		}
		assert.NoError(t, json.NewEncoder(w).Encode(map[string]any{"status": "success", "data": someStatus(time.Now())}))
	}))
	defer server.Close()
	var out, errs bytes.Buffer
	require.Zero(t, run([]string{"cluster", "status", "--url=" + server.URL}, cli.Streams{Out: &out, Err: &errs}), errs.String())
	require.Contains(t, out.String(), "is dead: it does not answer at 10.0.0.3:11014.")
	require.Contains(t, out.String(), "$ barograph cluster remove id-c --url="+server.URL+"\n")
}

func TestClusterCommands(t *testing.T) {
	var asked string
	answer := `{"status":"success"}`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = r.Method + " " + r.URL.Path + " " + r.PostFormValue("node") + " " + r.PostFormValue("force")
		_, _ = io.WriteString(w, answer)
	}))
	defer server.Close()
	var out, errs bytes.Buffer
	do := func(args ...string) int {
		out.Reset()
		errs.Reset()
		return run(append([]string{"cluster"}, append(args, "--url="+server.URL)...), cli.Streams{Out: &out, Err: &errs})
	}
	require.Zero(t, do("drain", "a", "--no-wait"), errs.String())
	require.Equal(t, "POST /api/v1/cluster/drain a false", asked)
	require.Contains(t, out.String(), "Moving all shards of a to other nodes")
	require.Zero(t, do("remove", "b", "--force"), errs.String())
	require.Equal(t, "POST /api/v1/cluster/remove b true", asked)

	answer = `{"status":"error","error":"the node is alive: drain it and stop it first"}`
	require.Equal(t, 1, do("remove", "b"))
	require.Contains(t, errs.String(), "drain it and stop it first")
	answer = "<html>"
	require.Equal(t, 1, do("status"))
	require.Contains(t, errs.String(), "200 OK")

	text, err := json.Marshal(map[string]any{"status": "success", "data": someStatus(time.Now())})
	require.NoError(t, err)
	answer = string(text)
	require.Zero(t, do("status"), errs.String())
	require.Contains(t, out.String(), "All shards are complete.")
	require.Zero(t, do("status", "--format=json"), errs.String())
	var s cluster.Status
	require.NoError(t, json.Unmarshal(out.Bytes(), &s))
	require.Equal(t, uint64(42), s.Epoch)
}

func TestStatusInJSONHasProblems(t *testing.T) {
	config := fileWith(t, "barograph: {notifications: {enabled: false}}")
	code, out, errOut := do("cluster", "status", "--format=json", "--url="+serving(t, t.TempDir(), "--config.file="+config).url)
	require.Zero(t, code, errOut)
	require.Contains(t, out, `"id": "notifications-off"`)
}

// statuses answers requests for the status with these, in order. An empty one is an error.
func statuses(t *testing.T, list ...cluster.Status) *clusterClient {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			_, _ = io.WriteString(w, `{"status":"success"}`)
			return
		}
		if r.URL.Path != "/api/v1/cluster/status" {
			http.NotFound(w, r)
			return
		}
		if !assert.NotEmpty(t, list, "asked once too often") {
			return
		}
		s := list[0]
		if list = list[1:]; s.Cluster == "" {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		assert.NoError(t, json.NewEncoder(w).Encode(map[string]any{"status": "success", "data": s}))
	}))
	t.Cleanup(server.Close)
	return &clusterClient{Target: &cli.Target{URL: server.URL}, node: "b", wait: true, watch: true}
}

// A draining node is followed until it has no shards, also while the queried node restarts.
func TestDrainWaits(t *testing.T) {
	with := func(shards int) cluster.Status {
		s := someStatus(time.Now())
		s.Nodes[1].Replicas, s.Nodes[1].State = shards, "draining"
		return s
	}
	var out, errs bytes.Buffer
	starting := with(0)
	starting.ClusterID = ""
	c := statuses(t, with(10), cluster.Status{}, cluster.Status{}, starting, with(4), with(0))
	require.NoError(t, c.drain(cli.Streams{Out: &out, Err: &errs}))
	require.Contains(t, out.String(), "b has no shards any more")

	alone := with(10)
	alone.Nodes = alone.Nodes[1:2]
	require.ErrorContains(t, statuses(t, alone).drain(cli.Streams{Out: &out, Err: &errs}), "no other node can take its shards")
	require.ErrorContains(t, statuses(t, cluster.Status{}).drain(cli.Streams{Out: &out, Err: &errs}), "502 Bad Gateway")
}

func TestWatchStatus(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	last := someStatus(time.Now())
	last.Epoch = 43
	c := statuses(t, someStatus(time.Now()), cluster.Status{}, last)
	out := &stopper{at: "epoch 43", stop: stop}
	require.NoError(t, c.show(ctx, cli.Streams{Out: out, Err: out}))
	require.Regexp(t, `(?s)epoch 42.*502 Bad Gateway.*Retrying until the node answers.*epoch 43`, out.String())
	require.Error(t, statuses(t, cluster.Status{}).show(t.Context(), cli.Streams{Out: out, Err: out}), "no node has ever answered there")
}

// stopper calls stop when a certain text is written.
type stopper struct {
	bytes.Buffer
	at   string
	stop func()
}

func (s *stopper) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(s.at)) {
		s.stop()
	}
	return s.Buffer.Write(b)
}

func TestPrintGaps(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := someStatus(now)
	s.Nodes[1].Filling = 0
	s.Nodes[0].Gaps = []cluster.GapStatus{{To: &now}, {From: &now}}
	s.Nodes[2].Gaps = make([]cluster.GapStatus, 7)
	var out bytes.Buffer
	require.NoError(t, printStatus(&out, &s, nil, now))
	_, after, _ := strings.Cut(out.String(), "id-c\n")
	all := "c\\x1b[2J may lack samples from the beginning to now\n"
	require.Equal(t, `
a may lack samples from the beginning to 2026-01-02T03:04:05Z
`+strings.Repeat(all, 5)+`c\x1b[2J may lack samples in 2 more time ranges
This is expected while a node is down, and does not mean that samples are lost. Queries for these times read other replicas.
`, after)
}

func TestPrintMoves(t *testing.T) {
	s := &cluster.Status{
		Moving: 40, Waiting: 100,
		Nodes: []cluster.NodeStatus{
			{Name: "n1", Replicas: 140, Leaving: 140},
			{
				Name: "n2", Replicas: 60, Filling: 40, Waiting: 60,
				Copy: &cluster.Filling{Shards: 32, DaysDone: 15, DaysLeft: 15, Bytes: 3 << 30},
			},
		},
	}
	var out bytes.Buffer
	require.NoError(t, printMoves(&out, s))
	require.Equal(t, `
n1                                          140 shards to move away
n2  [##########....................]   33%  has 20 of 120 shards; 60 waiting, 40 being copied (15 of 30 days; 3GiB received)
`, out.String())
	out.Reset()
	s.Nodes[1].Copy.Bytes = 0
	require.NoError(t, printMoves(&out, s))
	require.NotContains(t, out.String(), "0B")
	out.Reset()
	require.NoError(t, printMoves(&out, &cluster.Status{Nodes: s.Nodes[:0]}))
	require.Empty(t, out.String())
}

func TestRemovedNodeIsNotShownAsDead(t *testing.T) {
	var out bytes.Buffer
	s := &cluster.Status{Cluster: "prod", Nodes: []cluster.NodeStatus{{ID: "id-1", Name: "n1", Health: "dead", State: "outside"}}}
	require.NoError(t, printStatus(&out, s, nil, time.Now()))
	require.Regexp(t, `n1 +gone +- +outside +- `, out.String())
}

func TestRemovePrintsWarnings(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"status":"success","warnings":["n3 may have had the last copy"]}`)
	}))
	defer node.Close()
	code, out, errOut := do("cluster", "remove", "n3", "--url="+node.URL)
	require.Equal(t, 0, code)
	require.Equal(t, "n3 is removed\n", out)
	require.Equal(t, "warning: n3 may have had the last copy\n", errOut)
}

func TestFinalizeThroughAnEarlierRelease(t *testing.T) {
	status := cluster.Status{Cluster: "prod", Self: "id-a", Nodes: []cluster.NodeStatus{
		{ID: "id-a", Name: "a", State: "active", Protocol: 1},
		{ID: "id-b", Name: "b", State: "active", Protocol: 2},
	}}
	var out bytes.Buffer
	require.ErrorContains(t, statuses(t, status).finalize(cli.Streams{Out: &out}), "a runs an earlier release than b")
	require.Empty(t, out.String())

	status.Nodes[0].Protocol = 2
	require.NoError(t, statuses(t, status).finalize(cli.Streams{Out: &out}))
	require.Contains(t, out.String(), "The upgrade is finalized.")
}

func TestDrainOfTheRespondingNode(t *testing.T) {
	c := statuses(t, cluster.Status{Cluster: "prod", ClusterID: "id", Self: "id-a", Nodes: []cluster.NodeStatus{
		{ID: "id-a", Name: "a", State: "draining"},
		{ID: "id-b", Name: "b", State: "active", Weight: 1},
	}})
	c.node, c.wait = "a", true

	var out bytes.Buffer
	require.NoError(t, c.drain(cli.Streams{Out: &out, Err: io.Discard}))
	require.Contains(t, out.String(), "barograph cluster remove a --url=URL_OF_ANOTHER_NODE")
}
