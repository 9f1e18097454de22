//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// This file has the data that the fixtures of release 0.8.0 are the first to have: checksums in state files, the recorded ends of the
// WAL and the manifest, a snapshot with its version and coverage, how long backups are kept, a namespace with a slash, the zero
// threshold of OTLP, and a rescue snapshot.

const (
	// fixtureKeep is barograph.backup.keep when a fixture is written, and shorterKeep when it is opened.
	fixtureKeep = "400d"
	shorterKeep = "300d"

	slashedNamespace = "monitoring/node"
	slashedRules     = "name: slashed\nrules: [{alert: Never, expr: 'vector(0) > 1'}]\n"

	// zeroThresholdQuery reads what writeZeroThreshold has written.
	zeroThresholdQuery = "queue_seconds[1d]"
)

// backupSettings returns the key barograph with a backup. It sets keep if the release records that.
func (r release) backupSettings(backup bucket.Config, every, keep string) string {
	keys := fmt.Sprintf("url: %q, every: %s", backup.URL, every)
	if r.since(release08) {
		keys += ", keep: " + keep
	}
	return "barograph:\n  backup: {" + keys + "}\n"
}

// writeZeroThreshold writes an exponential histogram whose zero bucket reaches to 0.25.
func (r *region) writeZeroThreshold(now time.Time) {
	r.writeExponentialHistograms("queue_seconds", otlpCumulative, fmt.Sprintf(`{
		"timeUnixNano":"%d","attributes":[{"key":"instance","value":{"stringValue":"1"}}],
		"count":"5","sum":4,"zeroCount":"3","zeroThreshold":0.25,"positive":{"bucketCounts":["2"]}}`, now.Add(-time.Hour).UnixNano()))
}

// The values of aggregationTemporality in OTLP.
const (
	otlpDelta      = 1
	otlpCumulative = 2
)

// writeExponentialHistograms sends data points in the JSON encoding of OTLP to the first node, which must accept them all.
func (r *region) writeExponentialHistograms(metric string, temporality int, points ...string) {
	body := fmt.Sprintf(`{"resourceMetrics":[{"scopeMetrics":[{"metrics":[
		{"name":%q,"exponentialHistogram":{"aggregationTemporality":%d,"dataPoints":[%s]}}
	]}]}]}`, metric, temporality, strings.Join(points, ","))
	status, text := r.send(r.nodes[0], http.MethodPost, "/api/v1/otlp/v1/metrics", "application/json", body)
	require.Equal(r.t, http.StatusOK, status, text)
	require.NotContains(r.t, text, "rejectedDataPoints")
}

// onlySnapshot returns the path of a node's snapshot, of which it must have exactly one.
func (r *region) onlySnapshot(n *regionNode) string {
	snapshots, err := filepath.Glob(filepath.Join(r.dir, n.name, "snapshots", "*"))
	require.NoError(r.t, err)
	require.Len(r.t, snapshots, 1)
	return snapshots[0]
}

// requireChecksums requires that some JSON files of a node have a checksum.
func (r *region) requireChecksums(n *regionNode, names ...string) {
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(r.dir, n.name, name))
		require.NoError(r.t, err)
		require.Contains(r.t, string(text), `"crc`, name)
	}
}

// requireFormatsOf08 requires that the nodes have really stored what the fixture is meant to have.
func (f fixture) requireFormatsOf08(r *region) {
	first := r.nodes[0]
	require.FileExists(r.t, filepath.Join(r.dir, first.name, "store", "manifest-size"))
	for _, name := range []string{"coverage", "version"} {
		require.FileExists(r.t, filepath.Join(r.onlySnapshot(first), name))
	}

	require.Contains(r.t, f.Rules, slashedNamespace)
	_, answer := f.answerTo(zeroThresholdQuery)
	require.Contains(r.t, answer, `"0.25"`)

	if len(r.nodes) == 1 {
		return
	}
	require.FileExists(r.t, filepath.Join(r.dir, "n3", "wal-end"))
	r.requireChecksums(first, "horizon", "repair.json")
	placement, err := os.ReadFile(filepath.Join(r.dir, first.name, "placement"))
	require.NoError(r.t, err)
	require.EqualValues(r.t, 2, placement[0], "the version with a checksum")
}

