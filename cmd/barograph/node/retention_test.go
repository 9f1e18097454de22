package node

import (
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
)

const shortRetention = "storage: {tsdb: {retention: {time: 10d, size: 1GB}}}"

func (r *running) requireRetention(want string) {
	r.t.Helper()
	_, text := r.do(http.MethodGet, "/api/v1/status/runtimeinfo", "")
	require.Contains(r.t, text, `"storageRetention":"`+want+`"`)
}

func requireRestart(t *testing.T, cfg Config) {
	t.Helper()
	n, err := New(cfg)
	require.NoError(t, err)
	require.ErrorIs(t, n.Run(t.Context()), ErrRestart)
}

func TestPrometheusRetentionOnNewData(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, shortRetention)
	requireRestart(t, cfg)
	r := start(t, cfg)
	r.requireRetention("10d or 1GiB")
	r.problem("")
	r.reloadWith("storage: {tsdb: {retention: {time: 5d}}}")
	require.Contains(t, r.problem("retention-needs-restart").Text, "keeps samples for 10d or 1GiB, although its configuration now says 5d")
	require.NoError(t, r.stop())
	start(t, cfg).requireRetention("5d")
}

// Nothing that descends from a data directory of an earlier release deletes more because of the key.
func TestPrometheusRetentionAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "")
	cfg.protocol = protocol.Release030
	require.NoError(t, start(t, cfg).stop())
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte(shortRetention), 0o600))
	cfg.protocol = 0
	unconfirmed := func(r *running) *running {
		r.requireRetention("30d")
		require.Contains(t, r.problem("retention-unconfirmed").Text, "storage.tsdb.retention says 10d or 1GiB")
		return r
	}
	require.NoError(t, unconfirmed(start(t, cfg)).stop())
	cfg.Cluster = clusterOfOne("old")
	first := unconfirmed(start(t, cfg))

	// The new node has run alone, where the key applied.
	joins := testConfig(t, shortRetention+"\nbarograph: {"+quiet+"}")
	requireRestart(t, joins)
	joins.Name, joins.Cluster = "new", clusterOfOne("old")
	joins.Cluster.Join = []string{cfg.Cluster.GossipAddress}
	require.NoError(t, unconfirmed(start(t, joins)).stop())

	first.reloadWith(shortRetention + "\nbarograph: {retention: {time: 10d, size: 1GB}}")
	first.problem("retention-needs-restart")
}
