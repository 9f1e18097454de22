package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	shortRetention = "storage: {tsdb: {retention: {time: 10d, size: 1GB}}}"
	yearRetention  = "storage: {tsdb: {retention: {time: 1y}}}"
)

func (r *running) requireRetention(want string) {
	r.t.Helper()
	_, text := r.do(http.MethodGet, "/api/v1/status/runtimeinfo", "")
	require.Contains(r.t, text, `"storageRetention":"`+want+`"`)
}

// writeAged writes a sample of the metric aged that is some days old, and returns the status.
func (r *running) writeAged(days int) int {
	resp, _ := r.do(http.MethodPost, "/api/v1/import/prometheus", fmt.Sprintf("aged 1 %d\n", time.Now().AddDate(0, 0, -days).UnixMilli()))
	return resp.StatusCode
}

func TestOnlyAConfirmedRetentionDeletesAtOnce(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "")
	cfg.Values = map[string]string{"storage.retention": ""}
	opened := make(chan *storage.DB, 1)
	cfg.opened = func(db *storage.DB) { opened <- db }
	r := start(t, cfg)
	restart := func(file string) {
		require.NoError(t, r.stop())
		put(t, cfg, "barograph.yml", file)
		r = start(t, cfg)
	}
	// survives runs the maintenance of the time when the storage trusts its clock.
	survives := func() bool {
		db := <-opened
		db.Maintain(t.Context(), time.Now())
		db.Maintain(t.Context(), time.Now().Add(3*time.Hour))
		_, text := r.do(http.MethodGet, "/api/v1/query?query=aged[1y]", "")
		return strings.Contains(text, `"aged"`)
	}

	// A longer retention needs no restart.
	require.Equal(t, http.StatusBadRequest, r.writeAged(90))
	r.reloadWith(yearRetention)
	require.Equal(t, http.StatusOK, r.writeAged(90))
	require.True(t, survives())

	// Without the setting, a rule may still be as long as the recorded time.
	restart("barograph: {retention: {rules: [{match: other, keep: 100d}]}}")
	require.True(t, survives())
	require.Contains(t, r.problem("retention-recorded").Text, "keeps samples for 1y")
	for path, want := range map[string]string{"flags": `"storage.retention":"1y"`, "config": `time: 1y\n`, "retention": `"general":"1y"`} {
		_, text := r.do(http.MethodGet, "/api/v1/status/"+path, "")
		require.Contains(t, text, want)
	}

	restart("storage: {tsdb: {retention: 15d}}")
	require.True(t, survives())
	require.Contains(t, r.problem("retention-invalid").Text, "line 1: storage.tsdb.retention")

	restart(shortRetention)
	require.True(t, survives())
	p := r.problem("retention-shortened")
	require.Regexp(t, `shortens from 1y to 10d\. It will then delete or downsample its samples from 20\S+ to 20`, p.Text)
	require.Contains(t, p.Mend, "--storage.retention-confirm=10d")

	require.NoError(t, cfg.Storage.RetentionConfirm.Set("10d"))
	restart(shortRetention)
	require.False(t, survives())
}

func TestPrometheusRetentionOnNewData(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, shortRetention)
	r := start(t, cfg)
	r.requireRetention("10d or 1GiB")
	r.problem("")
	r.reloadWith("storage: {tsdb: {retention: {time: 5d, size: 0}}}")
	require.Contains(t, r.problem("retention-needs-restart").Text, "keeps samples for 10d, although its configuration now says 5d")
	require.NoError(t, r.stop())
	start(t, cfg).requireRetention("5d")
}

// Nothing that descends from a data directory of a release that ignored the key deletes more because of it.
func TestPrometheusRetentionAfterAnUpgrade(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cfg := testConfig(t, "")
	require.NoError(t, start(t, cfg).stop())
	for _, name := range []string{"retention", "build/marker-retention"} {
		require.NoError(t, os.Remove(filepath.Join(cfg.Storage.Path, name)))
	}
	put(t, cfg, "barograph.yml", shortRetention)
	unconfirmed := func(r *running) *running {
		require.Contains(t, r.problem("retention-unconfirmed").Mend, "--storage.retention-confirm=10d,1GiB")
		r.requireRetention("30d")
		return r
	}
	require.NoError(t, unconfirmed(start(t, cfg)).stop())
	cfg.Cluster = clusterOfOne("old")
	unconfirmed(start(t, cfg))

	joins := testConfig(t, shortRetention+"\nbarograph: {"+quiet+"}")
	joins.Name, joins.Cluster = "new", clusterOfOne("old")
	joins.Cluster.Join = []string{cfg.Cluster.GossipAddress}
	unconfirmed(start(t, joins))
}

func TestJoiningNodeTakesTheClustersRetention(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	cfg := testConfig(t, yearRetention)
	cfg.Cluster = clusterOfOne("year")
	require.Equal(t, http.StatusOK, start(t, cfg).writeAged(90))

	joins := testConfig(t, "barograph: {retention: {rules: [{match: a, keep: 100d}, {match: b, keep: 2y}]}}")
	joins.Name, joins.Cluster = "new", clusterOfOne("year")
	joins.Cluster.Join = []string{cfg.Cluster.GossipAddress}
	r := start(t, joins)
	require.Equal(t, "new", r.problem("retention-recorded").Node)
	r.requireRetention("1y")
	require.Contains(t, r.problem("retention-invalid").Text, "rule 2 of barograph.retention.rules")

	db := r.node.membership.Load().db
	require.Eventually(t, func() bool {
		oldest, ok := db.Extent().Oldest[0]
		return ok && oldest < time.Now().AddDate(0, 0, -89).UnixMilli()
	}, 2*time.Minute, 100*time.Millisecond, "the node copies samples that are older than the default retention")
}
