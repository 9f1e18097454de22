//go:build !race

package e2e

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var regionsSeries = flag.Int("regions.series", 0, "series of each region in tests of several data centres, which take minutes; 0 skips them")

// apart skips a slow test of data centres unless it was asked for, and has the client reach them.
func apart(t *testing.T) {
	t.Helper()
	if *regionsSeries == 0 {
		t.Skip("takes minutes; see `make regions-test`")
	}
	reachSites(t)
}

// reachSites has the client reach the sites until the end of a test, which must not be parallel.
func reachSites(t *testing.T) {
	transport := client.Transport.(*http.Transport)
	transport.DialContext = dialSites
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		transport.DialContext = nil
	})
}

// follows writes a configuration with barograph.follow, and returns its name.
func follows(t *testing.T, urls, more string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "copy.yml")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, "%s\nbarograph: {follow: {urls: %s, every: 1m, rate: 1GiB}}\n", more, urls), 0o600))
	return file
}

// A copy has what its region has acknowledged, whichever of the two is killed.
func TestCopyOfKilledProcesses(t *testing.T) {
	testenv.Long(t)
	beside(t)
	dir, addr, backup := t.TempDir(), loopback.Address(), loopback.Address()
	config := filepath.Join(dir, "copy.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "barograph: {follow: {urls: ['http://%s'], every: 1s}}", addr), 0o600))
	region := barograph(t, filepath.Join(dir, "region"), addr)
	copied := barograph(t, filepath.Join(dir, "copy"), backup, "--config.file="+config)
	s, begin := &sender{id: 1}, time.Now().Add(-time.Minute).UnixMilli()
	at := begin
	for round := range 2 {
		var sending sync.WaitGroup
		sending.Go(func() { s.run(addr, at) })
		a := newAPI(t, backup)
		eventually(t, time.Minute, "the copy has some samples", func() bool {
			v, _, _, err := a.Query(t.Context(), `max(timestamp(kill_test))`, time.UnixMilli(at+20_000))
			vec, ok := v.(model.Vector)
			return err == nil && ok && len(vec) == 1 && float64(vec[0].Value)*1000 >= float64(at)
		})
		if round == 0 {
			copied.kill()
			copied = barograph(t, filepath.Join(dir, "copy"), backup, "--config.file="+config)
		}
		region.kill()
		sending.Wait()
		region = barograph(t, filepath.Join(dir, "region"), addr)
		at += 20_000
	}
	a := newAPI(t, backup)
	samples := func(a promv1.API) int {
		v, _, _, err := a.Query(t.Context(), fmt.Sprintf(`sum(count_over_time(kill_test[%dms]))`, at-begin+1), time.UnixMilli(at))
		if vec, ok := v.(model.Vector); err == nil && ok && len(vec) == 1 {
			return int(vec[0].Value)
		}
		return 0
	}
	all := samples(newAPI(t, addr)) // It may include requests that were not acknowledged.
	require.GreaterOrEqual(t, all, len(s.acked)*seriesPerSender)
	eventually(t, time.Minute, "the copy has all samples", func() bool { return samples(a) >= all })
	checkAcked(t, a, s, begin, at)
}

// hour is an hour of samples at 15 s, which are written as fast as nodes take them.
type hour struct {
	series int
	first  int64 // ms
}

const (
	hourSamples  = 240
	hourInterval = 15_000
)

func (h *hour) value(series, i int) float64 { return float64((series*7919 + i*i) % 100_000) }

// write writes all samples to the nodes of a region, each until one has acknowledged it. at is called with the share that is written.
func (h *hour) write(t *testing.T, nodes []*regionNode, at func(share float64)) {
	const series, samples = 500, 8
	turn, done := 0, 0
	for i := 0; i < hourSamples; i += samples {
		for from := 0; from < h.series; from += series {
			var req prompb.WriteRequest
			for s := from; s < min(from+series, h.series); s++ {
				ts := prompb.TimeSeries{Labels: []prompb.Label{
					{Name: "__name__", Value: "hour"}, {Name: "instance", Value: fmt.Sprintf("host-%03d:9100", s/100)}, {Name: "job", Value: fmt.Sprint("job-", s%10)}, {Name: "series", Value: fmt.Sprint(s)},
				}}
				for k := i; k < i+samples; k++ {
					ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: h.first + int64(k)*hourInterval, Value: h.value(s, k)})
				}
				req.Timeseries = append(req.Timeseries, ts)
			}
			body := encodeWrite(&req)
			eventually(t, time.Minute, "a request is acknowledged", func() bool {
				turn++
				taken, _ := remoteWrite(nodes[turn%len(nodes)].web, body)
				return taken
			})
			done += len(req.Timeseries) * samples
		}
		at(float64(done) / float64(h.series*hourSamples))
	}
}

