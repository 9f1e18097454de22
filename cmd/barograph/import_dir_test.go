package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// The data of a Prometheus is sent, also from the folder that the node itself runs in: both use the name "data".
func TestImportPrometheusData(t *testing.T) {
	dir := t.TempDir()
	var text strings.Builder
	fmt.Fprintln(&text, "# TYPE steps gauge")
	end := time.Now().Truncate(time.Minute)
	want := map[int64]string{}
	for at := end.Add(-5 * time.Hour); at.Before(end); at = at.Add(time.Minute) {
		fmt.Fprintf(&text, "steps{host=\"a\"} %d %d\n", len(want), at.Unix())
		want[at.UnixMilli()] = fmt.Sprint(len(want))
	}
	fmt.Fprintln(&text, "# EOF")
	past := filepath.Join(dir, "past.om")
	require.NoError(t, os.WriteFile(past, []byte(text.String()), 0o600))
	data := filepath.Join(dir, "data")
	content, said := promtool(t, "tsdb", "create-blocks-from", "openmetrics", past, data)
	require.True(t, content, said)

	p := serving(t, data)
	code, out, errOut := do("import", "--url="+p.url, data)
	require.Zero(t, code, errOut)
	require.Contains(t, out, "sent 300 samples")
	require.Contains(t, out, "only the data of Prometheus is imported")
	require.Equal(t, want, p.seriesOf(t, "steps", time.Now(), "1d"))
}

// daysAgo returns a midnight (UTC).
func daysAgo(n int) time.Time { return time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -n) }

// every15s returns a series with a sample every 15 seconds. The value is a function of the sample's number.
func every15s(from time.Time, length time.Duration, value func(i int) float64, ls ...string) prompb.TimeSeries {
	s := prompb.TimeSeries{Labels: prompb.FromLabels(labels.FromStrings(ls...), nil)}
	for i := range int(length / (15 * time.Second)) {
		s.Samples = append(s.Samples, prompb.Sample{Timestamp: from.UnixMilli() + 7000 + int64(i)*15_000, Value: value(i)})
	}
	return s
}

// addBlock has Prometheus write a block into dir, and returns the block's path.
func addBlock(t *testing.T, dir string, all ...prompb.TimeSeries) string {
	t.Helper()
	w, err := tsdb.NewBlockWriter(promslog.NewNopLogger(), dir, (24 * time.Hour).Milliseconds())
	require.NoError(t, err)
	app := w.Appender(t.Context())
	for _, s := range all {
		ls := s.ToLabels(&labels.ScratchBuilder{}, nil)
		for _, one := range s.Samples {
			_, err := app.Append(0, ls, one.Timestamp, one.Value)
			require.NoError(t, err)
		}
	}
	require.NoError(t, app.Commit())
	id, err := w.Flush(t.Context())
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return filepath.Join(dir, id.String())
}

// valuesAt returns the values of an instant query.
func (p *process) valuesAt(query string, at time.Time) (values []string) {
	p.t.Helper()
	var answer struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	text := p.get("/api/v1/query?" + url.Values{"query": {query}, "time": {fmt.Sprint(at.Unix())}}.Encode())
	require.NoError(p.t, json.Unmarshal([]byte(text), &answer), query)
	for _, s := range answer.Data.Result {
		values = append(values, fmt.Sprint(s.Value[1]))
	}
	return values
}

func (p *process) remoteWrite(all ...prompb.TimeSeries) {
	p.t.Helper()
	node := p.destination()
	require.NoError(p.t, node.Write(p.t.Context(), all))
}

func (p *process) mustImport(args ...string) {
	p.t.Helper()
	code, _, errOut := do(append([]string{"import", "--url=" + p.url}, args...)...)
	require.Zero(p.t, code, errOut)
}

func TestImportBlocks(t *testing.T) {
	testenv.NoRace(t)
	p := serving(t, t.TempDir(), "--storage.retention=30d,5m:2y")
	perSecond := func(offset float64) func(int) float64 { return func(i int) float64 { return offset + 15*float64(i) } }

	t.Run("two years are downsampled as they arrive", func(t *testing.T) {
		dir := t.TempDir()
		for _, n := range []int{700, 365, 90, 31, 29, 2} {
			addBlock(t, dir, every15s(daysAgo(n), time.Hour, func(int) float64 { return 20 }, "__name__", "degrees"))
		}
		p.mustImport(dir)
		require.Equal(t, []string{"1440"}, p.valuesAt("count_over_time(degrees[2y])", time.Now()))
		require.Less(t, len(p.seriesOf(t, "degrees", daysAgo(364), "1d")), 240)
		require.Len(t, p.seriesOf(t, "degrees", daysAgo(28), "1d"), 240)
	})

	t.Run("overlapping blocks share their windows", func(t *testing.T) {
		dir := t.TempDir()
		for i, replica := range []string{"a", "b"} {
			from := daysAgo(100).Add(time.Duration(i) * time.Second)
			addBlock(t, dir, every15s(from, time.Hour, perSecond(0), "__name__", "pair", "replica", replica))
		}
		p.mustImport("--drop-label=replica", dir)
		require.Equal(t, []string{"480"}, p.valuesAt("count_over_time(pair[2y])", time.Now()))
	})

	t.Run("two servers stay apart", func(t *testing.T) {
		east, west := t.TempDir(), t.TempDir()
		addBlock(t, east, every15s(daysAgo(2), time.Hour, perSecond(1e6), "__name__", "orders_total"))
		meta := filepath.Join(addBlock(t, west, every15s(daysAgo(2).Add(time.Second), time.Hour, perSecond(5), "__name__", "orders_total")), "meta.json")
		text, err := os.ReadFile(meta)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(meta, append([]byte(`{"thanos": {"labels": {"site": "west"}},`), text[1:]...), 0o600))
		p.mustImport("--label=site=east", east)
		p.mustImport(west)
		require.Equal(t, []string{"1", "1"}, p.valuesAt(`round(rate(orders_total{site=~"east|west"}[10m]))`, daysAgo(2).Add(time.Hour)))
	})

	t.Run("bounds are spelled as remote write has stored them", func(t *testing.T) {
		dir := t.TempDir()
		var all []prompb.TimeSeries
		for _, le := range []string{"0.5", "1", "+Inf"} {
			s := every15s(daysAgo(2), 3*time.Hour, perSecond(0), "__name__", "took_bucket", "le", le)
			all = append(all, s)
			s.Samples = s.Samples[480:]
			p.remoteWrite(s)
		}
		addBlock(t, dir, append(all, every15s(daysAgo(2), time.Hour, perSecond(0), "__name__", "new_bucket", "le", "1"))...)
		p.mustImport(dir)
		require.Equal(t, []string{"720", "720", "720"}, p.valuesAt("count_over_time(took_bucket[1d])", daysAgo(1)))
		require.Equal(t, []string{"240"}, p.valuesAt(`count_over_time(new_bucket{le="1.0"}[1d])`, daysAgo(1)))
	})
}

