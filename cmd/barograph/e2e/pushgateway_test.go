//go:build !race

package e2e

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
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
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/push"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// family returns a metric family like that of a program, valid or not.
func family(name string, kind dto.MetricType, metrics ...*dto.Metric) *dto.MetricFamily {
	return &dto.MetricFamily{Name: &name, Help: new("Of " + name + "."), Type: &kind, Metric: metrics}
}

func gauge(v float64, labels ...string) *dto.Metric {
	m := &dto.Metric{Gauge: &dto.Gauge{Value: &v}}
	for i := 0; i < len(labels); i += 2 {
		m.Label = append(m.Label, &dto.LabelPair{Name: &labels[i], Value: &labels[i+1]})
	}
	return m
}

func gathered(families ...*dto.MetricFamily) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return families, nil })
}

// collected has a metric of each kind.
func collected() prometheus.Gatherer {
	r := prometheus.NewRegistry()
	g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "batch_rows", Help: "Rows,\nby \\ table."}, []string{"table"})
	g.WithLabelValues("a").Set(3)
	g.WithLabelValues("b \"c\"\n\\").Set(-1e-7)
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: "batch_runs_total", Help: "Runs."})
	c.Add(7)
	h := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "batch_seconds", Help: "Time.", Buckets: []float64{1, 10}})
	h.Observe(5)
	s := prometheus.NewSummary(prometheus.SummaryOpts{Name: "batch_bytes", Help: "Size.", Objectives: map[float64]float64{0.5: 0.05}})
	s.Observe(9)
	empty := prometheus.NewSummary(prometheus.SummaryOpts{Name: "batch_none", Help: "None.", Objectives: map[float64]float64{0.5: 0.05}})
	r.MustRegister(g, c, h, s, empty)
	return r
}

// pushes has the requests that client_golang can send to a Pushgateway, in order.
var pushes = []struct {
	name string
	do   func(url string) error
}{
	{"push metrics of all kinds", func(url string) error {
		return push.New(url, "batch").Gatherer(collected()).Push()
	}},
	{"push to a group of its own", func(url string) error {
		return push.New(url, "batch").Grouping("instance", "db-1").Grouping("zone", "a").Gatherer(collected()).Push()
	}},
	{"add a metric", func(url string) error {
		return push.New(url, "batch").Gatherer(gathered(family("batch_done", dto.MetricType_GAUGE, gauge(1)))).Add()
	}},
	{"add other series of a metric", func(url string) error {
		return push.New(url, "batch").Gatherer(gathered(family("batch_rows", dto.MetricType_GAUGE, gauge(5, "table", "c")))).Add()
	}},
	{"replace a group", func(url string) error {
		return push.New(url, "batch").Grouping("instance", "db-1").Grouping("zone", "a").
			Gatherer(gathered(family("batch_done", dto.MetricType_GAUGE, gauge(2)))).Push()
	}},
	{"push a collector", func(url string) error {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: "collected", Help: "One."})
		g.SetToCurrentTime()
		g.Set(4)
		return push.New(url, "collector").Collector(g).Push()
	}},
	{"push nothing", func(url string) error {
		return push.New(url, "nothing").Push()
	}},
	{"push text", func(url string) error {
		return push.New(url, "text").Format(expfmt.NewFormat(expfmt.TypeTextPlain)).Gatherer(collected()).Push()
	}},
	{"push with headers and a user", func(url string) error {
		return push.New(url, "headers").Header(http.Header{"X-Scope-Orgid": {"1"}}).BasicAuth("u", "p").Client(client).Gatherer(collected()).Push()
	}},
	{"name a group with a slash, an empty value and other alphabets", func(url string) error {
		return push.New(url, "a/b").Grouping("path", "/var/tmp").Grouping("empty", "").Grouping("city", "Zürich 東京 %2F+&?#").
			Gatherer(gathered(family("grouped", dto.MetricType_GAUGE, gauge(1)))).Push()
	}},
	{"give series an instance of their own", func(url string) error {
		return push.New(url, "instances").Gatherer(gathered(family("of_instance", dto.MetricType_GAUGE, gauge(1, "instance", "x"), gauge(2)))).Push()
	}},
	{"push timestamps", func(url string) error {
		m := gauge(1)
		m.TimestampMs = new(time.Now().UnixMilli())
		return push.New(url, "batch").Gatherer(gathered(family("timed", dto.MetricType_GAUGE, m))).Add()
	}},
	{"push a series twice", func(url string) error {
		return push.New(url, "batch").Gatherer(gathered(family("twice", dto.MetricType_GAUGE, gauge(1), gauge(2)))).Push()
	}},
	{"push a label of the group", func(url string) error {
		return push.New(url, "batch").Grouping("zone", "a").Gatherer(gathered(family("zoned", dto.MetricType_GAUGE, gauge(1, "zone", "b")))).Push()
	}},
	{"push for no job", func(url string) error { return push.New(url, "").Push() }},
	{"push a group with a bad name", func(url string) error { return push.New(url, "batch").Grouping("a-b", "c").Push() }},
	{"delete a group", func(url string) error { return push.New(url, "text").Delete() }},
	{"delete a group with a slash", func(url string) error {
		return push.New(url, "a/b").Grouping("path", "/var/tmp").Grouping("empty", "").Grouping("city", "Zürich 東京 %2F+&?#").Delete()
	}},
	{"delete what is not there", func(url string) error { return push.New(url, "nobody").Delete() }},
	{"push again after a deletion", func(url string) error {
		return push.New(url, "text").Gatherer(gathered(family("again", dto.MetricType_GAUGE, gauge(1)))).Push()
	}},
	{"be too late", func(url string) error {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		return push.New(url, "late").Gatherer(collected()).PushContext(ctx)
	}},
}

