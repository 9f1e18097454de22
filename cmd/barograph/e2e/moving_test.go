//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/client_golang/prometheus/push"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// page is a page of the manual. Its commands are run one after the other, in a folder of their own.
type page struct {
	t    *testing.T
	dir  string
	left []string // commands that were not run yet
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

func openPage(t *testing.T, name string) *page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../docs", name))
	require.NoError(t, err)
	p := &page{t: t, dir: t.TempDir()}
	for _, b := range shellBlock.FindAllStringSubmatch(string(text), -1) {
		p.left = append(p.left, b[1])
	}
	return p
}

// next returns the next command, which must begin as expected.
func (p *page) next(begin string) *exec.Cmd {
	p.t.Helper()
	require.NotEmpty(p.t, p.left, begin)
	text := p.left[0]
	p.left = p.left[1:]
	require.True(p.t, strings.HasPrefix(text, begin), text)
	cmd := exec.Command("bash", "-ec", text)
	if strings.Count(text, "\n") == 1 {
		cmd = exec.Command("bash", "-c", "exec "+text) // So that the program gets signals itself.
	}
	cmd.Dir = p.dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	return cmd
}

// run runs the next command, and returns its output.
func (p *page) run(begin string) string {
	p.t.Helper()
	out, err := p.next(begin).CombinedOutput()
	require.NoError(p.t, err, string(out))
	return string(out)
}

// serve starts the next command, which keeps running.
func (p *page) serve(begin, url string) *process {
	p.t.Helper()
	return launchCommand(p.t, url, filepath.Join(p.dir, "log"), p.next(begin))
}

// other starts another program that the page mentions.
func (p *page) other(url, program string, args ...string) *process {
	p.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = p.dir
	return launchCommand(p.t, url, filepath.Join(p.dir, filepath.Base(program)+".log"), cmd)
}

// done checks that only the commands for packages are left. They need root and systemd.
func (p *page) done() {
	p.t.Helper()
	for _, text := range p.left {
		require.Contains(p.t, text, "sudo ")
	}
}

// The commands in docs/start/moving-from-prometheus.md work as typed, there and back, together with those of
// docs/start/moving-from-a-pushgateway.md.
func TestMovingFromPrometheus(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	prometheus, exporter, pushgateway := testenv.Program(t, "prometheus"), testenv.Program(t, "prometheus-node-exporter"), testenv.Program(t, "prometheus-pushgateway")
	testenv.Program(t, "curl")
	if !ownLocalhost(t) {
		return
	}
	p, g := openPage(t, "start/moving-from-prometheus.md"), openPage(t, "start/moving-from-a-pushgateway.md")
	g.dir = p.dir
	require.NoError(t, os.CopyFS(p.dir, os.DirFS("testdata/article")))
	config, err := os.ReadFile(filepath.Join(p.dir, "prometheus.yml"))
	require.NoError(t, err)
	changed := strings.NewReplacer("15s", "1s", "global:", "global:\n  external_labels: {site: a}").Replace(string(config))
	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "prometheus.yml"), []byte(changed), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(p.dir, "rules/backup.yml"),
		[]byte("groups: [{name: backup, rules: [{alert: Overdue, expr: time() - push_time_seconds > 1, for: 1h}]}]"), 0o644))
	p.other("http://localhost:9100/", exporter)
	gateway := p.other("http://localhost:9091/-/ready", pushgateway, "--persistence.file=")
	backup := push.New("localhost:9091", "backup").Gatherer(gathered(family("backup_bytes", dto.MetricType_GAUGE, gauge(5e9))))
	require.NoError(t, backup.Push())
	args := []string{"--config.file=prometheus.yml", "--storage.tsdb.path=data"} // These are the defaults, except in Debian's package.
	old := p.other("http://localhost:9090/-/ready", prometheus, args...)
	server := newAPI(t, "localhost:9090") // the server that has this port at the time
	since := func(begin time.Time) bool {
		v := now(t, server, `timestamp(node_load1)`)
		return len(v) == 1 && float64(v[0].Value) > float64(begin.UnixMilli())/1000
	}
	const overdue = `ALERTS_FOR_STATE{alertname="Overdue"}`
	before := time.Now()
	eventually(t, time.Minute, "Prometheus scrapes and alerts", func() bool { return since(before) && len(now(t, server, overdue)) == 1 })
	activeAt, pushedAt := now(t, server, overdue)[0].Value, now(t, server, `push_time_seconds`)[0].Value

	require.Contains(t, p.run("barograph check config"), "valid")
	g.run("curl")
	old.terminate() // First, because a failed scrape of the Pushgateway would resolve the alert.
	gateway.terminate()
	g.next("barograph serve") // The other page starts the node.
	node := p.serve("barograph --config.file", "http://localhost:9090/-/ready")
	moved := time.Now()
	require.Equal(t, "pushed 1 groups\n", g.run("barograph import"))
	require.Contains(t, p.run("barograph import"), "sent ")
	require.Contains(t, g.run("curl"), "backup_bytes")
	eventually(t, time.Minute, "the node scrapes", func() bool { return since(moved) })
	require.InDelta(t, float64(pushedAt), float64(now(t, server, `push_time_seconds`)[0].Value), 0.001)
	eventually(t, time.Minute, "the alert has its start from Prometheus", func() bool {
		alerts, err := server.Alerts(t.Context())
		return err == nil && slices.ContainsFunc(alerts.Alerts, func(a promv1.Alert) bool {
			return a.Labels["alertname"] == "Overdue" && a.ActiveAt.Unix() == int64(activeAt)
		})
	})
	all := graph(t, server, before)
	require.Greater(t, len(all), 1, "there are scrapes of both servers")

	g.run("curl")
	node.terminate()
	p.run("cat >archive.yml")
	p.serve("barograph serve", "http://localhost:11013/-/ready")
	p.run("cat >>prometheus.yml")
	p.other("http://localhost:9091/-/ready", pushgateway, "--persistence.file=")
	require.Equal(t, "pushed 1 groups\n", g.run("barograph import"))
	p.other("http://localhost:9090/-/ready", prometheus, args...)
	back := time.Now()
	eventually(t, time.Minute, "Prometheus scrapes again", func() bool { return since(back) })
	require.Subset(t, graph(t, server, before), all)
	require.Empty(t, now(t, newAPI(t, "localhost:11013"), `backup_bytes`), "the node still repeats the group")
	p.done()
	g.done()
}

