package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/storage/base/envelope"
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

// A single node has no URLs of a cluster, and the commands say so. Another program without these URLs is not mistaken
// for a single node.
func TestClusterCommandsWithoutCluster(t *testing.T) {
	healthy := "Barograph is healthy."
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/-/healthy" {
			http.NotFound(w, r)
			return
		}
		_, _ = io.WriteString(w, healthy)
	}))
	defer server.Close()
	var out, errs bytes.Buffer
	require.Equal(t, 1, run([]string{"cluster", "status", "--url=" + server.URL}, cli.Streams{Out: &out, Err: &errs}))
	require.Contains(t, errs.String(), "is not in a cluster: it was started without --cluster.name")
	healthy = "Prometheus Server is Healthy."
	errs.Reset()
	require.Equal(t, 1, run([]string{"cluster", "status", "--url=" + server.URL}, cli.Streams{Out: &out, Err: &errs}))
	require.Contains(t, errs.String(), "404 Not Found")
}

func TestStatusOfAFinalizedStandaloneNode(t *testing.T) {
	node := serving(t, t.TempDir())

	code, out, errOut := do("cluster", "status", "--url="+node.url)
	require.Zero(t, code, errOut)
	require.Contains(t, out, "This node is standalone.")
	require.Contains(t, out, "The data needs release")

	code, out, errOut = do("cluster", "status", "--format=json", "--url="+node.url)
	require.Zero(t, code, errOut)
	require.Contains(t, out, `"finalized": true`)
}

// TestStatusOfASingleNodeStandby has a node without a cluster, which is a copy.
func TestStatusOfASingleNodeStandby(t *testing.T) {
	until := time.Now().UTC().Format(time.RFC3339)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/-/healthy":
			_, _ = io.WriteString(w, "Barograph is healthy.")
		case "/api/v1/status/nodes":
			_, _ = io.WriteString(w, `{"status":"success","data":{"copy":{"region":"shanghai","follows":["http://sh-1:11013"],"until":"`+until+`","owedSeconds":0}}}`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	var out, errs bytes.Buffer
	require.Zero(t, run([]string{"cluster", "status", "--url=" + server.URL}, cli.Streams{Out: &out, Err: &errs}), errs.String())
	require.Contains(t, out.String(), "This node is a standby of region shanghai (http://sh-1:11013). It has its samples up to "+until)
	require.NotContains(t, out.String(), "replication factor")
}

func TestRegroupCommand(t *testing.T) {
	plan := cluster.RegroupPlan{Layout: "scattered", Replicas: 30, Bytes: 3 << 30, SharingPairs: 12, GroupedPairs: 6, Nodes: []cluster.RegroupNode{
		{Name: "a", Replicas: 10, Bytes: 1 << 30},
		{Name: "b", Replicas: 20, Bytes: 2 << 30, Disk: &cluster.Disk{Free: 1 << 30, Total: 8 << 30}},
	}}
	status, upgraded := someStatus(time.Now()), true
	var posts []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPost:
			posts = append(posts, r.URL.Path)
			envelope.Respond(w, nil)
		case r.URL.Path == "/api/v1/cluster/regroup" && upgraded:
			envelope.Respond(w, plan)
		case r.URL.Path == "/api/v1/cluster/status":
			envelope.Respond(w, status)
		case r.URL.Path == "/-/healthy":
			_, _ = w.Write([]byte("Barograph is healthy."))
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	do := func(code int, args ...string) string {
		var out bytes.Buffer
		posts = nil
		require.Equal(t, code, run(append([]string{"cluster"}, append(args, "--url="+server.URL)...), cli.Streams{Out: &out, Err: &out}), out.String())
		return out.String()
	}

	require.Equal(t, `Regrouping copies 30 replicas, about 3GiB. Afterwards 6 pairs of nodes share shards, instead of 12.

NODE  RECEIVES  SIZE  FREE DISK
a     10        1GiB  -
b     20        2GiB  1GiB (not enough)

Nothing was changed. To start: barograph cluster regroup --start --url=`+server.URL+"\n", do(0, "regroup"))
	require.Empty(t, posts)

	require.Regexp(t, "(?s)about 3GiB.*continues in the background", do(0, "regroup", "--start"))
	require.Equal(t, []string{"/api/v1/cluster/regroup"}, posts)

	var got cluster.RegroupPlan
	require.NoError(t, json.Unmarshal([]byte(do(0, "regroup", "--pause", "--format=json")), &got))
	require.Equal(t, []string{"/api/v1/cluster/regroup/pause"}, posts)
	require.Equal(t, "paused", got.Layout)
	require.Equal(t, plan.Nodes, got.Nodes)

	require.Contains(t, do(1, "regroup", "--start", "--pause"), "either --start or --pause")
	require.Empty(t, posts)

	require.NotContains(t, do(0, "status"), "regroup")
	status.RegroupRecommended = true
	require.Contains(t, do(0, "status"), "$ barograph cluster regroup --url=")
	status.Layout = "paused"
	require.Contains(t, do(0, "status"), "$ barograph cluster regroup --start --url=")

	upgraded = false
	require.Contains(t, do(1, "regroup", "--start"), "requires that all nodes are upgraded")
	require.Empty(t, posts)
}
