package main

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// pricesFrom returns a file with ten samples of one value.
func pricesFrom(t *testing.T, metric string, from time.Time, value int) string {
	var text strings.Builder
	for i := range 10 {
		fmt.Fprintf(&text, "%s{unwanted=\"x\"} %d %d\n", metric, value, from.Add(time.Duration(i)*time.Minute).UnixMilli())
	}
	return fileWith(t, text.String())
}

var suggestedDeletion = regexp.MustCompile(`/api/v1/(admin/tsdb/delete_series\S+),`)

// requireCorrection runs a command that stores ten samples of a metric with 500, and then one that would replace them with 5.
func (p *process) requireCorrection(metric string, wrong, right []string) {
	p.t.Helper()
	stored := func() []string { return p.valuesAt("sum_over_time("+metric+"[10d])", time.Now()) }
	for range 2 { // An unchanged repeat is no conflict.
		code, _, errOut := do(wrong...)
		require.Zero(p.t, code, errOut)
	}

	code, out, errOut := do(right...)
	require.Equal(p.t, 1, code, metric)
	require.Regexp(p.t, "(stored|wrote) 0 samples", out)
	require.Contains(p.t, errOut, "10 samples whose timestamps already have other values")
	require.Equal(p.t, []string{"5000"}, stored())

	code, _, warning := do(append(right, "--allow-missing")...)
	require.Zero(p.t, code, warning)
	require.Contains(p.t, warning, "lacks 10 samples")

	p.change(strings.Replace(suggestedDeletion.FindStringSubmatch(errOut)[1], "SELECTOR", url.QueryEscape(metric), 1))
	code, _, errOut = do(right...)
	require.Zero(p.t, code, errOut)
	require.Equal(p.t, []string{"50"}, stored())
}

// serverSettings change how the commands send their samples.
func serverSettings() map[string]string {
	return map[string]string{
		"plain":      "global: {}",
		"forwarding": fmt.Sprintf("remote_write: [{url: 'http://%s/write'}]", loopback.Address()),
		"relabeling": "receive_relabel_configs: [{action: labeldrop, regex: unwanted}, {action: drop, source_labels: [__name__], regex: dropped}]",
	}
}

func TestCorrectionsAreStoredOrFail(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	for name, settings := range serverSettings() {
		t.Run(name, func(t *testing.T) {
			p := serving(t, t.TempDir(), "--web.enable-admin-api", "--config.file="+fileWith(t, settings))
			for metric, from := range map[string]time.Time{"recent": time.Now().Add(-time.Hour), "old": daysAgo(5)} {
				load := func(value int) []string {
					return []string{"import", "--url=" + p.url + "?extra_label=site=east", pricesFrom(t, metric, from, value)}
				}
				p.requireCorrection(metric, load(500), load(5))
				require.Equal(t, []string{"10"}, p.valuesAt("count_over_time("+metric+`{site="east"}[10d])`, time.Now()))
			}

			end := time.Now().Add(-time.Hour)
			backfill := func(value int) []string {
				rules := fileWith(t, fmt.Sprintf("groups: [{name: g, rules: [{record: result, expr: 'vector(%d)'}]}]", value))
				return []string{
					"rules", "backfill", "--url=" + p.url, "--namespace=n", "--window=4m", rules,
					fmt.Sprint("--start=", end.Add(-10*time.Minute).Unix()), fmt.Sprint("--end=", end.Unix()),
				}
			}
			p.requireCorrection("result", backfill(500), backfill(5))

			if name == "relabeling" {
				p.mustImport(pricesFrom(t, "dropped", end, 1))
				require.Empty(t, p.valuesAt("count_over_time(dropped[10d])", time.Now()))
			}
		})
	}
}

func TestCorrectionsInACluster(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	p := threeNodes(t, "--web.enable-admin-api")
	from := time.Now().Add(-time.Hour)
	load := func(value int) []string {
		return []string{"import", "--url=" + p.url, pricesFrom(t, "price", from, value)}
	}
	p.requireCorrection("price", load(500), load(5))
}

func TestBackfillWithFewerResults(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	for name, start := range map[string]deployment{"standalone": oneNode, "cluster": threeNodes} {
		t.Run(name, func(t *testing.T) { start(t, "--web.enable-admin-api").requireFewerResultsAreNoticed() })
	}
}

