package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/ingest/bulk"
)

// zipped returns text compressed with gzip.
func zipped(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := z.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	return b.String()
}

// The format of a file is detected by its content, whatever its name, also if it comes through a pipe.
func TestImportByContent(t *testing.T) {
	p := serving(t, t.TempDir(), "--storage.retention=100y")
	at := time.Now().Add(-time.Minute).Truncate(time.Second)
	dir := t.TempDir()
	for i, c := range []struct{ name, text string }{
		{"dump.txt", "%s 5 %d\n# EOF\n"},
		{"dump.prom.GZ", "%s 5 %d\n# EOF\n"},
		{"DUMP.OM", "%s 5 %d\n# EOF\n"},
		{"notepad.txt", "\ufeff%s 5 %d000\r\nother 1\r\n"},
		{"plain.gz", "%s 5 %d000\n"}, // A browser may have unpacked it.
	} {
		metric := fmt.Sprint("imported_", i)
		text := fmt.Sprintf(c.text, metric, at.Unix())
		if c.name == "dump.prom.GZ" {
			text = zipped(t, text)
		}
		path := filepath.Join(dir, c.name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		code, _, errOut := do("import", "--url="+p.url, path)
		require.Equal(t, 0, code, "%s: %s", c.name, errOut)
		require.Equal(t, map[int64]string{at.UnixMilli(): "5"}, p.seriesOf(t, metric, time.Now(), "1h"), c.name)

		for _, name := range []string{"-", "/dev/stdin"} {
			cmd := exec.Command(binary(t), "import", "--url="+p.url, name)
			cmd.Stdin = bytes.NewBufferString(text) // a pipe
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s: %s", name, out)
			require.Contains(t, string(out), "stored ")
		}
	}
	f, err := os.Open(filepath.Join(dir, "dump.txt"))
	require.NoError(t, err)
	defer f.Close()
	cmd := exec.Command(binary(t), "import", "--url="+p.url, "-")
	cmd.Stdin = f
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "stored 1 sample of 2 lines")

	path := filepath.Join(dir, "seconds.prom")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "s 5 %d\n", at.Unix()), 0o600))
	code, _, errOut := do("import", "--url="+p.url, path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "line 1: the timestamp is in seconds, and the text format has milliseconds")
	code, _, errOut = do("import", "--url="+p.url, "")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "the file name is empty")
}

func TestImportRemindsOfTheOtherActiveSite(t *testing.T) {
	dir := t.TempDir()
	config, samples := filepath.Join(dir, "barograph.yml"), filepath.Join(dir, "samples.prom")
	follow := fmt.Sprintf("barograph: {follow: {mode: active, urls: ['http://%s']}}", loopback.Address())
	require.NoError(t, os.WriteFile(config, []byte(follow), 0o600))
	require.NoError(t, os.WriteFile(samples, []byte("imported 1\n"), 0o600))
	p := serving(t, t.TempDir(), "--config.file="+config)

	code, _, stderr := do("import", "--url="+p.url, samples)
	require.Zero(t, code, stderr)
	require.Contains(t, stderr, "run the same command with the --url of the other site")
}

func TestImport(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "dump.om.gz")
	f, err := os.Create(path)
	require.NoError(t, err)
	zw := gzip.NewWriter(f)
	_, err = io.WriteString(zw, "a 1 1\n# EOF\n")
	require.NoError(t, err)
	require.NoError(t, zw.Close())
	require.NoError(t, f.Close())
	raw, err := os.ReadFile(path)
	require.NoError(t, err)

	var got []byte
	var req *http.Request
	url := answering(t, http.StatusOK, `{"status":"success","data":{"lines":2,"samples":1,"rejected":[{"id":"err-x","message":"bad","samples":1,"first":"line 2"}]}}`, func(r *http.Request) {
		got, _ = io.ReadAll(r.Body)
		req = r
	})
	code, out, errOut := do("import", "--url="+url+"/prefix/", "--label=dc=a b", path)
	require.Equal(t, 0, code, errOut)
	require.Equal(t, raw, got, "a compressed file is sent unchanged")
	require.Equal(t, "/prefix/api/v1/import/prometheus", req.URL.Path)
	require.Equal(t, []string{"dc=a b"}, req.URL.Query()["extra_label"])
	require.Equal(t, "gzip", req.Header.Get("Content-Encoding"))
	require.Contains(t, req.Header.Get("Content-Type"), "application/openmetrics-text")
	require.Equal(t, int64(len(raw)), req.ContentLength)
	require.Contains(t, out, "stored 1 sample of 2 lines\n")
	require.Equal(t, "barograph: the server rejected 1 samples: err-x: bad: line 2\n", errOut, "there is no progress bar without a terminal")

	url = answering(t, http.StatusBadRequest, `{"status":"error","error":"err-barograph-bad-line"}`, func(*http.Request) {})
	code, _, errOut = do("import", "--url="+url, path)
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: import: the server answered 400 Bad Request: err-barograph-bad-line\n", errOut)

	url = answering(t, http.StatusServiceUnavailable, "starting", func(*http.Request) {})
	code, _, errOut = do("import", "--url="+url, path)
	require.Equal(t, 1, code)
	require.Equal(t, "barograph: import: the server answered 503 Service Unavailable: starting\n", errOut)
}

