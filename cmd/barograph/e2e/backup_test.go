//go:build !race

package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/bucket/buckettest"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	backupFull = flag.Bool("backup.full", false, "test backups with every kind of bucket and every size of cluster, and with more kills")
	backupSeed = flag.Uint64("backup.seed", 1, "seed of the queries and kills in the tests of backups; 0 picks one")
)

func backupRand(t *testing.T) *rand.Rand {
	seed := *backupSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("-backup.seed=%d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}

// The alert can only fire within a test if it continues from ALERTS_FOR_STATE.
const backedUpRules = `name: backed-up
interval: 2s
rules:
  - record: temperature:max
    expr: max(last_over_time(temperature[1h]))
  - alert: Warm
    expr: last_over_time(temperature{instance="0"}[1h]) > 0
    for: 2h
`

const backedUpPush = "# HELP batch_rows Rows that the job has processed.\n# TYPE batch_rows gauge\nbatch_rows %d\n"

// Six nodes under load are backed up to one bucket after the other. Then they are lost, and each backup is restored into new
// clusters of other sizes.
func TestBackupAndRestore(t *testing.T) {
	testenv.Long(t)
	beside(t)
	type destination struct {
		name        string
		bucket      bucket.Config
		sizes       []int // of the clusters to restore into
		comparisons []*comparison
	}
	destinations := []*destination{
		{name: "directory", bucket: bucket.Config{URL: "file://" + t.TempDir()}, sizes: []int{9}},
		{name: "Garage", bucket: buckettest.Garage(t).Config("prod"), sizes: []int{1}}, // TestBackupWithKills restores into three.
	}
	if *backupFull {
		destinations = append(destinations, &destination{name: "SeaweedFS", bucket: buckettest.SeaweedFS(t).Config("prod")})
		for _, d := range destinations {
			d.sizes = []int{1, 3, 9}
		}
	}
	rng, begin := backupRand(t), time.Now()

	r := planRegion(t, 6, backupRetention, "--web.enable-lifecycle")
	r.configure(backupConfig(destinations[0].bucket))
	r.start()
	stop := r.load()
	for i := range historyDays {
		r.writeHistory(begin, i*samplesPerDay, (i+1)*samplesPerDay)
	}
	r.downsample()
	r.addState()

	for i, d := range destinations {
		if i > 0 {
			stop = r.load()
			r.reload(backupConfig(d.bucket))
		}
		r.backUp(d.bucket) // This one has to cope with writes, and the next one only adds the last of them.
		stop()
		end := time.Now()
		r.backUp(d.bucket)
		d.comparisons = r.randomComparisons(rng, end)
		t.Logf("%s is backed up after %s", d.name, time.Since(begin).Round(time.Second))
	}
	rules := r.text(r.nodes[0], "/config/v1/rules")
	require.Contains(t, rules, "Warm")
	require.NotContains(t, r.text(r.nodes[0], "/api/v1/status/config"), destinations[1].bucket.SecretAccessKey)
	s, err := r.status(r.nodes[0])
	require.NoError(t, err)
	r.killAll()

	for _, d := range destinations {
		require.Contains(t, mustRun(t, d.bucket, "backup", "list", "--from="+d.bucket.URL), s.ClusterID)
		mustRun(t, d.bucket, "backup", "check", "--from="+d.bucket.URL)
		for _, size := range d.sizes {
			t.Run(fmt.Sprintf("%s into %d", d.name, size), func(t *testing.T) {
				target := newTarget(t, size)
				receiver := target.nodes[size-1]
				t.Log(mustRun(t, d.bucket, "restore", "--from="+d.bucket.URL, "--url=http://"+receiver.web))
				restored := time.Now()
				require.Equal(t, rules, target.text(receiver, "/config/v1/rules"))
				target.answersAlike(d.comparisons)
				for _, n := range target.nodes { // Followers learn of a commit with the leader's next message.
					eventually(t, 10*time.Second, n.name+" has the rules", func() bool { return target.text(n, "/config/v1/rules") == rules })
				}
				target.awaitState(restored)
			})
		}
	}
}

// backupConfig returns a configuration file that backs up to a bucket.
func backupConfig(c bucket.Config) string {
	s3 := ""
	if c.IsS3() {
		s3 = fmt.Sprintf(", endpoint: %q, region: %q, access_key_id: %q, secret_access_key: %q", c.Endpoint, c.Region, c.AccessKeyID, c.SecretAccessKey)
	}
	return fmt.Sprintf("barograph:\n  backup: {url: %q, every: 2s%s}\n", c.URL, s3)
}

// reload replaces the file that configure has written.
func (r *region) reload(config string) {
	r.t.Helper()
	require.NoError(r.t, os.WriteFile(filepath.Join(r.dir, "barograph.yml"), []byte(config), 0o600))
	for _, n := range r.nodes {
		status, text := r.send(n, http.MethodPost, "/-/reload", "", "")
		require.Equal(r.t, http.StatusOK, status, text)
	}
}

func (r *region) killAll() {
	for _, n := range r.nodes {
		n.kill()
	}
}

// newTarget starts an empty cluster with fewer shards than the original, or a standalone node. It has no admin API.
func newTarget(t *testing.T, size int) *region {
	t.Helper()
	r := planRegion(t, size)
	r.args = []string{backupRetention}
	r.configure("barograph: {push: {interval: 1s}}")
	if size == 1 {
		n := &regionNode{name: "standalone", web: loopback.Address()}
		n.process, r.nodes = barograph(t, filepath.Join(r.dir, n.name), n.web, r.args...), []*regionNode{n}
		return r
	}
	r.args = append(r.args, "--cluster.name=restored", "--cluster.shards=64")
	r.start()
	return r
}

// bucketCommand returns a barograph command whose only AWS_* variables are those for a bucket.
func bucketCommand(ctx context.Context, c bucket.Config, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AWS_") }),
		"AWS_ENDPOINT_URL="+c.Endpoint, "AWS_REGION="+c.Region, "AWS_ACCESS_KEY_ID="+c.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+c.SecretAccessKey)
	return cmd
}

// commandTimeout bounds each barograph command in the tests of backups.
const commandTimeout = 3 * time.Minute

// tryRun returns the output of a command, and an error if its exit status is not 0.
func tryRun(t *testing.T, c bucket.Config, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	out, err := bucketCommand(ctx, c, args...).CombinedOutput()
	require.NoError(t, ctx.Err(), "%s: %s", args, out)
	return string(out), err
}

func mustRun(t *testing.T, c bucket.Config, args ...string) string {
	t.Helper()
	out, err := tryRun(t, c, args...)
	require.NoError(t, err, "%s: %s", args, out)
	return out
}

// backUp runs `barograph backup now` until it succeeds, which it does not while nodes are catching up.
func (r *region) backUp(c bucket.Config) {
	r.t.Helper()
	r.backUpThrough(c, r.nodes...)
}

// backUpThrough is backUp with the nodes that the command asks in turn.
func (r *region) backUpThrough(c bucket.Config, nodes ...*regionNode) {
	r.t.Helper()
	turn := 0
	eventually(r.t, 2*time.Minute, "a backup is complete", func() bool {
		turn++
		out, err := tryRun(r.t, c, "backup", "now", "--url=http://"+nodes[turn%len(nodes)].web)
		if err != nil {
			r.t.Logf("backup now: %s", out)
		}
		return err == nil
	})
}

// addState adds rules, a firing alert and pushed groups.
func (r *region) addState() {
	r.t.Helper()
	n, begin := r.nodes[0], time.Now()
	r.importText(n, fmt.Sprintf("ALERTS_FOR_STATE{alertname=\"Warm\",instance=\"0\"} %d %d\n", begin.Add(-3*time.Hour).Unix(), begin.Add(-time.Minute).UnixMilli()))
	r.allReturn(map[string]int{"count(ALERTS_FOR_STATE)": 1})
	status, text := r.send(n, http.MethodPost, "/config/v1/rules/team", "application/yaml", backedUpRules)
	require.Equal(r.t, http.StatusAccepted, status, text)
	for rows := 1; rows <= 3; rows++ {
		status, text = r.send(n, http.MethodPut, fmt.Sprint("/metrics/job/batch/instance/", rows), "text/plain", fmt.Sprintf(backedUpPush, rows))
		require.Equal(r.t, http.StatusOK, status, text)
	}
	r.awaitState(begin)
}

// awaitState waits until the alert fires, and the recording rule and the pushed groups have samples after a time.
func (r *region) awaitState(after time.Time) {
	r.t.Helper()
	n := r.nodes[len(r.nodes)-1]
	eventually(r.t, time.Minute, "the alert fires", func() bool {
		alerts, err := newAPI(r.t, n.web).Alerts(r.t.Context())
		return err == nil && len(alerts.Alerts) == 1 && alerts.Alerts[0].State == promv1.AlertStateFiring
	})
	newer := func(name string) string {
		return fmt.Sprintf("(%[1]s and timestamp(%[1]s) >= %[2]f)", name, float64(after.UnixMilli())/1000)
	}
	r.allReturn(map[string]int{"count" + newer("temperature:max"): 1, "sum" + newer("batch_rows"): 1 + 2 + 3})
	require.Contains(r.t, r.text(n, "/api/v1/metadata?metric=batch_rows"), "Rows that the job has processed.")
}
