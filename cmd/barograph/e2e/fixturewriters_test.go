//go:build !race

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The data of each release is finalized, and then goes through every writer of this one.
func TestOldDataMeetsTheNewestWriters(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	t.Run("0.1.0/standalone", func(t *testing.T) {
		beside(t)
		r := fixtureSource{release: release01, standalone: true}.plan(t, fixtureRetention)
		unpackStandalone01(t, r.dir).meetWriters(r, release01)
	})
	t.Run("0.2.0/cluster", func(t *testing.T) {
		beside(t)
		r := planRegion(t, 4, fixtureRetention)
		r.confirmUpgrade()
		unpackCluster02(t, r.dir).meetWriters(r, release02)
	})
	for _, source := range fixtureSources {
		t.Run(source.String(), func(t *testing.T) {
			beside(t)
			r, f := source.unpack(t)
			f.meetWriters(r, source.release)
		})
	}
}

// meetWriters starts the nodes on the fixture of a release. They give its answers until they are downsampled, and the same totals
// afterwards.
func (f fixture) meetWriters(r *region, rel release) {
	require.NoError(r.t, os.MkdirAll(filepath.Join(r.dir, "backup"), 0o755))
	r.configureForFixture(rel, "1h")
	snapshots := r.snapshots()
	r.start()
	f.check(r)
	r.finalize()

	r.writeBesideOldData()
	r.onAllNodes("flush")
	f.check(r)
	r.onAllNodes("seal")
	f.check(r)

	// Exemplars are only in memory and in the WAL, and backups have no metadata.
	maps.DeleteFunc(f.Answers, func(path string, _ json.RawMessage) bool { return strings.Contains(path, "/query_exemplars") })
	r.restartWithoutLoss((*regionNode).kill)
	f.check(r)
	maps.DeleteFunc(f.Answers, func(path string, _ json.RawMessage) bool { return strings.Contains(path, "/metadata") })
	r.checkNextBackup(rel, f.check)

	raw := totalsOf(r.t, r.nodes[0])
	retention := strings.Replace(backupRetention, "5m:60d", "5m:100y", 1)
	r.args[slices.Index(r.args, fixtureRetention)] = retention
	r.args = append(r.args, strings.Replace(retention, "retention=", "retention-confirm=", 1))
	r.restartWithoutLoss(func(n *regionNode) { require.Zero(r.t, n.terminate()) })
	r.downsample()
	raw.check(r)
	r.restartWithoutLoss((*regionNode).kill)
	raw.check(r)
	r.checkNextBackup(rel, raw.check)

	r.checkRecordsOf06()
	require.Equal(r.t, snapshots, r.snapshots(), "no node has taken a rescue snapshot")
}

// finalize finalizes the upgrade, and waits until all nodes know that.
func (r *region) finalize() {
	eventually(r.t, time.Minute, "the upgrade can be finalized", func() bool {
		_, err := r.try(r.nodes[0], "finalize")
		return err == nil
	})
	for _, n := range r.nodes {
		eventually(r.t, time.Minute, n.name+" is finalized", func() bool {
			return nodesStatus(r.t, n).Upgrade.Version == protocol.Release(protocol.Current)
		})
	}
}

// oldestFixtureDay is before the first sample of any fixture.
var oldestFixtureDay = time.Date(2026, time.September, 1, 0, 0, 0, 0, time.UTC)

// writeBesideOldData continues a series of the fixture, and adds another one to each day with old samples, so that its part is rewritten.
func (r *region) writeBesideOldData() {
	var text strings.Builder
	var days struct{ Result model.Matrix }
	path := fmt.Sprintf("/api/v1/query_range?start=%d&end=%d&step=1d&query=%s", oldestFixtureDay.Unix(), time.Now().Unix(),
		url.QueryEscape(`count(last_over_time({__name__=~"`+strings.Join(totalledMetrics, "|")+`"}[1d]))`))
	require.NoError(r.t, json.Unmarshal(dataOf(r.t, r.nodes[0].web, path), &days))
	require.Len(r.t, days.Result, 1)
	for i, end := range days.Result[0].Values {
		for _, before := range []time.Duration{12 * time.Hour, 12*time.Hour - time.Minute, 12*time.Hour - 2*time.Minute} {
			fmt.Fprintf(&text, "beside %d %d\n", i, end.Timestamp.Add(-before))
		}
	}
	text.WriteString("temperature{instance=\"1\"} 99\n")

	r.importText(r.nodes[0], text.String())
	r.allReturn(map[string]int{`temperature{instance="1"}`: 99, "count_over_time(beside[100y])": 3 * len(days.Result[0].Values)})
}

// onAllNodes runs an action of /api/v1/admin/storage.
func (r *region) onAllNodes(action string) {
	r.t.Helper()
	for _, n := range r.nodes {
		status, text := r.send(n, http.MethodPost, "/api/v1/admin/storage/"+action, "", "")
		require.Equal(r.t, http.StatusNoContent, status, "%s on %s: %s", action, n.name, text)
	}
}

// restartWithoutLoss stops all nodes, and then starts them. They forget what they have counted, so it first checks for losses.
func (r *region) restartWithoutLoss(stop func(*regionNode)) {
	r.checkRecordsOf06()
	for _, n := range r.nodes {
		stop(n)
	}
	r.start()
	eventually(r.t, 2*time.Minute, "all nodes have all samples", r.complete)
}

// checkNextBackup backs up, and checks a node into which that is restored.
func (r *region) checkNextBackup(rel release, check func(*region)) {
	r.backUp(r.ownBackup())
	target := r.restoreElsewhere(rel)
	defer target.killAll()
	check(target)
}

func (r *region) snapshots() []string {
	paths, err := filepath.Glob(filepath.Join(r.dir, "n?", "snapshots", "*"))
	require.NoError(r.t, err)
	return paths
}

// totalledMetrics are the floats of all fixtures that nothing keeps writing.
var totalledMetrics = []string{"requests_total", "temperature", "orders_total", "visits_total", "released", "released_total", "beside"}

// totals has the values that downsampling keeps, by function, metric and labels.
type totals map[string]float64

func totalsOf(t *testing.T, n *regionNode) totals {
	end := time.Now().UTC().Truncate(day).Add(2 * day) // The range has whole windows.
	found := totals{}
	for _, metric := range totalledMetrics {
		for _, function := range []string{"count_over_time", "sum_over_time", "max_over_time"} {
			expr := fmt.Sprintf("%s(%s[36500d])", function, metric)
			var data struct{ Result model.Vector }
			require.NoError(t, json.Unmarshal(dataOf(t, n.web, fmt.Sprintf("/api/v1/query?time=%d&query=%s", end.Unix(), expr)), &data))
			for _, s := range data.Result {
				found[expr+s.Metric.String()] = float64(s.Value)
			}
		}
	}
	require.NotEmpty(t, found)
	return found
}

func (want totals) check(r *region) {
	r.t.Helper()
	const rounding = 1e-6 // of sums
	for _, n := range r.nodes {
		require.InDeltaMapValues(r.t, want, totalsOf(r.t, n), rounding, n.name)
	}
}