// missing returns how many samples a node lacks. It fails if some have other values.
func (h *hour) missing(t *testing.T, n *regionNode) int {
	t.Helper()
	end := time.UnixMilli(h.first + (hourSamples-1)*hourInterval)
	ask := func(expr string) (float64, bool) {
		v, warnings, _, err := newAPI(t, n.web).Query(t.Context(), expr, end)

		// When hints reach a restarted node of the primary, the standby warns of their times until it has compared them again.
		warnings = slices.DeleteFunc(warnings, func(w string) bool { return strings.Contains(w, "has yet to copy") })
		if err != nil || len(warnings) > 0 {
			return 0, false
		}
		if vec := v.(model.Vector); len(vec) == 1 {
			return float64(vec[0].Value), true
		}
		return 0, true
	}
	all := h.series * hourSamples
	got, ok := ask(`sum(count_over_time(hour[1h]))`)
	if !ok {
		return all
	}
	if int(got) == all {
		want := 0.0
		for s := range h.series {
			for i := range hourSamples {
				want += h.value(s, i)
			}
		}
		sum, _ := ask(`sum(sum_over_time(hour[1h]))`)
		require.Equal(t, want, sum, "%s has all samples with their values", n.name)
	}
	return all - int(got)
}

const regionRules = `
groups:
- name: long
  interval: 1s
  rules: [{alert: Long, expr: vector(1), for: 1h}]
`

// since returns the time since which the alert Long is pending on a node; false if it is not.
func since(t *testing.T, n *regionNode) (time.Time, bool) {
	alerts, err := newAPI(t, n.web).Alerts(t.Context())
	if err != nil || len(alerts.Alerts) != 1 || alerts.Alerts[0].State != promv1.AlertStatePending {
		return time.Time{}, false
	}
	return alerts.Alerts[0].ActiveAt, true
}

// Two data centres with three nodes each are connected by a slow link. It is cut for an hour, in which samples go on, and a node of
// each side is killed. Five minutes later the copy has all that was acknowledged. Then the region is lost. Its copy is promoted: it
// takes writes, and its alerts go on.
func TestCopyAtAnotherSite(t *testing.T) {
	testenv.Long(t)
	apart(t)
	sh, bj := newSite(t, 1), newSite(t, 2)
	l := link(bj, sh, "100mbit")
	rules := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(rules, []byte(regionRules), 0o600))
	config := filepath.Join(filepath.Dir(rules), "barograph.yml")
	require.NoError(t, os.WriteFile(config, []byte("rule_files: [rules.yml]"), 0o600))
	region := regionAt(sh, 3, "--cluster.region=shanghai", "--config.file="+config)
	region.start()
	var urls []string
	for _, n := range region.nodes {
		urls = append(urls, "'http://"+bj.far(n.web, 30*time.Millisecond)+"'")
	}
	config = follows(t, "["+strings.Join(urls, ", ")+"]", "rule_files: ['"+rules+"']")
	backup := regionAt(bj, 3, "--cluster.region=shanghai", "--config.file="+config)
	backup.start()
	status := func() cluster.StandbyStatus {
		s, err := backup.status(backup.nodes[0])
		if err != nil || s.Standby == nil {
			return cluster.StandbyStatus{}
		}
		return *s.Standby
	}
	eventually(t, 2*time.Minute, "the copy follows", func() bool { return time.Since(status().Until) < 90*time.Second })
	var pending time.Time
	eventually(t, time.Minute, "the alert is pending", func() (ok bool) {
		pending, ok = since(t, region.nodes[0])
		return ok
	})

	l.down()
	t.Log("the link is cut")
	h := &hour{series: *regionsSeries, first: time.Now().Add(-time.Hour).UnixMilli()}
	begin := time.Now()
	steps := []func(){region.nodes[1].kill, backup.nodes[2].kill, func() { region.launch(region.nodes[1]) }, func() { backup.launch(backup.nodes[2]) }}
	h.write(t, region.nodes, func(share float64) {
		if len(steps) > 0 && share*6 > float64(5-len(steps)) {
			steps[0]()
			steps = steps[1:]
		}
	})
	require.Empty(t, steps)
	t.Logf("%d samples were written in %s, while a node of each side was killed", h.series*hourSamples, time.Since(begin).Round(time.Second))
	region.ready(region.nodes[1])
	backup.ready(backup.nodes[2])
	before := l.received()
	begin = time.Now()
	l.up()
	eventually(t, 5*time.Minute, "all nodes of the copy have all samples", func() bool {
		for _, n := range backup.nodes {
			if h.missing(t, n) > 0 {
				return false
			}
		}
		return true
	})
	t.Logf("the copy has all samples %s after the cut; %.2f bytes crossed the link for each",
		time.Since(begin).Round(time.Second), float64(l.received()-before)/float64(h.series*hourSamples))
	const waited = 30 * time.Second // The alert has been pending for so long in the copy, too.
	eventually(t, 2*time.Minute, "the copy has the newest samples", func() bool {
		until := status().Until
		return time.Since(until) < 90*time.Second && until.Sub(pending) > waited
	})

	for _, n := range region.nodes {
		n.kill()
	}
	promoted := time.Now()
	out, err := exec.Command(bj.run, "cluster", "promote", "--url=http://"+backup.nodes[1].web).CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, n := range backup.nodes {
		eventually(t, time.Minute, n.name+" takes writes", func() bool {
			taken, _ := remoteWrite(n.web, tankLevels(n.name, prompb.Sample{Timestamp: time.Now().UnixMilli(), Value: 1}))
			return taken
		})
	}
	for _, n := range backup.nodes {
		var at time.Time
		eventually(t, time.Minute, n.name+" knows the alert", func() (ok bool) {
			at, ok = since(t, n)
			return ok
		})
		require.Less(t, at, promoted.Add(-waited/2), "the time for which it was pending counts, without that when nobody evaluated it")
		require.Zero(t, h.missing(t, n))
	}
}
