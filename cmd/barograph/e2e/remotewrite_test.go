//go:build !race

package e2e

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var remoteWriteV2 = flag.Bool("remotewrite.v2", false, "send to Prometheus with remote write 2.0, which needs Prometheus 3 on the PATH")

const (
	protocolV1 = "prometheus.WriteRequest"
	protocolV2 = "io.prometheus.write.v2.Request"

	clockTargets = 6
	clockSeries  = 20 // of each target
)

// clockTarget exposes series whose value is the time of the scrape, and remembers these times.
type clockTarget struct {
	began  time.Time
	served sync.Map // has the values as keys
}

func (c *clockTarget) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	v := time.Since(c.began).Milliseconds()
	c.served.Store(model.SampleValue(v), true)
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	for i := range clockSeries {
		fmt.Fprintf(w, "clock_ms{i=\"%d\"} %d\n", i, v)
	}
}

// receiver is a database that accepts remote write.
type receiver struct {
	name, addr, protocol string
	start                func() *process
	// graceful says that it must be stopped with SIGTERM, because it has no WAL and would lose acknowledged samples.
	graceful bool
	*process
}

func (r *receiver) stop() {
	if r.graceful {
		r.terminate()
	}
	r.kill()
}

func newReceivers(t *testing.T) []*receiver {
	prometheusProgram, victoriaProgram := testenv.Program(t, "prometheus"), testenv.Program(t, "victoria-metrics")
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	require.NoError(t, os.WriteFile(in("prometheus.yml"), []byte("global: {}\n"), 0o600))
	require.NoError(t, os.WriteFile(in("barograph.yml"), []byte("barograph: {self_scrape: {enabled: false}}\n"), 0o600))

	prometheus := &receiver{name: "prometheus", addr: loopback.Address(), protocol: protocolV1}
	args := []string{
		"--config.file=" + in("prometheus.yml"), "--storage.tsdb.path=" + in("prometheus"),
		"--web.listen-address=" + prometheus.addr, "--web.enable-remote-write-receiver",
	}
	if *remoteWriteV2 {
		prometheus.protocol = protocolV2
	}
	prometheus.start = func() *process {
		return launch(t, "http://"+prometheus.addr+"/-/ready", in("prometheus.log"), prometheusProgram, args...)
	}
	victoria := &receiver{name: "victoria-metrics", addr: loopback.Address(), protocol: protocolV1, graceful: true}
	victoria.start = func() *process {
		return launch(t, "http://"+victoria.addr+"/health", in("victoria.log"), victoriaProgram,
			"-storageDataPath="+in("victoria"), "-httpListenAddr="+victoria.addr, "-search.latencyOffset=0s", "-search.disableCache")
	}
	ours := &receiver{name: "barograph", addr: loopback.Address(), protocol: protocolV2}
	ours.start = func() *process { return barograph(t, in("barograph"), ours.addr, "--config.file="+in("barograph.yml")) }
	return []*receiver{prometheus, victoria, ours}
}

// forwarding is a cluster that scrapes targets and sends the samples to receivers.
type forwarding struct {
	*region
	configDir string
	targets   map[string]*clockTarget // by address
	receivers []*receiver
}

func newForwarding(t *testing.T) *forwarding {
	f := &forwarding{configDir: t.TempDir(), targets: map[string]*clockTarget{}, receivers: newReceivers(t)}
	began := time.Now()
	for i := range clockTargets {
		f.targets[fmt.Sprintf("target%d.test:9100", i)] = &clockTarget{began: began}
	}
	// The nodes reach the targets through a proxy, because they don't share targets with a loopback address.
	proxy := serveOn(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { f.targets[r.Host].ServeHTTP(w, r) }))
	config := `
global: {scrape_interval: 1s, evaluation_interval: 1s, external_labels: {site: a}}
rule_files: [rules.yml]
scrape_configs: [{job_name: clock, proxy_url: 'http://` + proxy + `', file_sd_configs: [{files: [targets.json], refresh_interval: 1s}]}]
barograph: {self_scrape: {enabled: false}}
remote_write:
`
	for _, r := range f.receivers {
		config += fmt.Sprintf("- {name: %s, url: 'http://%s/api/v1/write', protobuf_message: %s, queue_config: {batch_send_deadline: 1s}}\n", r.name, r.addr, r.protocol)
	}
	f.region = planRegion(t, 3, "--config.file="+filepath.Join(f.configDir, "barograph.yml"))
	f.writeFile("barograph.yml", config)
	f.writeFile("rules.yml", "groups: [{name: clock, rules: [{record: 'clock_ms:max', expr: max(clock_ms)}]}]\n")
	f.setTargets(slices.Collect(maps.Keys(f.targets)))
	return f
}

func (f *forwarding) writeFile(name, text string) {
	path := filepath.Join(f.configDir, name)
	require.NoError(f.t, os.WriteFile(path+".new", []byte(text), 0o600))
	require.NoError(f.t, os.Rename(path+".new", path))
}

func (f *forwarding) setTargets(addrs []string) {
	list, err := json.Marshal(addrs)
	require.NoError(f.t, err)
	f.writeFile("targets.json", fmt.Sprintf(`[{"targets": %s}]`, list))
}

func (f *forwarding) startReceivers() {
	for _, r := range f.receivers {
		r.process = r.start()
	}
}

func (f *forwarding) stopReceivers() {
	for _, r := range f.receivers {
		r.stop()
	}
}

// query returns nil if there is no complete result.
func (f *forwarding) query(addr, expr string, at time.Time) model.Value {
	v, warnings, _, err := newAPI(f.t, addr).Query(f.t.Context(), expr, at)
	if err != nil || len(warnings) > 0 {
		return nil
	}
	return v
}

