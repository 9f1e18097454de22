//go:build !race

package e2e

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var outageTime = flag.Duration("outage.time", 44*time.Second, "how long all nodes are down in tests of outages; a quarter of an hour is more than Alertmanager remembers")

// outage is a time in which no node runs, while a real Prometheus keeps scraping and a real Alertmanager waits. The
// proportions are those of a lookback and a `for` of five minutes in an outage of eleven.
type outage struct {
	length, lookback, wait time.Duration
}

func planOutage() outage {
	five := (*outageTime * 5 / 11).Truncate(time.Second)
	return outage{length: *outageTime, lookback: five, wait: five}
}

// rules returns rules that are true while a sample is missing, or while it exists.
func (o outage) rules() string {
	return fmt.Sprintf(`
groups:
- name: outage
  interval: 2s
  rules:
  - {record: "up:count", expr: 'count(up{job="target"} == 1) or vector(0)'}
  - {alert: NoData, expr: 'absent(up{job="target"} == 1)', for: %s}
  - {alert: Up, expr: 'up{job="target"} == 1'}
`, model.Duration(o.wait))
}

// test has a Prometheus that sends to addr, and stops the nodes for a while. Samples from that time arrive late.
// Nothing may be recorded or notified that was only true because of the delay.
func (o outage) test(t *testing.T, w *webhook, addr string, stop, start func()) {
	program := testenv.Program(t, "prometheus")
	dir := t.TempDir()
	target := loopback.Address()
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
global: {scrape_interval: 2s}
remote_write: [{url: "http://%s/api/v1/write"}]
scrape_configs: [{job_name: target, static_configs: [{targets: [%q]}]}]
`, addr, target), 0o600))
	launch(t, "http://"+target+"/-/ready", filepath.Join(dir, "prometheus.log"), program,
		"--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+target)
	told := func(name, status string, from time.Time) (n int) {
		for _, h := range w.heard() {
			if h.Labels["alertname"] == name && h.Status == status && h.at.After(from) {
				n++
			}
		}
		return n
	}
	a := newAPI(t, addr)
	values := func(q string) []model.SamplePair {
		v, warnings, _, err := a.Query(t.Context(), q, time.Now())
		if err != nil || len(v.(model.Matrix)) != 1 {
			return nil
		}
		require.Empty(t, warnings)
		return v.(model.Matrix)[0].Values
	}
	eventually(t, time.Minute, "there is a notification that the target is up", func() bool { return told("Up", "firing", time.Time{}) == 1 })
	// Results from before the first sample are right, but not checked.
	first := time.Now()
	eventually(t, time.Minute, "there are a few recorded values", func() bool {
		all := values("up:count[1h]")
		return len(all) > 0 && all[len(all)-1].Timestamp.Time().After(first)
	})

	stop()
	down := time.Now()
	require.True(t, wait(t.Context(), o.length))
	start()
	back := time.Now()
	eventually(t, *outageTime+3*time.Minute, "rules are on time again", func() bool {
		all := values("up:count[1h]")
		return len(all) > 0 && time.Since(all[len(all)-1].Timestamp.Time()) < 15*time.Second && time.Since(back) > 2*o.wait
	})

	require.Zero(t, told("NoData", "firing", time.Time{}), "no sample was missing: %+v", w.heard())
	require.Zero(t, told("Up", "resolved", back), "the target was up all the time: %+v", w.heard())
	if o.length < 4*time.Minute { // Alertmanager resolves an alert that it has not received for this time.
		require.Equal(t, 1, told("Up", "firing", time.Time{}), "the alert is the same: %+v", w.heard())
	}
	var last time.Time
	recorded := 0
	for _, v := range values("up:count[1h]") {
		at := v.Timestamp.Time()
		if at.Before(first) {
			continue
		}
		require.EqualValues(t, 1, v.Value, "recorded at %s; down from %s to %s", at, down, back)
		if !last.IsZero() {
			require.Equal(t, 2*time.Second, at.Sub(last), "after %s; down from %s to %s", last, down, back)
		}
		last = at
		recorded++
	}
	t.Logf("%d timestamps, each with the right value, over an outage of %s", recorded, back.Sub(down))
}

func TestOutageOfOneNode(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o, w := planOutage(), newWebhook(t)
	args := []string{"--config.file=" + ruleFiles(t, o.rules(), alertmanagers(t, w, 1)), fmt.Sprint("--query.lookback-delta=", o.lookback)}
	dir, addr := filepath.Join(t.TempDir(), "data"), loopback.Address()
	node := barograph(t, dir, addr, args...)
	o.test(t, w, addr, func() { node.kill() }, func() { node = barograph(t, dir, addr, args...) })
}

func TestOutageOfAllNodes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	o, w := planOutage(), newWebhook(t)
	r := planRegion(t, 3, "--config.file="+ruleFiles(t, o.rules(), alertmanagers(t, w, 1)), fmt.Sprint("--query.lookback-delta=", o.lookback))
	r.start()
	o.test(t, w, r.nodes[0].web, func() {
		for _, n := range r.nodes {
			n.kill()
		}
	}, r.start)
}
