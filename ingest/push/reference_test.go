package push_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/gzip"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	. "github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// pushgateway starts Debian's Pushgateway, and returns its URL.
func pushgateway(t *testing.T) string {
	program := testenv.Program(t, "prometheus-pushgateway")
	address := loopback.Address()
	ctx, cancel := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, program, "--web.listen-address="+address, "--web.enable-admin-api")
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // It was killed, so this is an error.
	})
	url := "http://" + address
	require.Eventually(t, func() bool {
		resp, err := http.Get(url + "/-/ready")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}, 30*time.Second, 10*time.Millisecond)
	return url
}

// takesAll is a storage that accepts and discards everything.
type takesAll struct{}

func (takesAll) Append(context.Context, *ingest.Batch) (ingest.Result, error) {
	return ingest.Result{}, nil
}

// ours starts a gateway behind a server like a node's, and returns its URL.
func ours(t *testing.T) string {
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(t, err)
	file, _, err := grouping.OpenFile(vfs.NewMem(), "")
	require.NoError(t, err)
	g, err := New(Options{
		Appender: takesAll{}, Intake: intake.New(limits, nil), Lists: file,
		Select: func(context.Context, int64, int64, series.Labels, func(Last)) error { return nil },
	}, Settings{})
	require.NoError(t, err)
	mux := http.NewServeMux()
	for _, method := range []string{"PUT", "POST", "DELETE"} {
		mux.Handle(method+" /metrics/{group...}", g)
	}
	mux.HandleFunc("GET /metrics", g.Metrics)
	server := httptest.NewServer(mux)
	t.Cleanup(func() {
		server.Close()
		require.NoError(t, file.Close())
	})
	return server.URL
}

// try is a request that both servers get.
type try struct {
	method, path, body string
	header             []string
}

