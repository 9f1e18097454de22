package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// change calls an endpoint of the admin API.
func (p *process) change(path string) {
	p.t.Helper()
	resp, err := p.client.Post(p.url+"/api/v1/"+path, "", nil)
	require.NoError(p.t, err)
	require.NoError(p.t, resp.Body.Close())
	require.Less(p.t, resp.StatusCode, http.StatusMultipleChoices, path)
}

// takeSnapshot takes a snapshot of a node on dir, and moves it out of that directory.
func (p *process) takeSnapshot(dir string, params ...string) string {
	p.t.Helper()
	p.change("admin/tsdb/snapshot?" + strings.Join(params, "&"))
	taken, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
	require.NoError(p.t, err)

	moved := filepath.Join(p.t.TempDir(), "snapshot")
	require.NoError(p.t, os.Rename(taken[0], moved))
	return moved
}

func (p *process) terminate() {
	p.signal(syscall.SIGTERM)
	require.Zero(p.t, p.exit())
}

func TestImportSaysThatItsSourceHasLostSamples(t *testing.T) {
	testenv.NoRace(t)
	const flushedSamples = "40"
	one := func(int) float64 { return 1 }
	dir := t.TempDir()
	from, to := serving(t, dir, "--web.enable-admin-api"), serving(t, t.TempDir())
	from.remoteWrite(every15s(time.Now().Add(-time.Hour), 10*time.Minute, one, "__name__", "m"))
	from.change("admin/storage/flush")
	from.remoteWrite(every15s(time.Now().Add(-30*time.Minute), 10*time.Minute, one, "__name__", "m"))
	from.signal(syscall.SIGKILL)
	from.exit()
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "wal")))

	imports := 0
	requireReported := func(source string) {
		t.Helper()
		imports++
		args := []string{"import", "--url=" + to.url, fmt.Sprint("--label=import=", imports), source}
		code, _, errOut := do(args...)
		require.Equal(t, 1, code, source)
		require.Contains(t, errOut, "(lost): it has lost samples. Add --allow-missing")
		require.Equal(t, []string{flushedSamples}, to.valuesAt(fmt.Sprintf(`count_over_time(m{import="%d"}[2h])`, imports), time.Now()))

		code, _, errOut = do(append(args, "--allow-missing")...)
		require.Zero(t, code, errOut)
		require.Contains(t, errOut, "warning: the import lacks samples until")
	}
	requireReported(dir) // No node has noticed the loss yet.

	from = serving(t, dir, "--web.enable-admin-api")
	require.Contains(t, from.get("/api/v1/status/problems"), `"samples-lost"`)
	requireReported(from.url)
	requireReported(from.takeSnapshot(dir))
	from.terminate()
	requireReported(dir)

	from = serving(t, dir, "--web.enable-admin-api")
	from.change("cluster/acknowledge-loss")
	to.mustImport(from.url)
	to.mustImport(from.takeSnapshot(dir))
	from.terminate()
	to.mustImport(dir)
}

// requireMissing checks that an import needs --allow-missing, and why.
func (p *process) requireMissing(reason string, args ...string) {
	p.t.Helper()
	code, _, errOut := do(append([]string{"import", "--url=" + p.url}, args...)...)
	require.Equal(p.t, 1, code, reason)
	require.Contains(p.t, errOut, reason)
	p.mustImport(append(args, "--allow-missing")...)
}

func TestImportOfIncompleteSnapshots(t *testing.T) {
	testenv.Long(t)
	dir := t.TempDir()
	from, to := servingWithoutOwnMetricsOn(t, dir), serving(t, t.TempDir())
	began := time.Now().Add(-time.Hour).Truncate(time.Minute)
	from.remoteWrite(every15s(began, 10*time.Minute, func(int) float64 { return 1 }, "__name__", "m"))

	withoutHead := from.takeSnapshot(dir, "skip_head=true")
	to.requireMissing("that may be missing from "+withoutHead, withoutHead)
	require.Empty(t, to.valuesAt("count_over_time(m[2h])", time.Now()))

	for file, reason := range map[string]string{"catalog": "whose file catalog is missing", "coverage": "the file coverage of the snapshot"} {
		snapshot := from.takeSnapshot(dir)
		require.NoError(t, os.Remove(filepath.Join(snapshot, file)))
		to.requireMissing(reason, snapshot)
		if file == "catalog" {
			to.mustImport("--samples-only", snapshot)
		}
	}
	require.Equal(t, []string{"40"}, to.valuesAt("count_over_time(m[2h])", time.Now()))
	to.mustImport(from.takeSnapshot(dir, "skip_head=true")) // The head has been flushed.

	// A node that has started on a snapshot deletes both files.
	restored := from.takeSnapshot(dir)
	successor := serving(t, restored)
	require.Eventually(t, func() bool {
		_, err := os.Stat(filepath.Join(restored, "coverage"))
		return os.IsNotExist(err)
	}, time.Minute, 10*time.Millisecond)
	successor.terminate()
	to.mustImport(restored)
}

