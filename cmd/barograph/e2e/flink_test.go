//go:build !race

package e2e

import (
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/e2e/flinktest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// flink is a real Flink with one job: a JobManager and a TaskManager, which push their metrics every second.
type flink struct {
	jobManager, taskManager *process
}

// flinkLines is the number of records that the job gets.
const flinkLines = 7

// startFlink starts a job. Its reporter has these settings, and the URL to push to.
func startFlink(t *testing.T, pushURL string, settings ...string) *flink {
	t.Helper()
	var lines []string
	for _, s := range append([]string{"interval: 1 SECONDS"}, settings...) {
		lines = append(lines, flinktest.Reporter+s)
	}
	return startFlinkWith(t, pushURL, lines...)
}

// startFlinkWith starts a job with further lines of configuration. Without a URL it does not push.
func startFlinkWith(t *testing.T, pushURL string, lines ...string) *flink {
	t.Helper()
	home, err := flinktest.Home()
	if err != nil {
		testenv.Missing(t, "%v", err)
	}
	host := loopback.Host()
	o := flinktest.Options{
		Java: testenv.Program(t, "java"), Home: home, Dir: t.TempDir(), Lines: serveLines(t, host), RPC: loopback.At(host), PushURL: pushURL,
		Settings: lines,
	}
	jobManager, taskManager, err := flinktest.Commands(o)
	require.NoError(t, err)
	start := func(name string, cmd *exec.Cmd) *process {
		logTo(t, cmd, filepath.Join(o.Dir, name+".log"))
		require.NoError(t, cmd.Start())
		return adopt(t, cmd)
	}
	return &flink{jobManager: start("jobmanager", jobManager), taskManager: start("taskmanager", taskManager)}
}

// serveLines sends the lines to each client, and then nothing until the end of the test.
func serveLines(t *testing.T, host string) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", host+":0")
	require.NoError(t, err)
	done := make(chan struct{})
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			defer c.Close() // All connections stay open until the end.
			fmt.Fprint(c, strings.Repeat("line\n", flinkLines))
		}
	}()
	return l.Addr().String()
}

// flinkReads waits until a node has the metric that the job has read all lines.
func flinkReads(t *testing.T, a promv1.API) {
	t.Helper()
	eventually(t, 3*time.Minute, "a Flink job has read all lines", func() bool {
		v, _, _, err := a.Query(t.Context(), `flink_taskmanager_job_task_numRecordsIn{job_name="lines",task_name="Sink:_Writer"}`, time.Now())
		vec, ok := v.(model.Vector)
		return err == nil && ok && len(vec) == 1 && vec[0].Value == flinkLines
	})
}

// documentedSettings returns the reporter's settings in the manual, except those that startFlink makes itself.
func documentedSettings(t *testing.T) (settings []string) {
	t.Helper()
	text, err := os.ReadFile("../../../docs/start/moving-from-a-pushgateway.md")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		s, ok := strings.CutPrefix(strings.TrimSpace(line), flinktest.Reporter)
		if ok && !strings.HasPrefix(s, "factory.class:") && !strings.HasPrefix(s, "hostUrl:") {
			settings = append(settings, s)
		}
	}
	return settings
}

// The settings of the group in TestFlink.
const (
	flinkInterval = 2 * time.Second
	flinkTTL      = 10 * time.Second
)

// A series of each process in the shared group.
const (
	jobManagerSeries  = `flink_jobmanager_numRunningJobs{job="flink",team="data",zone="a"}`
	taskManagerSeries = `flink_taskmanager_Status_JVM_CPU_Load{job="flink",team="data",zone="a"}`
)

// flinkPush is a push that the node has stored.
type flinkPush struct {
	at     time.Time
	series string // jobManagerSeries or taskManagerSeries; empty if the process has not registered it yet, or has removed it
}

// flinkPushes returns the pushes to the shared group, oldest first. On a busy machine they are irregular.
func flinkPushes(t *testing.T, a promv1.API) (pushes []flinkPush) {
	t.Helper()
	end := time.Now()
	samples := func(selector string) []model.SamplePair {
		v, _, _, err := a.Query(t.Context(), selector+"[1h]", end)
		require.NoError(t, err, selector)
		m := v.(model.Matrix)
		require.LessOrEqual(t, len(m), 1, selector)
		if len(m) == 0 {
			return nil
		}
		return m[0].Values
	}
	times := samples(`push_time_seconds{job="flink"}`)
	seriesAt := map[model.Time]string{}
	for _, series := range []string{jobManagerSeries, taskManagerSeries} {
		for _, s := range samples(series) {
			seriesAt[s.Timestamp] = series
		}
	}
	for _, s := range times {
		if s.Timestamp == model.Time(math.Round(float64(s.Value)*1000)) { // The other samples are repeats.
			pushes = append(pushes, flinkPush{at: s.Timestamp.Time(), series: seriesAt[s.Timestamp]})
		}
	}
	return pushes
}