// answerTo returns the path and the recorded response of an instant query.
func (f fixture) answerTo(expr string) (path, answer string) {
	for path, answer := range f.Answers {
		if strings.HasSuffix(path, "query="+url.QueryEscape(expr)) {
			return path, string(answer)
		}
	}
	return "", ""
}

// checkRecordsOf08 checks that the cluster knows how long it has kept its backups, and that a new node starts on the snapshot.
func (f fixture) checkRecordsOf08(r *region) {
	eventually(r.t, time.Minute, "the shorter keep waits", func() bool {
		return strings.Contains(r.text(r.nodes[0], "/api/v1/status/problems"), fixtureKeep)
	})

	restored := fixtureSource{standalone: true}.plan(r.t, fixtureRetention)
	n := restored.nodes[0]
	require.NoError(r.t, os.CopyFS(filepath.Join(restored.dir, n.name), os.DirFS(r.onlySnapshot(r.nodes[0]))))
	restored.start()
	defer restored.killAll()

	path, answer := f.answerTo(zeroThresholdQuery)
	require.JSONEq(r.t, answer, string(dataOf(r.t, n.web, path)))
	require.Equal(r.t, release08.version(), nodesStatus(r.t, n).Upgrade.Version, "only the snapshot's file has that version")
	restored.checkRecordsOf06()
}

// A node of 0.8.0 has returned with the last copy of some samples, and has saved them in a rescue snapshot. After the upgrade, it takes
// no second one, and the command of the problem brings every sample back.
func TestRescueSnapshotOfRelease080(t *testing.T) {
	testenv.Long(t)
	const (
		name = release08 + "-rescue"
		// countFile has the number of series in the snapshot.
		countFile = "rescued-series"
	)
	args := []string{"--cluster.replication-factor=1", "--cluster.shards=16", fixtureRetention}
	if name.needsWriting() {
		r := planRegion(t, 3, args...)
		r.program = release08.build(t)
		r.configure("barograph: {self_scrape: {enabled: false}}")
		r.start()
		lost := r.causeRescueSnapshot()
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, countFile), []byte(strconv.Itoa(lost)), 0o600))
		r.awaitRescueSnapshot()

		// The node copies its new shards from the others, which makes it write the progress of a move.
		returned := r.nodes[2]
		eventually(t, time.Minute, "the node has begun to copy shards", func() bool {
			_, err := os.Stat(filepath.Join(r.dir, returned.name, "fill.json"))
			return err == nil
		})
		r.killAll()

		r.requireChecksums(returned, "rescue", "fill.json", "horizon")
		require.FileExists(t, filepath.Join(r.onlySnapshot(returned), "rescued"))
		name.pack(t, r.dir, "n1", "n2", "n3", countFile)
	}

	beside(t)
	r := planRegion(t, 3, args...)
	name.unpack(t, r.dir)
	snapshot := r.onlySnapshot(r.nodes[2])
	r.start()
	eventually(t, 2*time.Minute, "all shards are complete", r.complete)
	require.Equal(t, snapshot, r.onlySnapshot(r.nodes[2]))

	// Samples reappear in the cluster if the node gets its old shards back, so only an empty node shows what the snapshot has.
	text, err := os.ReadFile(filepath.Join(r.dir, countFile))
	require.NoError(t, err)
	lost, err := strconv.Atoi(string(text))
	require.NoError(t, err)
	empty := fixtureSource{standalone: true}.plan(t, fixtureRetention)
	empty.start()
	mustRun(t, bucket.Config{}, "import", "--url=http://"+empty.nodes[0].web, snapshot)
	empty.allReturn(map[string]int{rescuedCount: lost})

	r.importRescueSnapshot()
	r.checkRecordsOf06()
}
