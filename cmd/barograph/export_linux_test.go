package main

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// generatedNode answers the requests of an export with generated series, of which each has a label value of its own.
type generatedNode struct {
	series, days int
	interval     time.Duration
	downsampled  bool
	// length is how much of each day has samples.
	length time.Duration
}

func (g generatedNode) labels(i int) series.Labels {
	return series.FromStrings("__name__", fmt.Sprintf("service_metric_%d_total", i%1000), "id", fmt.Sprintf("%032x", i),
		"instance", fmt.Sprintf("host-%d.example.org:9100", i/1000), "job", "service", "namespace", "production")
}

// chunks returns the samples that every series has on a day.
func (g generatedNode) chunks(day time.Time) ([]chunk.Chunk, error) {
	var b chunk.Builder
	for i := range int(g.length / g.interval) {
		if err := b.Append(series.Sample{T: day.Add(time.Duration(i) * g.interval).UnixMilli(), V: float64(i / 10)}); err != nil {
			return nil, err
		}
	}
	if g.downsampled {
		return chunk.Downsample(nil, b.Close(nil), (5 * time.Minute).Milliseconds())
	}
	return chunk.Recode(nil, b.Close(nil))
}

func (g generatedNode) handler(b *testing.B) http.Handler {
	// Only the fingerprints are kept, since a child process inherits the peak memory of its parent.
	fingerprints := make([]series.Fingerprint, g.series)
	for i := range fingerprints {
		fingerprints[i] = g.labels(i).Fingerprint()
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/status/user", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"status": "success"}`) })
	mux.HandleFunc("/api/v1/labels", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"status": "success", "data": ["job"]}`) })
	mux.HandleFunc(api.ExportPath, func(w http.ResponseWriter, r *http.Request) {
		const maxSeries = 20_000 // as in a node
		shard, _ := strconv.Atoi(r.FormValue("shard"))
		shards, _ := strconv.Atoi(r.FormValue("shards"))
		end, _ := time.Parse(time.RFC3339, r.FormValue("end"))
		chunks, err := g.chunks(end.Truncate(24 * time.Hour))
		require.NoError(b, err)

		var found []chunk.Series
		for i, f := range fingerprints {
			if int(f.Shard(16))/(api.MaxExportShards/shards) == shard && len(found) <= maxSeries {
				found = append(found, chunk.Series{Fingerprint: f, Labels: g.labels(i), Chunks: chunks})
			}
		}
		slices.SortFunc(found, chunk.CompareSeries)
		var writer bundle.Writer
		for _, s := range found {
			if writer.Full() || len(found) > maxSeries {
				http.Error(w, "too large", http.StatusUnprocessableEntity)
				return
			}
			require.NoError(b, writer.Add(s))
		}
		body := writer.Finish(nil)
		w.Header().Set(api.ChecksumHeader, api.Checksum(body))
		_, _ = w.Write(body)
	})
	return mux
}

// BenchmarkExportMemory reports the peak resident memory of the command, which must stay within 512 MiB.
func BenchmarkExportMemory(b *testing.B) {
	const day = 24 * time.Hour
	out, err := buildBinary()
	require.NoError(b, err, "%s", out)

	for _, c := range []struct {
		name string
		node generatedNode
	}{
		{"million_series", generatedNode{series: 1_000_000, days: 1, interval: time.Minute, length: time.Hour}},
		{"million_series_10_days", generatedNode{series: 1_000_000, days: 10, interval: time.Minute, length: time.Hour}},
		{"million_series_downsampled", generatedNode{series: 1_000_000, days: 1, interval: 15 * time.Second, length: time.Hour, downsampled: true}},
		{"whole_day_every_15s", generatedNode{series: 250_000, days: 1, interval: 15 * time.Second, length: day}},
	} {
		b.Run(c.name, func(b *testing.B) {
			node := httptest.NewServer(c.node.handler(b))
			defer node.Close()
			start, end := daysAgo(c.node.days), daysAgo(0).Add(-time.Millisecond)
			for b.Loop() {
				dir := b.TempDir()
				cmd := exec.Command(filepath.Join(binaryDir, "barograph"), "export", "--url="+node.URL,
					"--start="+start.Format(time.RFC3339), "--end="+end.Format(time.RFC3339Nano), dir)
				out, err := cmd.CombinedOutput()
				require.NoError(b, err, "%s", out)
				require.NoError(b, os.RemoveAll(dir))

				peakKiB := cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss
				b.ReportMetric(float64(peakKiB)/1024, "peak-MiB")
				b.ReportMetric(float64(bytes.Count(out, []byte("wrote block"))), "blocks")
				require.LessOrEqual(b, int(peakKiB), 512<<10)
			}
		})
	}
}
