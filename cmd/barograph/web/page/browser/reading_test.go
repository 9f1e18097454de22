package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// TestReading has the tests that only read. They share a node, since it takes longer to start than most of them.
func TestReading(t *testing.T) {
	t.Parallel()
	began := time.Now()
	n := newReadNode(t, began)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *node)
	}{
		{"Firefox", editorInFirefox},
		{"WebKit", editorInWebKit},
		{"QueryByKeyboard", queryByKeyboard},
		{"QueryOfAlert", queryOfAlert},
		{"QueryAnswers", queryAnswers},
		{"QueryIsEnded", queryIsEnded},
		{"QueryExamples", queryExamples},
		{"QueryUnit", queryUnit},
		{"QueryExport", queryExport},
		{"QueryRegions", queryRegions},
		{"FunctionHelp", functionHelp},
		{"EarlierInPlainField", earlierInPlainField},
		{"EmptyAnswer", emptyAnswer},
		{"Explain", explain},
		{"FindMetric", findMetric},
		{"Cardinality", func(t *testing.T, n *node) { cardinality(t, n, began) }},
		{"AlertsAndRules", alertsAndRules},
		{"TargetsAndDiscovery", targetsAndDiscovery},
		{"StatusPages", statusPages},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.run(t, n.of(t))
		})
	}
}

// tick is the interval between the samples of a series.
const tick = 15 * time.Second

const readRules = `groups:
- name: disks
  interval: 1s
  rules:
  - alert: DiskFull
    expr: disk_used > 90
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.disk }} is {{ $value }} % full'
      description: Free some space, or add a disk.
      runbook_url: https://runbooks.example/disk
  - alert: DiskFills
    expr: disk_used > 80
    for: 1h
    labels: {severity: warning}
  - {alert: DiskGone, expr: disk_used < 0}
  - {alert: Pairs, expr: disk_used * on() disk_used > 1}
  - {record: 'disk:used:sum', expr: sum(disk_used)}
- name: load
  interval: 1s
  rules:
  - alert: HighLoad
    expr: load > 36
    annotations: {summary: 'The load of {{ $labels.instance }} is <b>high</b>', runbook_url: 'https://runbooks.example.org/load'}
`

// newReadNode starts a node with alerts in all states, a broken rule, a target that is down, one that relabelling
// drops, an Alertmanager, and series that continue as long as tests read them.
func newReadNode(t *testing.T, now time.Time) *node {
	alertmanager := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(alertmanager.Close)
	n := prepare(t, "n1", fmt.Sprintf(`
global: {scrape_interval: 17s}
alerting: {alertmanagers: [{static_configs: [{targets: [%q]}]}]}
rule_files: ['*.rules']
scrape_configs:
- job_name: web
  scrape_interval: 1s
  scrape_timeout: 1s
  static_configs:
  - {targets: [%q], labels: {instance: 'web-1:80', zone: a}}
- job_name: db
  static_configs: [{targets: ['db-1:80'], labels: {role: standby}}]
  relabel_configs: [{source_labels: [role], regex: primary, action: keep}]
`, alertmanager.Listener.Addr(), loopback.Address()), "--cluster.region=east")
	require.NoError(t, os.WriteFile(filepath.Join(n.dir, "some.rules"), []byte(readRules), 0o644))
	n.start()
	n.ready()
	n.showFiles()

	var b strings.Builder
	midnight := now.UTC().Truncate(24 * time.Hour)
	for at := now.Add(-time.Hour); !at.After(now); at = at.Add(tick) {
		load(&b, at)
		if at.After(midnight) {
			requests(&b, at, 60)
		}
	}
	requests(&b, midnight.Add(-12*time.Hour), 20)
	fmt.Fprintf(&b, "old_jobs 1 %d\n", now.Add(-30*time.Hour).UnixMilli())
	others(&b, now)
	n.write(b.String())

	ctx, cancel := context.WithCancel(context.Background())
	over := make(chan struct{})
	go func() {
		defer close(over)
		for at := now.Add(tick); ; at = at.Add(tick) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Until(at)):
			}
			b.Reset()
			load(&b, at)
			requests(&b, at, 60)
			others(&b, at)
			if err := n.post(b.String()); err != nil {
				t.Errorf("write more samples: %v", err)
				return
			}
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-over
	})
	return n
}

// load writes a sample for each of five series.
func load(b *strings.Builder, at time.Time) {
	for i := range 5 {
		fmt.Fprintf(b, "load{job=\"node\",instance=\"host%d\",zone=\"%c\"} %d %d\n", i, 'a'+i%2, i*10+int(at.Unix()/60)%7, at.UnixMilli())
	}
}

// requests writes the number of requests for some hosts.
func requests(b *strings.Builder, at time.Time, hosts int) {
	b.WriteString("# HELP http_requests_total Requests that were answered.\n# TYPE http_requests_total counter\n")
	for i := range hosts {
		fmt.Fprintf(b, "http_requests_total{job=\"shop\",instance=\"host%d\"} %d %d\n", i, at.Unix(), at.UnixMilli())
	}
}

func others(b *strings.Builder, at time.Time) {
	ms := at.UnixMilli()
	fmt.Fprintf(b, "# HELP machine_memory_free_bytes Memory.\n# TYPE machine_memory_free_bytes gauge\nmachine_memory_free_bytes{job=\"machine\"} 5 %d\n", ms)
	fmt.Fprintf(b, "disk_used{disk=\"/a\"} 95 %d\ndisk_used{disk=\"/b\"} 97 %d\ndisk_used{disk=\"/c\"} 85 %d\n", ms, ms, ms)
	for i := range 700 {
		fmt.Fprintf(b, "many{i=\"%d\"} %d %d\n", i, i, ms)
	}
}