// Old samples of a text are sent only as chunks, unless the node would treat those differently. The result is the same.
func TestImportOldText(t *testing.T) {
	const days = 20
	var text strings.Builder
	text.WriteString("# TYPE took histogram\n# HELP took How long it took.\n")
	for day := days; day > 0; day-- {
		fmt.Fprintf(&text, "took_bucket{le=\"1\"} %d %d\n", day, daysAgo(day).Unix())
	}
	text.WriteString("took_bucket{le=\"1\" 1 1\n# EOF\n")

	dir := t.TempDir()
	path, config := filepath.Join(dir, "samples.gz"), filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(path, []byte(zipped(t, text.String())), 0o600))

	for settings, asChunks := range map[string]bool{
		"global: {}": true,
		fmt.Sprintf("remote_write: [{url: 'http://%s/write'}]", loopback.Address()): false,
		"receive_relabel_configs: [{action: labeldrop, regex: unwanted}]":           false,
	} {
		require.NoError(t, os.WriteFile(config, []byte(settings), 0o600))
		p := serving(t, t.TempDir(), "--storage.retention=1y", "--config.file="+config)
		var gotChunks atomic.Bool
		node := watchedBy(t, p, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == http.MethodPost && r.URL.Path == bulk.Path && r.Header.Get("Barograph-Received") == "" {
				gotChunks.Store(true)
			}
			return false
		})

		code, out, errOut := do("import", "--url="+node, "--label=site=east", path)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, fmt.Sprint("line ", days+3, ":"))
		require.Contains(t, out, fmt.Sprint("stored ", days, " samples of ", days+4, " lines"))
		require.Equal(t, asChunks, gotChunks.Load(), settings)
		require.Equal(t, []string{fmt.Sprint(days * (days + 1) / 2)}, p.valuesAt(`sum_over_time(took_bucket{le="1.0",site="east"}[30d])`, time.Now()))
		require.Contains(t, p.get("/api/v1/metadata?metric=took"), "How long it took.")
	}
}

func TestImportOfATruncatedOldTextFails(t *testing.T) {
	var text strings.Builder
	for i := range 100_000 {
		fmt.Fprintf(&text, "old %d %d\n", i, daysAgo(5).UnixMilli()+int64(i))
	}
	path, compressed := filepath.Join(t.TempDir(), "samples.gz"), zipped(t, text.String())
	require.NoError(t, os.WriteFile(path, []byte(compressed[:len(compressed)-100]), 0o600))

	code, _, errOut := do("import", "--url="+serving(t, t.TempDir()).url, path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "unexpected EOF")
}

// savedGroups has the format of a Pushgateway's /api/v1/metrics.
const savedGroups = `{"status": "success", "data": [{
	"labels": {"job": "Nightly backup", "dir": ".", "up": "..", "path": "/a//b", "plus": "a+b %20?#", "empty": ""},
	"last_push_successful": false,
	"push_time_seconds": {"type": "GAUGE", "metrics": [{"value": "1.7000000001234e+09"}]},
	"push_failure_time_seconds": {"type": "GAUGE", "metrics": [{"value": "1.7000001e+09"}]},
	"native": {"type": "HISTOGRAM", "metrics": [
		{"labels": {"kind": "integer"}, "count": "6", "sum": "3", "buckets": [
			[1, "-2", "-1.414213562373095", "1"], [3, "-0.001", "0.001", "2"], [0, "1", "1.414213562373095", "1"], [0, "2.82842712474619", "4", "2"]]},
		{"labels": {"kind": "float"}, "count": "1.5", "sum": "3", "buckets": [[0, "1", "4", "1.5"]]},
		{"labels": {"kind": "empty"}, "count": "0", "sum": "0", "buckets": []}]},
	"classic": {"type": "HISTOGRAM", "metrics": [{"count": "2.5", "sum": "3", "buckets": {"1": "0.5", "+Inf": "2.5"}}]}
}]}`

