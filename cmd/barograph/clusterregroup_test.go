package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/storage/base/envelope"
)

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
