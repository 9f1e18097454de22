//go:build !race

package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	importSeries   = flag.Int("import.series", 0, "run TestImportFigures with this `number` of series")
	importDays     = flag.Int("import.days", 3, "the `number` of days that TestImportFigures imports")
	importInterval = flag.Duration("import.interval", time.Minute, "the `time` between two samples of TestImportFigures")
)

// TestImportFigures imports the same samples from a directory, from Prometheus and from VictoriaMetrics.
func TestImportFigures(t *testing.T) {
	if *importSeries == 0 {
		t.Skip("it is a measurement; see -import.series")
	}
	dir := t.TempDir()
	blocks, config := filepath.Join(dir, "blocks"), filepath.Join(dir, "empty.yml")
	require.NoError(t, os.WriteFile(config, []byte("global: {}\n"), 0o600))
	samples := writeHistory(t, blocks)

	baseline := measureImport(t, "a directory", samples, 0, blocks)

	prometheus := loopback.Address()
	server := launch(t, "http://"+prometheus+"/-/ready", filepath.Join(dir, "prometheus.log"), testenv.Program(t, "prometheus"),
		"--config.file="+config, "--storage.tsdb.path="+blocks, "--web.listen-address="+prometheus,
		"--storage.tsdb.retention.time=10y", "--storage.tsdb.max-block-duration=2h")
	measureImport(t, "Prometheus", samples, baseline, "http://"+prometheus)
	server.kill()

	victoria := loopback.Address()
	launch(t, "http://"+victoria+"/health", filepath.Join(dir, "victoria.log"), testenv.Program(t, "victoria-metrics"),
		"-storageDataPath="+filepath.Join(dir, "victoria"), "-httpListenAddr="+victoria, "-retentionPeriod=10y", "-search.maxExportSeries=10000000")
	fillVictoria(t, victoria, samples)
	measureImport(t, "VictoriaMetrics", samples, baseline, "http://"+victoria)
}

// importedDays returns the midnights of the days that have samples.
func importedDays() (all []time.Time) {
	for day := range *importDays {
		all = append(all, time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -day-2))
	}
	return all
}

// historyOf returns a day of a counter.
func historyOf(i int, day time.Time) (ls labels.Labels, times []int64, values []float64) {
	for at := day; at.Sub(day) < 24*time.Hour; at = at.Add(*importInterval) {
		times = append(times, at.UnixMilli()+int64(i%1000))
		values = append(values, float64(at.Unix()/60%1e6*int64(i%7)+at.Unix()/60*int64(i)%5))
	}
	return labels.FromStrings("__name__", fmt.Sprintf("metric_%d_total", i%500), "job", "app", "instance", fmt.Sprintf("host-%d:9100", i/500)), times, values
}

// writeHistory writes a block for each day and 100,000 series, and returns the number of samples.
func writeHistory(t *testing.T, dir string) (samples int) {
	const seriesPerBlock = 100_000
	for _, day := range importedDays() {
		for first := 0; first < *importSeries; first += seriesPerBlock {
			w, err := tsdb.NewBlockWriter(promslog.NewNopLogger(), dir, (48 * time.Hour).Milliseconds())
			require.NoError(t, err)
			for i := first; i < min(first+seriesPerBlock, *importSeries); i++ {
				ls, times, values := historyOf(i, day)
				app, ref := w.Appender(t.Context()), storage.SeriesRef(0)
				for k := range times {
					if ref, err = app.Append(ref, ls, times[k], values[k]); err != nil {
						t.Fatal(err)
					}
				}
				require.NoError(t, app.Commit())
				samples += len(times)
			}
			_, err = w.Flush(t.Context())
			require.NoError(t, err)
			require.NoError(t, w.Close())
		}
	}
	return samples
}

func fillVictoria(t *testing.T, addr string, samples int) {
	const maxBodyBytes = 8 << 20
	var body bytes.Buffer
	post := func(path string) {
		resp, err := client.Post("http://"+addr+path, "application/json", &body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Less(t, resp.StatusCode, 300)
		body.Reset()
	}
	for _, day := range importedDays() {
		for i := range *importSeries {
			ls, times, values := historyOf(i, day)
			require.NoError(t, json.NewEncoder(&body).Encode(map[string]any{"metric": ls, "values": values, "timestamps": times}))
			if body.Len() > maxBodyBytes {
				post("/api/v1/import")
			}
		}
	}
	post("/api/v1/import")
	eventually(t, time.Minute, "VictoriaMetrics has all samples", func() bool {
		post("/internal/force_flush")
		resp, err := client.Get("http://" + addr + "/metrics")
		require.NoError(t, err)
		defer resp.Body.Close()
		metrics, err := io.ReadAll(resp.Body)
		require.NoError(t, err)

		stored := 0
		for _, match := range storedRows.FindAllSubmatch(metrics, -1) {
			rows, _ := strconv.Atoi(string(match[1]))
			stored += rows
		}
		return stored == samples && bytes.Contains(metrics, []byte(`vm_pending_rows{type="indexdb"} 0`))
	})
}

var storedRows = regexp.MustCompile(`(?m)^vm_rows\{type="storage/\w+"\} (\d+)$`)

// measureImport imports into an empty node, logs the figures, and returns the CPU time of the command and the node together.
func measureImport(t *testing.T, name string, samples int, baseline time.Duration, source string) time.Duration {
	addr := loopback.Address()
	node := barograph(t, filepath.Join(t.TempDir(), "node"), addr, "--storage.retention=10y")
	cmd := exec.Command(binary, "import", "--url=http://"+addr, source)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	peak := watchPeakRSS(t, adopt(t, cmd))
	require.True(t, cmd.ProcessState.Success(), out.String())
	require.Contains(t, out.String(), fmt.Sprintf("sent %d samples", samples))
	require.Zero(t, node.terminate())

	cpuOf := func(s *os.ProcessState) time.Duration { return s.UserTime() + s.SystemTime() }
	command, total := cpuOf(cmd.ProcessState), cpuOf(cmd.ProcessState)+cpuOf(node.cmd.ProcessState)
	t.Logf("%s: %d ns of CPU per sample, %d of them in the command, %.2f times a directory's; the command's peak RSS is %d MiB", name,
		total.Nanoseconds()/int64(samples), command.Nanoseconds()/int64(samples), total.Seconds()/cmp.Or(baseline, total).Seconds(), peak>>20)
	return total
}

// watchPeakRSS waits for the end of a process. Its resource usage would include the memory of this one, from before the exec.
func watchPeakRSS(t *testing.T, p *process) (peak int64) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
		if _, rest, found := strings.Cut(string(status), "VmHWM:"); found {
			kibibytes, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			require.NoError(t, err)
			peak = kibibytes << 10
		}
		select {
		case <-p.done:
			return peak
		case <-tick.C:
		}
	}
}