// A snapshot with downsampled days gives the same answers on a server with any retention that covers them.
func TestImportDownsampledSnapshot(t *testing.T) {
	testenv.NoRace(t)
	dir := t.TempDir()
	old := serving(t, dir, "--storage.retention=30d,5m:1y", "--web.enable-admin-api")
	old.remoteWrite(
		every15s(daysAgo(40), 24*time.Hour, func(i int) float64 { return map[bool]float64{false: 20, true: 90}[i == 2168] }, "__name__", "degrees"),
		every15s(daysAgo(40), 24*time.Hour, func(i int) float64 { return float64(i % 1213) }, "__name__", "orders_total"))
	for _, action := range []string{"storage/downsample", "tsdb/snapshot"} {
		resp, err := old.client.Post(old.url+"/api/v1/admin/"+action, "", nil)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Less(t, resp.StatusCode, http.StatusMultipleChoices)
	}
	require.Less(t, len(old.seriesOf(t, "degrees", daysAgo(39), "1d")), 5760)
	require.Equal(t, []string{"90"}, old.valuesAt("max_over_time(degrees[1d])", daysAgo(39)))
	snapshots, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
	require.NoError(t, err)
	for _, retention := range []string{"1y", "30d,5m:1y"} {
		p := serving(t, t.TempDir(), "--storage.retention="+retention)
		p.mustImport(snapshots...)
		for _, q := range []string{"max_over_time(degrees[1d])", "count_over_time(degrees[1d])", "avg_over_time(degrees[1d])", "increase(orders_total[1d])"} {
			require.Equal(t, old.valuesAt(q, daysAgo(39)), p.valuesAt(q, daysAgo(39)), "%s with %s", q, retention)
		}
	}
}

func TestImportFlagsOfDirectories(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for want, args := range map[string][]string{
		"--drop-label works only with data directories": {"--drop-label=a", file},
		"files are imported one at a time":              {dir, file},
		"no such file":                                  {dir, file + "s"},
		`"a" is not name=value`:                         {"--label=a", dir},
		`"a" is given twice`:                            {"--label=a=1", "--label=a=2", dir},
		"the metric name cannot be replaced":            {"--label=__name__=a", dir},
		"the metric name cannot be dropped":             {"--drop-label=__name__", dir},
		"repeat the flag for each name":                 {"--drop-label=a,b", dir},
		"--resume: ":                                    {"--resume=yesterday", dir},
		"--start is after --end":                        {"--start=20", "--end=10", dir},
	} {
		code, _, errOut := do(append([]string{"import", "--url=" + answering(t, 0, "", func(*http.Request) { t.Error("a request was sent") })}, args...)...)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, want)
	}
}

func TestImportOfADirectoryMakesNoSecondCopy(t *testing.T) {
	testenv.Long(t)
	importOfADirectoryMakesNoSecondCopy(t, oneNode)
}

func importOfADirectoryMakesNoSecondCopy(t *testing.T, deploy deployment) {
	seven := func(int) float64 { return 7 }
	from := time.Now().Add(-time.Hour).Truncate(time.Minute)
	dir := t.TempDir()
	addBlock(t, dir, every15s(from, 30*time.Minute, seven, "__name__", "sessions", "instance", "app"))
	p := deploy(t)
	p.remoteWrite(every15s(from.Add(20*time.Minute), 20*time.Minute, seven, "__name__", "sessions", "cluster", "dc1", "instance", "app"))
	sessionsAfter := func(d time.Duration) []string { return p.valuesAt("sum(sessions)", from.Add(d)) }

	code, _, errOut := do("import", "--url="+p.url, dir)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, `add --label=cluster="dc1"`)
	require.Empty(t, sessionsAfter(10*time.Minute))

	p.mustImport("--label=cluster=dc1", dir)
	require.Equal(t, []string{"7"}, sessionsAfter(10*time.Minute))
	require.Equal(t, []string{"7"}, sessionsAfter(25*time.Minute))

	// The directory may be that of another Prometheus with the same targets.
	p.mustImport("--label=cluster=dc2", dir)
	p.mustImport("--no-keep-external-labels", dir)
	require.Equal(t, []string{"21"}, sessionsAfter(25*time.Minute))

	code, _, errOut = do("import", "--url="+p.url, "--keep-external-labels", dir)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "add them with --label")
}

func (p *process) destination() *migrate.Destination {
	p.t.Helper()
	client, err := (&cli.Target{URL: p.url}).Client()
	require.NoError(p.t, err)
	return migrate.NewDestination(client)
}
