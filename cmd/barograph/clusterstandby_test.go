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

func TestStatusOfAStandby(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	text := func(c cluster.StandbyStatus) string {
		var b bytes.Buffer
		require.NoError(t, printStatus(&b, &cluster.Status{Cluster: "x", Region: "shanghai", Standby: &c}, nil, now))
		return b.String()
	}
	require.Contains(t, text(cluster.StandbyStatus{}), "This cluster is a standby of region shanghai, and has not replicated any samples yet.")
	until := now.Add(-42 * time.Second)
	require.Contains(t, text(cluster.StandbyStatus{Until: until}), "It has its samples up to 2026-01-02T03:03:23Z (42s ago).\n")
	require.Contains(t, text(cluster.StandbyStatus{Until: until, BacklogSeconds: 5400}), "(42s ago), and has yet to copy or compare 1h30m0s of history.\n")
	require.Contains(t, text(cluster.StandbyStatus{Until: until, BacklogSeconds: 365 * 86400}), "compare 365 days of history.\n")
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