// Groups arrive with their labels, push times and native histograms, and survive the way from one node to another.
func TestImportGroups(t *testing.T) {
	move := func(groups string) (saved string) {
		file, port := filepath.Join(t.TempDir(), "groups.json"), loopback.Address()
		require.NoError(t, os.WriteFile(file, []byte(groups), 0o600))
		p := serving(t, t.TempDir(), "--push.listen-address="+port)
		code, out, errOut := do("import", "--url="+p.url, file)
		require.Zero(t, code, errOut)
		require.Equal(t, "pushed 1 groups\n", out)
		return (&process{client: p.client, url: "http://" + port}).get("/api/v1/metrics")
	}
	saved := move(savedGroups)
	require.JSONEq(t, saved, move(saved))

	type gauge struct{ Metrics []struct{ Value string } }
	var answer struct {
		Data []struct {
			Labels map[string]string
			Pushed gauge `json:"push_time_seconds"`
			Failed gauge `json:"push_failure_time_seconds"`
		}
	}
	require.NoError(t, json.Unmarshal([]byte(saved), &answer))
	got := answer.Data[0]
	require.Equal(t, map[string]string{"job": "Nightly backup", "dir": ".", "up": "..", "path": "/a//b", "plus": "a+b %20?#", "empty": ""}, got.Labels)
	require.Equal(t, "1.700000000123e+09", got.Pushed.Metrics[0].Value)
	require.Equal(t, "1.7000001e+09", got.Failed.Metrics[0].Value)
	for _, want := range []string{
		`"last_push_successful":false`,
		`"buckets":[[1,"-2","-1.414213562373095","1"],[3,"-0.001","0.001","2"],[0,"1","1.414213562373095","1"],[0,"2.82842712474619","4","2"]]`,
		`"buckets":[[0,"1","4","1.5"]]`, `"buckets":[]`, `"buckets":{"+Inf":"2.5","1":"0.5"}`,
	} {
		require.Contains(t, saved, want)
	}
}

const (
	dropNoise   = "[{source_labels: [__name__], regex: noise, action: drop}]"
	noisyGroups = `{"status": "success", "data": [{"labels": {"job": "batch"},
		"signal": {"type": "GAUGE", "metrics": [{"value": "1"}]},
		"noise": {"type": "GAUGE", "metrics": [{"labels": {"i": "a"}, "value": "1"}, {"labels": {"i": "b"}, "value": "1"}]}}]}`
)

func TestImportsCountDroppedSamples(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "receive_relabel_configs: "+dropNoise)

	code, out, errOut := do("import", "--url="+p.url, fileWith(t, "signal 1\nnoise{i=\"a\"} 1\nnoise{i=\"b\"} 1\n"))
	require.Zero(t, code, errOut)
	require.Contains(t, out, "stored 1 sample of 3 lines\nthe server's relabeling rules dropped 2 samples\n")

	for range 3 { // A node has a fast path for a push that is like the one before.
		code, out, errOut = do("import", "--url="+p.url, fileWith(t, noisyGroups))
		require.Zero(t, code, errOut)
		require.Equal(t, "pushed 1 groups\nthe server's relabeling rules dropped 2 samples\n", out)
	}

	// The import of a directory sends its exemplars by remote write.
	node := p.destination()
	defer node.Client.HTTP.CloseIdleConnections()
	now := time.Now().UnixMilli()
	require.NoError(t, node.Write(t.Context(), []prompb.TimeSeries{{
		Labels:    []prompb.Label{{Name: "__name__", Value: "noise"}},
		Samples:   []prompb.Sample{{Timestamp: now - 1}, {Timestamp: now}},
		Exemplars: []prompb.Exemplar{{Labels: []prompb.Label{{Name: "trace_id", Value: "1"}}, Timestamp: now}},
	}}))
	samples, exemplars := node.Dropped()
	require.EqualValues(t, 2, samples)
	require.EqualValues(t, 1, exemplars)
}

func TestImportCountsSamplesThatThePushJobDrops(t *testing.T) {
	port := loopback.Address()
	job := fmt.Sprintf("scrape_configs: [{job_name: push, honor_labels: true, static_configs: [{targets: [%q]}], metric_relabel_configs: %s}]", port, dropNoise)
	p := servingWithoutOwnMetrics(t, job, "--push.listen-address="+port)

	code, out, errOut := do("import", "--url="+p.url, fileWith(t, noisyGroups))
	require.Zero(t, code, errOut)
	require.Equal(t, "pushed 1 groups\nthe server's relabeling rules dropped 2 samples\n", out)
}