// graph returns all samples of node_load1 since a time.
func graph(t *testing.T, a promv1.API, begin time.Time) []model.SamplePair {
	t.Helper()
	end := time.UnixMilli(time.Now().UnixMilli())
	v, _, _, err := a.Query(t.Context(), fmt.Sprintf("node_load1[%dms]", end.UnixMilli()-begin.UnixMilli()), end)
	require.NoError(t, err)
	m := v.(model.Matrix)
	require.Len(t, m, 1)
	return m[0].Values
}

// The commands in docs/start/moving-from-a-pushgateway.md work as typed, there and back.
func TestMovingFromAPushgateway(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	pushgateway := testenv.Program(t, "prometheus-pushgateway")
	testenv.Program(t, "curl")
	if !ownLocalhost(t) {
		return
	}
	const port = "localhost:9091"
	p := openPage(t, "start/moving-from-a-pushgateway.md")
	old := p.other("http://"+port+"/-/ready", pushgateway, "--persistence.file=")
	require.NoError(t, push.New(port, "backup").Grouping("instance", "db-1").
		Gatherer(gathered(family("backup_bytes", dto.MetricType_GAUGE, gauge(5e9, "disk", "a")))).Push())
	odd, err := http.NewRequest(http.MethodPut, "http://"+port+"/metrics/job/Nightly%20backup/dir@base64/Lg/sum/a+b", strings.NewReader("files 3\n"))
	require.NoError(t, err)
	resp, err := client.Do(odd)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	had := exposed(t, port)
	require.Contains(t, had, `files{dir=".", job="Nightly backup", sum="a+b"}`)

	p.run("curl")
	old.terminate()
	node := p.serve("barograph serve", "http://localhost:11013/-/ready")
	require.Equal(t, "pushed 2 groups\n", p.run("barograph import"))
	require.Equal(t, had, exposed(t, port))
	require.Regexp(t, `(?s)backup_bytes.*db-1.*backup`, p.run("curl"))

	p.run("curl")
	node.terminate()
	p.other("http://"+port+"/-/ready", pushgateway, "--persistence.file=")
	require.Equal(t, "pushed 2 groups\n", p.run("barograph import"))
	require.Equal(t, had, exposed(t, port))
	p.done()
}