func (r try) do(t *testing.T, url string) int {
	req, err := http.NewRequest(r.method, url+r.path, strings.NewReader(r.body))
	require.NoError(t, err)
	for i := 0; i < len(r.header); i += 2 {
		req.Header.Set(r.header[i], r.header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	require.NoError(t, err)
	return resp.StatusCode
}

var ownSeries = regexp.MustCompile(`^(go|process|promhttp|pushgateway|push)_`)

// exposes returns the exposed lines of pushed metrics, without timestamps.
func exposes(t *testing.T, url string) []string {
	resp, err := http.Get(url + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, 200, resp.StatusCode, string(text))
	var lines []string
	for line := range strings.Lines(string(text)) {
		name := strings.TrimPrefix(strings.TrimPrefix(line, "# HELP "), "# TYPE ")
		if ownSeries.MatchString(name) {
			continue
		}
		if !strings.HasPrefix(line, "#") {
			end := max(strings.LastIndex(line, "}"), 0)
			fields := strings.Fields(line[end+1:])
			line = line[:end+1] + " " + fields[0] + "\n"
		}
		// Differences that don't matter to a scraper.
		line = strings.NewReplacer(`,path=""`, "", `,le=""`, "", `le="1"`, `le="1.0"`, `quantile="1"`, `quantile="1.0"`).Replace(line)
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

func zipped(t *testing.T, text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return b.String()
}

func messages(t *testing.T, families ...*dto.MetricFamily) string {
	var b bytes.Buffer
	for _, f := range families {
		_, err := protodelim.MarshalTo(&b, f)
		require.NoError(t, err)
	}
	return b.String()
}

func gauge(name string, v float64, ls ...string) *dto.MetricFamily {
	m := &dto.Metric{Gauge: &dto.Gauge{Value: &v}}
	for i := 0; i < len(ls); i += 2 {
		m.Label = append(m.Label, &dto.LabelPair{Name: &ls[i], Value: &ls[i+1]})
	}
	return &dto.MetricFamily{Name: &name, Type: dto.MetricType_GAUGE.Enum(), Metric: []*dto.Metric{m}}
}

// Both servers get the same requests. They answer with the same status, and expose the same metrics afterwards.
func TestAsAPushgateway(t *testing.T) {
	theirs := pushgateway(t)
	const delimited = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
	for _, requests := range [][]try{
		{{"PUT", "/metrics/job/a", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/", "a 2\n", nil}, {"POST", "/metrics/job/a", "b{x=\"1\"} 2\n", nil}, {"POST", "/metrics/job/a", "", nil}},
		{{"PUT", "/metrics/job/a/instance/i", "# TYPE a gauge\na{instance=\"other\",job=\"other\"} 1\n", nil}},
		{{"PUT", "/metrics/job/a/instance/i/job/b", "a 3\n", nil}},
		{{"PUT", "/metrics/job/a/zone/1/zone/2", "a 3\n", nil}},
		{{"PUT", "/metrics/job/a/instance", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/instance/", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/instance/i/", "a 1\n", nil}},
		{{"PUT", "/metrics/job/", "a 1\n", nil}},
		{{"PUT", "/metrics/job", "a 1\n", nil}},
		{{"PUT", "/metrics/other/a", "a 1\n", nil}},
		{{"PUT", "/metrics/job@base64/YS9i", "a 1\n", nil}},
		{{"PUT", "/metrics/job@base64/YS9i===", "a 4\n", nil}},
		{{"PUT", "/metrics/job@base64/=", "a 1\n", nil}},
		{{"PUT", "/metrics/job@base64/!", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/path@base64/L3Zhci90bXA", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/path@base64/=", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/path@base64/a+b", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a%2Fb", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a%20b/name/%CE%A0", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/__name__/b", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/foo.bar/b", "a 1\n", nil}},
		{{"PUT", "/metrics/job/a/foo-bar/b", "a 1\n", nil}},
		{{"PUT", "/metrics/job/x", "a 1", nil}},
		{{"PUT", "/metrics/job/x", "a\n", nil}},
		{{"PUT", "/metrics/job/x", "a 1 2\n", nil}},
		{{"PUT", "/metrics/job/x", "a 1\na 2\n", nil}},
		{{"PUT", "/metrics/job/x", "a{job=\"1\"} 1\na{job=\"2\"} 2\n", nil}},
		{{"PUT", "/metrics/job/x", "a{a=\"1\",a=\"2\"} 1\n", nil}},
		{{"PUT", "/metrics/job/x", "a{__name__=\"b\"} 1\n", nil}},
		{{"PUT", "/metrics/job/x", "a{b=\"\xff\"} 1\n", nil}},
		{{"PUT", "/metrics/job/x", "a{le=\"\"} 1\n", nil}},
		{{"PUT", "/metrics/job/x", "a.b 1\n", nil}},
		{{"PUT", "/metrics/job/x", "{\"a.b\"} 1\n", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE a gauge\n# TYPE a gauge\na 1\n", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE a gauge\n# HELP a One.\n# HELP a Two.\na 1\n", nil}},
		{{"PUT", "/metrics/job/x", "a 1\n# TYPE a gauge\n", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE a nonsense\na 1\n", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE a unknown\na 1\n", nil}},
		{{"PUT", "/metrics/job/x", "# any comment\n\n\t a  {  x = \"1\" , }   1\n", nil}},
		{{"PUT", "/metrics/job/x", "  a 1\n\tb 2\n \n  ", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE a GAUGE\na 1\n# TYPE b Counter\nb 1\n# TYPE c UNTYPED\nc 1\n", nil}},
		{{"PUT", "/metrics/job/x", "  #  TYPE \t a  gauge\n#HELP  a  Two  spaces. \na  1\n", nil}},
		{{"PUT", "/metrics/job/x", "#TYPE h Histogram\n h_bucket {le = \"1\"}1\n h_count\t3\n", nil}},
		{{"PUT", "/metrics/job/x", "#\n# HELP\n# TYPE \n# HELP a\n# TYPE a\n# HELP a \n# help a b\n# \xff\x00\na 1\n", nil}},
		{{"PUT", "/metrics/job/x", "a{} 1\nb{x=\"=\\\" #\",} .5\nc +inf\nd Infinity\ne 1E3\n", nil}},
		{{"PUT", "/metrics/job/x", "a{x=\"1\n2\"} 1\n", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE s summary\ns{quantile=\"0.5\"} 1\ns_count 4\n", nil}},
		{{"PUT", "/metrics/job/y", "# TYPE s summary\ns{quantile=\"1\"} NaN\ns_sum 4\n", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE h histogram\nh_bucket{le=\"1\"} 1\nh_bucket{le=\"+Inf\"} 3\nh_sum 4\nh_count 3\n", nil}, {"POST", "/metrics/job/x", "h_count 5\n", nil}, {"POST", "/metrics/job/x", "# TYPE h gauge\nh 5\n", nil}},
		{{"PUT", "/metrics/job/y", "# TYPE h histogram\nh_bucket{le=\"0.1\"} 1\nh_count 3\n", nil}},
		{{"PUT", "/metrics/job/z", "# TYPE h histogram\nh_bucket{le=\"0.1\"} 1\n", nil}},
		{{"POST", "/metrics/job/x", "h_count 5\n", nil}},
		{{"PUT", "/metrics/job/x", "# TYPE t summary\nt_count 1\nt_sum 1\n", nil}, {"POST", "/metrics/job/x", "# TYPE t_count gauge\nt_count 1\n", nil}},
		{{"PUT", "/metrics/job/v", "a +Inf\nb -Inf\nc NaN\nd 1e300\ne -0\nf 0x10\ng 1_000\nh nan\n", nil}},
		{{"PUT", "/metrics/job/v", "a +Inf\nb -Inf\nc NaN\nd 1e300\nh nan\ni 1000000000\nj 0.0001\n", nil}},
		{{"PUT", "/metrics/job/own", "push_time_seconds 1\nown 1\n", nil}},
		{{"PUT", "/metrics/job/f", "a 1\n", []string{"Content-Type", "application/x-www-form-urlencoded"}}},
		{{"PUT", "/metrics/job/f", "a 2\n", []string{"Content-Type", "application/openmetrics-text; version=1.0.0"}}},
		{{"PUT", "/metrics/job/f", "a 3\n# EOF\n", []string{"Content-Type", "application/openmetrics-text; version=1.0.0"}}},
		{{"PUT", "/metrics/job/z", zipped(t, "zipped 1\n"), []string{"Content-Encoding", "gzip"}}},
		{{"PUT", "/metrics/job/z", "zipped 1\n", []string{"Content-Encoding", "gzip"}}},
		{{"PUT", "/metrics/job/z", "zipped 2\n", []string{"Content-Encoding", "identity"}}},
		{{"PUT", "/metrics/job/z", "zipped 3\n", []string{"Content-Encoding", "deflate"}}},
		{{"PUT", "/metrics/job/p", messages(t, gauge("p", 1, "x", "y")), []string{"Content-Type", delimited}}},
		{{"PUT", "/metrics/job/p", messages(t, gauge("p", 1), gauge("p", 2), gauge("q", 3)), []string{"Content-Type", delimited}}},
		{{"PUT", "/metrics/job/p", messages(t, gauge("p", 1, "x", "y", "x", "y")), []string{"Content-Type", delimited}}},
		{{"PUT", "/metrics/job/p", "p 1\n", []string{"Content-Type", delimited}}},
		{{"PUT", "/metrics/job/p", "p 5\n", []string{"Content-Type", "application/vnd.google.protobuf"}}, {"DELETE", "/metrics/job/p", "", nil}},
		{{"DELETE", "/metrics/job/nothing", "", nil}},
		{{"DELETE", "/metrics/job/a/b", "", nil}},
		{{"GET", "/metrics/job/a", "", nil}},
		{{"PATCH", "/metrics/job/a", "", nil}},
	} {
		t.Run(fmt.Sprintf("%s %s %.60q", requests[0].method, requests[0].path, requests[0].body), func(t *testing.T) {
			our := ours(t)
			require.Equal(t, 202, try{method: "PUT", path: "/api/v1/admin/wipe"}.do(t, theirs))
			for _, r := range requests {
				want, got := r.do(t, theirs), r.do(t, our)
				if want != got {
					t.Errorf("%s %s %q: status %d, from a Pushgateway %d", r.method, r.path, r.body, got, want)
				}
			}
			var have, shown []string
			assert.Eventually(t, func() bool { // The Pushgateway deletes a moment after its answer.
				have, shown = exposes(t, theirs), exposes(t, our)
				return slices.Equal(have, shown)
			}, time.Minute, 10*time.Millisecond)
			if t.Failed() {
				t.Errorf("exposed are\n%sby a Pushgateway\n%s", strings.Join(shown, ""), strings.Join(have, ""))
			}
		})
	}
}