// promisedUntil returns the time until which the series of the first push must have a value: until it is pushed again,
// for an interval after a push has left it out, or until the group expires.
func promisedUntil(pushes []flinkPush) time.Time {
	ends := []time.Time{pushes[0].at.Add(flinkTTL)}
	for _, next := range pushes[1:] {
		if next.series == pushes[0].series {
			ends = append(ends, next.at)
			break
		}
		ends = append(ends, next.at.Add(flinkInterval))
	}
	return slices.MinFunc(ends, time.Time.Compare)
}

// The two processes of a Flink job share a name, and so a group. A Pushgateway only has the last push of the two, but a
// node has both. A process that stops ends only its own series. When the last one is killed, its values continue until the
// group's TTL ends. The reporter has no credentials, and pushes as an anonymous user with a scope.
func TestFlink(t *testing.T) {
	testenv.Long(t)
	beside(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "barograph.yml")
	token := newToken(t, dir, "reader")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
barograph:
  push: {interval: %s, ttl: [{job: "fl.*", ttl: %s}]}
  access:
    users: [{name: reader, token_file: reader, roles: [read], scope: {labels: {sender: flink}}}]
    anonymous: {roles: [write], scope: {labels: {sender: flink}}}
`, flinkInterval, flinkTTL), 0o644))
	web, port := loopback.Address(), loopback.Address()
	barograph(t, filepath.Join(dir, "data"), web, "--config.file="+config, "--push.listen-address="+port)
	f := startFlink(t, "http://"+port, append(documentedSettings(t), "groupingKey: team=data;zone=a")...)
	a := newAPI(t, "reader:"+token+"@"+web)
	flinkReads(t, a)

	eventually(t, 2*time.Minute, "the processes have pushed in turn 16 times", func() bool {
		pushes := slices.DeleteFunc(flinkPushes(t, a), func(p flinkPush) bool { return p.series == "" })
		return len(slices.CompactFunc(pushes, func(a, b flinkPush) bool { return a.series == b.series })) > 16
	})

	f.taskManager.terminate()
	stopped := time.Now()
	eventually(t, time.Minute, "the series of the TaskManager end while the JobManager pushes", func() bool {
		pushes := flinkPushes(t, a)
		last := pushes[len(pushes)-1]
		return last.series == jobManagerSeries && last.at.After(stopped) && len(now(t, a, taskManagerSeries)) == 0
	})

	f.jobManager.kill()
	eventually(t, time.Minute, "the series of the group end", func() bool { return len(now(t, a, `{job="flink"}`)) == 0 })

	pushes := flinkPushes(t, a)
	require.Greater(t, len(pushes), 16, "earlier samples stay")
	for i, p := range pushes {
		if p.series == "" {
			continue
		}
		promised := promv1.Range{Start: p.at, End: promisedUntil(pushes[i:]).Add(-time.Millisecond), Step: 10 * time.Millisecond}
		gaps, _, _, err := a.QueryRange(t.Context(), "absent("+p.series+")", promised)
		require.NoError(t, err)
		require.Empty(t, gaps, "%s ended too early after push %d of %d, at %d", p.series, i+1, len(pushes), p.at.UnixMilli())
	}
}

// Each process has its own group, which is Flink's default, and pushes to one of three nodes. All nodes return its
// metrics, also after the death of one node.
func TestFlinkOnACluster(t *testing.T) {
	testenv.Long(t)
	beside(t)
	config := filepath.Join(t.TempDir(), "barograph.yml")
	require.NoError(t, os.WriteFile(config, []byte(`barograph: {push: {interval: 2s, ttl: [{job: "fl.*", ttl: 20s}]}}`), 0o644))
	r := planRegion(t, 3, "--config.file="+config)
	r.start()
	f := startFlink(t, "http://"+r.nodes[0].web, "jobName: flink")
	groups := func(n *regionNode, selector string) int {
		return len(now(t, newAPI(t, n.web), `group by (job) (`+selector+`)`))
	}
	for _, n := range r.nodes {
		flinkReads(t, newAPI(t, n.web))
		eventually(t, time.Minute, "each process has pushed to a group of its own", func() bool {
			return groups(n, `max_over_time(push_time_seconds{job=~"flink.+"}[1h])`) == 2
		})
	}

	r.nodes[2].kill()
	r.nodes = r.nodes[:2]
	killed := time.Now()
	for _, n := range r.nodes {
		eventually(t, time.Minute, "pushes are stored without the killed node", func() bool {
			return groups(n, fmt.Sprintf(`push_time_seconds{job=~"flink.+"} > %d`, killed.Unix()+5)) == 2
		})
	}

	f.taskManager.kill()
	require.Equal(t, 143, f.jobManager.terminate()) // The JobManager deletes its group.
	for _, n := range r.nodes {
		eventually(t, time.Minute, "the series of the deleted group end", func() bool { return groups(n, `flink_jobmanager_numRunningJobs`) == 0 })
	}
	for _, n := range r.nodes {
		eventually(t, time.Minute, "the series of the remaining group end", func() bool { return groups(n, `{job=~"flink.+"}`) == 0 })
	}
}