// The requests of Prometheus' Go client have the same result on a node as on a Pushgateway. The node stores the metrics
// that the Pushgateway exposes.
func TestPushAsToAPushgateway(t *testing.T) {
	testenv.Long(t)
	beside(t)
	program := testenv.Program(t, "prometheus-pushgateway")
	dir := t.TempDir()
	web, ours, theirs := loopback.Address(), loopback.Address(), loopback.Address()
	config := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(config, []byte("barograph: {push: {interval: 1s}}"), 0o644))
	barograph(t, filepath.Join(dir, "data"), web, "--push.listen-address="+ours, "--config.file="+config)
	launch(t, "http://"+theirs+"/-/ready", filepath.Join(dir, "pushgateway.log"), program, "--persistence.file=", "--web.listen-address="+theirs)

	for _, p := range pushes {
		t.Run(p.name, func(t *testing.T) {
			want, got := p.do("http://"+theirs), p.do("http://"+ours)
			require.Equal(t, outcome(want), outcome(got), "%v\n%v", want, got)
			a, b := exposed(t, theirs), exposed(t, ours)
			require.Equal(t, slices.Sorted(maps.Keys(a)), slices.Sorted(maps.Keys(b)))
			require.Equal(t, a, b)
		})
	}

	shown := exposed(t, theirs)
	require.Greater(t, len(shown), 20)
	var stored map[string]string
	eventually(t, time.Minute, "series that are missing from a push end", func() bool {
		stored = pushedSeries(t, newAPI(t, web))
		return len(stored) == len(shown)
	})
	require.Equal(t, shown, stored)
}

// pushedSeries returns the pushed series that a node has now, in the form of exposed.
func pushedSeries(t *testing.T, a promv1.API) map[string]string {
	t.Helper()
	stored := map[string]string{}
	for _, s := range now(t, a, `{job=~".+",job!="barograph"}`) {
		for _, l := range []model.LabelName{"le", "quantile"} { // Prometheus 3 stores the bucket 1 as 1.0.
			if bound, whole := strings.CutSuffix(string(s.Metric[l]), ".0"); whole {
				s.Metric[l] = model.LabelValue(bound)
			}
		}
		stored[s.Metric.String()] = s.Value.String()
		if strings.HasPrefix(string(s.Metric[model.MetricNameLabel]), "push_") && s.Value != 0 {
			stored[s.Metric.String()] = sometime
		}
	}
	return stored
}

// The groups of a Pushgateway are saved, and pushed to a node, which then exposes the same.
func TestImportFromAPushgateway(t *testing.T) {
	testenv.Long(t)
	beside(t)
	program := testenv.Program(t, "prometheus-pushgateway")
	dir := t.TempDir()
	web, ours, theirs := loopback.Address(), loopback.Address(), loopback.Address()
	barograph(t, filepath.Join(dir, "data"), web, "--push.listen-address="+ours)
	launch(t, "http://"+theirs+"/-/ready", filepath.Join(dir, "pushgateway.log"), program, "--persistence.file=", "--web.listen-address="+theirs)
	for _, p := range pushes {
		_ = p.do("http://" + theirs)
	}
	groups := filepath.Join(dir, "groups.json")
	require.NoError(t, os.WriteFile(groups, get(t, "http://"+theirs+"/api/v1/metrics"), 0o644))
	out, err := exec.Command(binary, "import", "--url=http://"+web, groups).CombinedOutput()
	require.NoError(t, err, string(out))
	require.Contains(t, string(out), "pushed 7 groups")
	require.Equal(t, exposed(t, theirs), exposed(t, ours))
}

func get(t *testing.T, url string) []byte {
	t.Helper()
	resp, err := client.Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return text
}

// sometime stands for the time of a push, which differs between the servers.
const sometime = "some time"

var status = regexp.MustCompile(`unexpected status code \d+`)

// outcome returns the status in an error, since the servers may use different words.
func outcome(err error) string {
	switch {
	case err == nil:
		return "done"
	case errors.Is(err, context.Canceled):
		return "canceled"
	case status.MatchString(err.Error()):
		return status.FindString(err.Error())
	}
	return err.Error()
}

// exposed returns the series of a Pushgateway's groups and their values. Empty labels are removed.
func exposed(t *testing.T, addr string) map[string]string {
	t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(get(t, "http://"+addr+"/metrics")))
	require.NoError(t, err)
	out := map[string]string{}
	for name, f := range families {
		samples, err := expfmt.ExtractSamples(&expfmt.DecodeOptions{Timestamp: model.Now()}, f)
		require.NoError(t, err)
		for _, s := range samples {
			if _, ok := s.Metric["job"]; !ok {
				continue // It is a metric of the Pushgateway itself.
			}
			for l, v := range s.Metric {
				if v == "" {
					delete(s.Metric, l)
				}
			}
			value := s.Value.String()
			if strings.HasPrefix(name, "push_") && s.Value != 0 {
				require.InDelta(t, time.Now().Unix(), float64(s.Value), 60, name)
				value = sometime
			}
			out[s.Metric.String()] = value
		}
	}
	return out
}