func servingWithoutOwnMetricsOn(t *testing.T, dir string) *process {
	return serving(t, dir, "--web.enable-admin-api", "--config.file="+fileWith(t, "barograph: {self_scrape: {enabled: false}}"))
}

func TestImportOfTheDirectoryOfAStandby(t *testing.T) {
	testenv.Long(t)
	primary, dir := serving(t, t.TempDir()), t.TempDir()
	standby := serving(t, dir, "--config.file="+fileWith(t, fmt.Sprintf("barograph: {follow: {urls: ['%s']}}", primary.url)))
	standby.terminate()
	serving(t, t.TempDir()).requireMissing("had yet to copy from its other site", dir)
}

// dayOfDegrees returns a file with the samples of a day, either those of two minutes that have its peak, or all others.
func dayOfDegrees(t *testing.T, day time.Time, isPeak bool) string {
	const interval, from, peak, until = 15 * time.Second, 21 * time.Minute, 22 * time.Minute, 23 * time.Minute
	var text strings.Builder
	for at := interval; at < 24*time.Hour; at += interval {
		if (from < at && at <= until) == isPeak {
			fmt.Fprintf(&text, "degrees %d %d\n", map[bool]int{false: 20, true: 90}[at == peak], day.Add(at).UnixMilli())
		}
	}
	return fileWith(t, text.String())
}

func (p *process) countAndPeak(day time.Time) []string {
	end := day.Add(24 * time.Hour)
	return append(p.valuesAt("count_over_time(degrees[1d])", end), p.valuesAt("max_over_time(degrees[1d])", end)...)
}

func TestImportOfDownsampledDays(t *testing.T) {
	testenv.NoRace(t)
	const downsampling = "--storage.retention=30d,5m:1y"
	day, dir := daysAgo(70), t.TempDir()
	from := serving(t, dir, "--storage.retention=1y", "--web.enable-admin-api")
	from.mustImport(dayOfDegrees(t, day, false))
	from.mustImport(dayOfDegrees(t, day, true))

	// Raw samples that the target has downsampled are a repeat, also from a snapshot that has nothing but its store.
	bare := filepath.Join(t.TempDir(), "store")
	require.NoError(t, os.Rename(filepath.Join(from.takeSnapshot(dir), "store"), bare))
	downsampled := serving(t, t.TempDir(), downsampling)
	downsampled.mustImport(from.url)
	downsampled.mustImport(filepath.Dir(bare))

	for _, retention := range []string{downsampling, "--storage.retention=1y"} {
		to := serving(t, t.TempDir(), retention)
		for range 2 {
			to.mustImport(downsampled.url)
			require.Equal(t, []string{"5759", "90"}, to.countAndPeak(day), retention)
		}
	}
}

func TestImportIntoDownsampledWindows(t *testing.T) {
	testenv.NoRace(t)
	day := daysAgo(70)
	rest, peak := dayOfDegrees(t, day, false), dayOfDegrees(t, day, true)
	from, to := serving(t, t.TempDir(), "--storage.retention=1y"), serving(t, t.TempDir(), "--storage.retention=30d,5m:1y")
	from.mustImport(peak)
	to.mustImport(rest)
	to.mustImport(rest)

	for want, args := range map[string][]string{"stored 0 samples": {peak}, "sent 0 samples": {"--match=degrees", from.url}} {
		code, out, errOut := do(append([]string{"import", "--url=" + to.url}, args...)...)
		require.Equal(t, 1, code)
		require.Contains(t, out, want)
		require.Contains(t, errOut, "8 samples that overlap downsampled windows")
		require.Contains(t, errOut, "degrees")

		to.mustImport(append(args, "--allow-missing")...)
	}
	require.Equal(t, []string{"5751", "20"}, to.countAndPeak(day))
}
