//go:build !race

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Two real Prometheus servers scrape the same target, and write as an HA pair. The elected one is restarted, and later
// killed. Only the samples of one at a time are stored: no sample is doubled, and no counter resets. With -timing, at
// most one scrape may be missing, in addition to samples that the first server had not sent yet.
func TestPairOfPrometheus(t *testing.T) {
	testenv.Long(t)
	beside(t)
	program := testenv.Program(t, "prometheus")
	dir := t.TempDir()
	addr := loopback.Address()
	own := filepath.Join(dir, "barograph.yml")
	const failover, update = 15 * time.Second, time.Second
	require.NoError(t, os.WriteFile(own, fmt.Appendf(nil, "barograph: {ha: {enabled: true, failover: %s, update: %s}}\n", failover, update), 0o644))
	barograph(t, filepath.Join(dir, "data"), addr, "--config.file="+own)
	const interval = time.Second
	start := func(replica string) (p *process, promAddr string) {
		promAddr = loopback.Address()
		config := filepath.Join(dir, replica+".yml")
		require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
global: {scrape_interval: %s, external_labels: {cluster: pair, __replica__: %s}}
remote_write:
- url: http://%s/api/v1/write
  queue_config: {batch_send_deadline: 500ms}
scrape_configs:
- job_name: target
  static_configs: [{targets: [%q]}]
`, interval, replica, addr, addr), 0o644))
		return launch(t, "http://"+promAddr+"/-/ready", filepath.Join(dir, replica+".log"), program,
			"--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, replica), "--web.listen-address="+promAddr), promAddr
	}
	ours := newAPI(t, addr)
	ctx := context.Background()
	query := func(q string) model.Value {
		t.Helper()
		v, _, _, err := ours.Query(ctx, q, time.Now())
		require.NoError(t, err)
		return v
	}
	// one returns the value of a query with one series, or zero if there is none.
	one := func(q string) float64 {
		t.Helper()
		v := query(q).(model.Vector)
		if len(v) == 0 {
			return 0
		}
		require.Len(t, v, 1, q)
		return float64(v[0].Value)
	}
	const up = `up{job="target"}`
	a, _ := start("a")
	eventually(t, time.Minute, "the first replica's samples are stored", func() bool { return one("count_over_time("+up+"[5m])") >= 3 })
	start("b")
	const left = `barograph_dedup_left_out_samples_total{cluster="pair",job="target"}`
	eventually(t, time.Minute, "the second replica's samples are dropped", func() bool { return one("count_over_time("+left+"[5m])") >= 5 && one(left) > 1000 })

	// since waits until there are samples from more than two seconds after a time.
	since := func(what string, at time.Time, samples float64) {
		t.Helper()
		eventually(t, time.Minute, what, func() bool {
			long := time.Since(at.Add(2 * time.Second)).Milliseconds()
			return long > 0 && one(fmt.Sprintf("count_over_time(%s[%dms])", up, long)) >= samples
		})
	}
	const elections = `barograph_dedup_elections_total{cluster="pair",job="target"}`
	a.kill()
	silent := time.UnixMilli(int64(1000 * one("timestamp("+up+")"))) // The node has heard from it since.
	eventually(t, time.Minute, "its samples are missing for longer than one interval", func() bool { return one("time() - timestamp("+up+")") >= 4 })
	a, promAddr := start("a")
	back := time.Now()
	sent := regexp.MustCompile(`(?m)^prometheus_remote_storage_queue_highest_sent_timestamp_seconds\S* [1-9]`)
	eventually(t, time.Minute, "it sends again", func() bool { return sent.Match(get(t, "http://"+promAddr+"/metrics")) })
	away := time.Since(silent)
	t.Logf("the first replica was silent for at most %s", away)
	since("one of them goes on", back, 10)
	if away < failover-update { // On a busy machine the restart may take longer.
		require.Equal(t, 1.0, one(elections), "there was only one election")
	}
	a.kill()
	since("the second takes over", time.Now(), 20)
	require.Equal(t, 2.0, one(elections))

	matrix := query(up + "[10m]").(model.Matrix)
	require.Len(t, matrix, 1, "samples of both replicas are in one series")
	require.Equal(t, model.LabelValue("pair"), matrix[0].Metric["cluster"])
	require.NotContains(t, matrix[0].Metric, model.LabelName("__replica__"))
	var longest time.Duration
	near, last := 0, matrix[0].Values[0]
	for _, v := range matrix[0].Values[1:] {
		d := v.Timestamp.Sub(last.Timestamp)
		if d <= interval/2 {
			near++
		}
		longest, last = max(longest, d), v
	}
	require.LessOrEqual(t, near, 3, "no sample is doubled, since the replicas scrape at different times")
	checkTiming(t, "the longest time between two samples", longest, 2*interval+time.Second)
	for _, counter := range []string{"barograph_ingest_written_total", "barograph_http_connections_total", "process_cpu_seconds_total", "go_memstats_alloc_bytes_total"} {
		require.Zero(t, one(`sum(resets(`+counter+`{job="target"}[10m]))`), "no counter resets")
	}
	require.Zero(t, one(`sum(barograph_ingest_rejected_samples_total{job="target"})`))
}