// requireFewerResultsAreNoticed backfills two rules of one metric for ten minutes, and then corrects one so that it has one series less.
func (p *process) requireFewerResultsAreNoticed() {
	end := time.Now().Add(-time.Hour)
	backfill := func(group, firstRule string, flags ...string) (code int, errOut string) {
		rules := fmt.Sprintf("groups: [{name: %s, rules: [{record: result, expr: '%s'}, {record: result, expr: '1', labels: {of: %[1]s}}]}]", group, firstRule)
		code, _, errOut = do(append([]string{
			"rules", "backfill", "--url=" + p.url, "--namespace=n", "--window=4m", fileWith(p.t, rules),
			fmt.Sprint("--start=", end.Add(-10*time.Minute).Unix()), fmt.Sprint("--end=", end.Unix()),
		}, flags...)...)
		return code, errOut
	}
	const (
		wrong = `label_replace(vector(1), "host", "a", "", "") or label_replace(vector(1), "host", "b", "", "")`
		right = `label_replace(vector(1), "host", "a", "", "")`
	)

	// Neither a repeat nor another group with the same metric has leftovers.
	for _, args := range [][2]string{{"g", wrong}, {"g", wrong}, {"other", "vector(1) > 1"}} {
		code, errOut := backfill(args[0], args[1])
		require.Zero(p.t, code, errOut)
	}

	code, errOut := backfill("g", right)
	require.Equal(p.t, 1, code)
	require.Contains(p.t, errOut, "10 earlier results that these rules do not yield, for example of result")
	code, warning := backfill("g", right, "--allow-missing")
	require.Zero(p.t, code, warning)
	require.Contains(p.t, warning, "10 earlier results")

	p.change(strings.Replace(suggestedDeletion.FindStringSubmatch(errOut)[1], "SELECTOR", url.QueryEscape(`result{host!=""}`), 1))
	code, errOut = backfill("g", right)
	require.Zero(p.t, code, errOut)
	require.Equal(p.t, []string{"10"}, p.valuesAt(`sum(count_over_time(result{host!=""}[1d]))`, time.Now()))
}

func TestTextIntoDownsampledWindows(t *testing.T) {
	testenv.Long(t)
	testenv.NoRace(t)
	day := daysAgo(70)
	rest, peak := dayOfDegrees(t, day, false), dayOfDegrees(t, day, true)
	var text strings.Builder
	for i := range 100 {
		fmt.Fprintf(&text, "degrees 7 %d\n", day.Add(time.Hour+time.Minute+time.Duration(i)*time.Second).UnixMilli())
	}
	dense := fileWith(t, text.String())

	for name, settings := range serverSettings() {
		t.Run(name, func(t *testing.T) {
			p := serving(t, t.TempDir(), "--web.enable-admin-api", "--storage.retention=30d,5m:1y", "--config.file="+fileWith(t, settings))
			downsample := func() {
				p.change("admin/storage/flush")
				p.change("admin/storage/downsample")
			}
			for range 2 {
				p.mustImport(rest)
				downsample()
			}

			code, out, errOut := do("import", "--url="+p.url, peak)
			require.Equal(t, 1, code)
			require.Contains(t, out, "stored 0 samples")
			require.Contains(t, errOut, "8 samples that overlap downsampled windows")
			downsample()
			require.Equal(t, []string{"5751", "20"}, p.countAndPeak(day))

			code, out, errOut = do("import", "--url="+p.url, dense)
			require.Equal(t, 1, code)
			require.Contains(t, out, "stored 100 samples")
			require.Contains(t, errOut, "the earlier samples of 1 downsampled window that more numerous samples have replaced")
		})
	}
}

func TestTextImportThatCannotBeChecked(t *testing.T) {
	testenv.Long(t)
	p := serving(t, t.TempDir())
	proxy := watchedBy(t, p, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == bulk.Path {
			w.WriteHeader(http.StatusBadGateway)
		}
		return r.URL.Path == bulk.Path
	})
	file := pricesFrom(t, "recent", time.Now().Add(-time.Hour), 5)

	code, out, errOut := do("import", "--url="+proxy, file)
	require.Equal(t, 1, code)
	require.Contains(t, out, "stored 10 samples")
	require.Contains(t, errOut, "cannot check")

	code, _, errOut = do("import", "--url="+proxy, "--allow-missing", file)
	require.Zero(t, code, errOut)
}