// awaitScrapes waits until the database at addr has three more scrapes of the given number of targets.
func (f *forwarding) awaitScrapes(name, addr string, targets int) {
	f.t.Helper()
	since := time.Now()
	eventually(f.t, 3*time.Minute, name+" has new samples", func() bool {
		now := time.Now()
		v, _ := f.query(addr, fmt.Sprintf("count_over_time(up[%dms]) >= 3", now.Sub(since).Milliseconds()+1), now).(model.Vector)
		return len(v) >= targets
	})
}

func (f *forwarding) awaitReceivers(targets int) {
	f.t.Helper()
	for _, r := range f.receivers {
		f.awaitScrapes(r.name, r.addr, targets)
	}
}

// samples returns all samples up to a time by series, without stale markers.
func (f *forwarding) samples(addr string, end time.Time) map[string]*model.SampleStream {
	matrix, _ := f.query(addr, `{__name__=~".+"}[1h]`, end).(model.Matrix)
	all := map[string]*model.SampleStream{}
	for _, s := range matrix {
		s.Values = slices.DeleteFunc(s.Values, func(p model.SamplePair) bool { return math.IsNaN(float64(p.Value)) })
		all[s.Metric.String()] = s
	}
	return all
}

// differences lists the samples of the cluster that a receiver lacks, or for which it has a wrong value.
func (f *forwarding) differences(want, got map[string]*model.SampleStream) (list []string) {
	for _, s := range want {
		name := model.LabelSet(s.Metric).Merge(model.LabelSet{"site": "a"})
		received := map[model.Time]model.SampleValue{}
		if r := got[model.Metric(name).String()]; r != nil {
			for _, p := range r.Values {
				received[p.Timestamp] = p.Value
			}
		}
		for i, p := range s.Values {
			if v, ok := received[p.Timestamp]; !ok {
				list = append(list, fmt.Sprintf("%s is missing for %s", p.Timestamp.Time().Format(time.StampMilli), s.Metric))
			} else if v != p.Value && !f.alsoScraped(s, i, v) {
				list = append(list, fmt.Sprintf("%s is %v for %s, but %v in the cluster", p.Timestamp.Time().Format(time.StampMilli), v, s.Metric, p.Value))
			}
		}
	}
	slices.Sort(list)
	return list
}

// alsoScraped reports whether v may be another node's value for sample i of a series. When a target changes hands, two
// nodes may scrape it for the same timestamp.
func (f *forwarding) alsoScraped(s *model.SampleStream, i int, v model.SampleValue) bool {
	target := f.targets[string(s.Metric["instance"])]
	if target == nil {
		return false
	}
	if s.Metric["__name__"] != "clock_ms" {
		return true // The series describes the scrape, which differs between the nodes.
	}
	_, served := target.served.Load(v)
	return served && (i == 0 || v > s.Values[i-1].Value) && (i == len(s.Values)-1 || v < s.Values[i+1].Value)
}

// Three nodes scrape, evaluate a rule, and send to Prometheus without out-of-order ingestion, to VictoriaMetrics and to
// another Barograph. A follower and then the leader are killed, and the receivers restart each time. Each receiver ends
// with every timestamp that the cluster has.
func TestRemoteWriteToRealReceivers(t *testing.T) {
	testenv.Long(t)
	beside(t)
	f := newForwarding(t)
	f.startReceivers()
	f.start()
	f.awaitReceivers(clockTargets)

	_, followers := f.roles()
	f.stopReceivers()
	followers[0].kill()
	f.awaitScrapes("the cluster", followers[1].web, clockTargets)
	f.startReceivers()
	f.awaitReceivers(clockTargets)
	f.launch(followers[0])
	f.ready(followers[0])
	eventually(t, time.Minute, "the follower has the samples that it missed", f.whole)

	addrs := slices.Collect(maps.Keys(f.targets))
	f.setTargets(addrs[1:])
	remaining := func(addr string, at time.Time) int {
		v, _ := f.query(addr, `clock_ms{i="0"}`, at).(model.Vector)
		return len(v)
	}
	eventually(t, time.Minute, "the series of the removed target are stale", func() bool { return remaining(f.nodes[0].web, time.Now()) == clockTargets-1 })

	leader, followers := f.roles()
	leader.kill()
	f.awaitScrapes("the cluster", followers[0].web, clockTargets-1)
	f.stopReceivers()
	f.launch(leader)
	f.ready(leader)
	f.startReceivers()
	eventually(t, time.Minute, "the former leader has the samples that it missed", f.whole)

	end := time.Now()
	eventually(t, 3*time.Minute, "the rule has been evaluated up to the end", func() bool {
		v, _ := f.query(leader.web, fmt.Sprint("timestamp(clock_ms:max) > ", end.Unix()+1), time.Now()).(model.Vector)
		return len(v) > 0
	})
	var want map[string]*model.SampleStream
	eventually(t, time.Minute, "the cluster returns all series", func() bool {
		want = f.samples(leader.web, end)
		return len(want) > clockTargets*clockSeries
	})
	for _, r := range f.receivers {
		differences := f.differences(want, f.samples(r.addr, end))
		for deadline := time.Now().Add(time.Minute); len(differences) > 0 && time.Now().Before(deadline) && wait(t.Context(), time.Second); {
			differences = f.differences(want, f.samples(r.addr, end))
		}
		require.Empty(t, differences[:min(len(differences), 10)], "%s differs in %d samples, of which the last is %v",
			r.name, len(differences), differences[max(len(differences)-1, 0):])
		require.Equal(t, clockTargets-1, remaining(r.addr, end), "%s has the stale markers of the removed target", r.name)
	}
	t.Logf("all receivers have %d series, with %d evaluations of the rule", len(want), len(want["clock_ms:max"].Values))
}
