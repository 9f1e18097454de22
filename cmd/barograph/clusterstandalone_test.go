package main

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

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

func TestNeverHeardOf(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := someStatus(now)
	s.Nodes = []cluster.NodeStatus{{ID: "id-d", Name: "d", Health: "unknown", State: "active"}}
	var b bytes.Buffer
	require.NoError(t, printStatus(&b, &s, nil, now))
	require.Regexp(t, `d +unknown +- +active`, b.String())
}
