package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// seriesOf returns the samples of a series over a range: values by time.
func (p *process) seriesOf(t *testing.T, selector string, at time.Time, span string) map[int64]string {
	t.Helper()
	text := p.get("/api/v1/query?" + url.Values{"query": {selector + "[" + span + "]"}, "time": {fmt.Sprint(at.Unix())}}.Encode())
	var answer struct {
		Data struct {
			Result []struct{ Values [][2]any }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(text), &answer), text)
	out := map[int64]string{}
	for _, s := range answer.Data.Result {
		for _, v := range s.Values {
			out[int64(math.Round(v[0].(float64)*1000))] = v[1].(string)
		}
	}
	return out
}

const backfillRules = `
groups:
  - name: past
    interval: 1m
    query_offset: 0s
    rules:
      - record: x:sum
        expr: sum(x)
        labels: {made: here}
      - record: x:twice
        expr: 2 * x:sum
      - alert: TooMuch
        expr: x > 3
  - name: slower
    rules:
      - record: x:later
        expr: x:twice{made="here"} + 1
`

// A node with samples from some hours gets the results that rules would have had. The second group has an interval and
// an offset of its own.
func TestBackfill(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(config, []byte("global: {evaluation_interval: 5m, rule_query_offset: 1m}"), 0o600))
	p := serving(t, filepath.Join(dir, "data"), "--config.file="+config)
	end := time.Now().Truncate(time.Hour)
	start := end.Add(-3 * time.Hour)
	var text strings.Builder
	for at := start; !at.After(end); at = at.Add(15 * time.Second) {
		if at.Sub(start) < time.Hour || at.Sub(start) > 2*time.Hour { // One hour has no samples.
			fmt.Fprintf(&text, "x{i=\"a\"} 1 %d\nx{i=\"b\"} 2 %d\n", at.UnixMilli(), at.UnixMilli())
		}
	}
	samples, path := filepath.Join(dir, "x.prom"), filepath.Join(dir, "past.yml")
	require.NoError(t, os.WriteFile(samples, []byte(text.String()), 0o600))
	require.NoError(t, os.WriteFile(path, []byte(backfillRules), 0o600))
	code, _, errOut := do("import", "--url="+p.url, samples)
	require.Equal(t, 0, code, errOut)

	args := []string{
		"rules", "backfill", "--url=" + p.url, "--namespace=site", "--window=50m",
		fmt.Sprint("--start=", start.Unix()), fmt.Sprint("--end=", end.Unix()), path,
	}
	code, out, errOut := do(args...)
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "barograph: note: "+path+": skipping the alerting rule TooMuch\n", errOut)
	require.Regexp(t, regexp.MustCompile(`^wrote \d+ samples of 396 evaluations in `), out)

	groups, err := cli.ReadRuleFile(path, "site", rules.Options{Interval: 5 * time.Minute, QueryOffset: time.Minute})
	require.NoError(t, err)
	held := func(g *rules.Group, selector, want string) {
		t.Helper()
		got := p.seriesOf(t, selector, end, "4h")
		require.NotEmpty(t, got)
		for at := g.Next(start.UnixMilli() - 1); at < end.UnixMilli(); at += g.Interval.Milliseconds() {
			looks := at - g.QueryOffset.Milliseconds()
			since := time.UnixMilli(looks).Sub(start)
			v, there := got[looks]
			delete(got, looks)
			switch { // The last samples count for another 5 minutes.
			case since >= 0 && since < time.Hour || since > 2*time.Hour+g.Interval:
				require.Equal(t, want, v, since)
			case since > time.Hour+6*time.Minute && since < 2*time.Hour:
				require.False(t, there, since)
			}
		}
		require.Empty(t, got, "no other timestamps")
	}
	held(groups[0], "x:sum", "3")
	held(groups[0], "x:twice", "6")
	held(groups[1], "x:later", "7")
	gone := p.get("/api/v1/query?" + url.Values{"query": {"x:sum"}, "time": {fmt.Sprint(start.Add(67 * time.Minute).Unix())}}.Encode())
	require.Contains(t, gone, `"result":[]`, "the series ends with a stale marker")

	code, again, errOut := do(args...)
	require.Equal(t, 0, code, errOut)
	require.Equal(t, strings.Fields(out)[1], strings.Fields(again)[1], "the same samples are sent again")
	held(groups[0], "x:sum", "3")
}

func TestBackfillFails(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "past.yml")
	require.NoError(t, os.WriteFile(path, []byte(backfillRules), 0o600))
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"--start=5", "--end=5"}, "--start is not before --end"},
		{[]string{"--start=soon"}, `--start: "soon" is neither`},
		{[]string{"--start=5", "--window=1ms"}, "--window is below 1s"},
		{[]string{"--start=5", "--step=0"}, `--step: "0" is not a duration`},
	} {
		code, _, errOut := do(append(append([]string{"rules", "backfill"}, tc.args...), path)...)
		require.Equal(t, 1, code)
		require.Contains(t, errOut, tc.want)
	}

	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path != "/api/v1/query_range" || asked.Add(1) <= 2 {
			_, _ = io.WriteString(w, `{"status":"success","data":{"resultType":"matrix","result":[]}}`)
			return
		}
		w.WriteHeader(http.StatusUnprocessableEntity)
		_, _ = io.WriteString(w, `{"status":"error","errorType":"execution","error":"no more"}`)
	}))
	defer func() {
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		server.CloseClientConnections()
		server.Close()
	}()
	code, _, errOut := do("rules", "backfill", "--url="+server.URL, "--start=0", "--end=7200", "--step=1m", "--window=1h", path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "barograph: backfill: group slower, rule x:later: query: execution: no more; continue with --start=1970-01-01T00:00:00Z\n")
}

// Each distinct annotation of a rule is printed once. A result that lacks values is not written.
func TestBackfillAnnotations(t *testing.T) {
	path := filepath.Join(t.TempDir(), "past.yml")
	require.NoError(t, os.WriteFile(path, []byte("groups: [{name: g, rules: [{record: r, expr: x}]}]"), 0o600))
	var queries, writes atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		looksForLeftovers := strings.HasPrefix(r.FormValue("query"), "count(")
		_, _ = io.Copy(io.Discard, r.Body)
		annotations := `"infos":["old samples are downsampled"]`
		switch r.URL.Path {
		case "/api/v1/write":
			writes.Add(1)
		case "/api/v1/query_range":
			if looksForLeftovers {
				break
			}
			switch queries.Add(1) {
			case 3:
				annotations = `"warnings":["mixed types"],"infos":["old samples are downsampled","not a counter"]`
			case 4:
				annotations = `"warnings":["values are missing there"]`
			case 5:
				annotations = `"warnings":["the answer may be incomplete: this site has yet to copy samples"]`
			}
		}
		fmt.Fprintf(w, `{"status":"success","data":{"resultType":"matrix","result":[{"metric":{},"values":[[1,"1"]]}]},%s}`, annotations)
	}))
	defer func() {
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		server.CloseClientConnections()
		server.Close()
	}()
	code, _, errOut := do("rules", "backfill", "--url="+server.URL, "--start=0", "--end=18000", "--step=1m", "--window=1h", path)
	require.Equal(t, 1, code)
	require.Equal(t, `barograph: note: rule r: old samples are downsampled
barograph: note: rule r: mixed types
barograph: note: rule r: not a counter
barograph: backfill: group g, rule r: the result is incomplete: values are missing there; continue with --start=1970-01-01T03:00:00Z
`, errOut)
	require.EqualValues(t, 3, writes.Load())

	code, _, errOut = do("rules", "backfill", "--url="+server.URL, "--start=0", "--end=18000", "--step=1m", "--window=1h", path)
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "this site has yet to copy samples; add --allow-missing to use the remaining ones; continue with --start=1970-01-01T00:00:00Z")
	require.EqualValues(t, 3, writes.Load())
}

func TestBackfillStoresWhatItsRulesWould(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "")
	start := time.Now().Add(-time.Hour).Truncate(time.Second)
	at := func(minutes int) time.Time { return start.Add(time.Duration(minutes) * time.Minute) }
	backfill := func(from, to int, groups string) string {
		code, _, errOut := do("rules", "backfill", "--url="+p.url, "--namespace=n", "--step=1m",
			fmt.Sprint("--start=", at(from).Unix()), fmt.Sprint("--end=", at(to).Unix()), fileWith(t, "groups: "+groups))
		require.Zero(t, code, errOut)
		return errOut
	}

	// The reader comes first, and its value depends on the end of the query.
	require.Empty(t, backfill(0, 20, `[{name: top, rules: [{record: top, expr: base * 0 + 1}]},
  {name: base, rules: [{record: base, expr: time()}, {record: pinned, expr: base @ end()}]}]`))
	require.Contains(t, []string{"19", "20"}, p.valuesAt("count_over_time(top[2h])", at(20))[0], "either group may be first in a minute")
	require.Len(t, p.seriesOf(t, "base", at(20), "2h"), 20)
	require.Equal(t, p.seriesOf(t, "base", at(20), "2h"), p.seriesOf(t, "pinned", at(20), "2h"))

	// The series ends where the second backfill begins.
	ending := fmt.Sprintf("[{name: g, rules: [{record: ending, expr: vector(time()) < %d}]}]", at(10).Unix())
	backfill(0, 10, ending)
	require.NotEmpty(t, p.valuesAt("ending", at(12)))
	backfill(10, 20, ending)
	require.Empty(t, p.valuesAt("ending", at(12)))

	require.Contains(t, backfill(0, 5, "[{name: g, rules: [{record: early, expr: late}, {record: late, expr: vector(1)}]}]"),
		"warning: rule early reads late, which is not evaluated before it")
}

// A backfill stores the series that its rules would, whatever the node does to received samples.
func TestBackfillIsNotRelabeled(t *testing.T) {
	p := servingWithoutOwnMetrics(t, `receive_relabel_configs:
- {source_labels: [__name__], regex: second, action: drop}
- {regex: made, action: labeldrop}`)
	rules := fileWith(t, `groups: [{name: g, interval: 1m, rules: [
  {record: first, expr: 'label_replace(vector(2), "__temporality__", "delta", "", "")', labels: {made: here}},
  {record: second, expr: 'first * 3'}]}]`)
	end := time.Now().Add(-time.Minute).Truncate(time.Second)

	for range 2 { // It is safe to repeat.
		code, out, errOut := do("rules", "backfill", "--url="+p.url, "--window=25m", fmt.Sprint("--start=", end.Add(-time.Hour).Unix()), fmt.Sprint("--end=", end.Unix()), rules)
		require.Zero(t, code, errOut)
		require.Empty(t, errOut)
		require.Contains(t, out, "wrote 120 samples of 120 evaluations")
		require.Equal(t, []string{"120"}, p.valuesAt(`sum_over_time(first{made="here", __temporality__=""}[2h])`, end))
		require.Equal(t, []string{"360"}, p.valuesAt(`sum_over_time(second{made="here"}[2h])`, end))
	}

	code, out, errOut := do("rules", "backfill", "--url="+p.url, "--start=3600", "--end=7200", rules)
	require.Equal(t, 1, code)
	require.Contains(t, out, "wrote 0 samples")
	require.Contains(t, errOut, "the server rejected 60 samples: err-barograph-too-old")
}

// The node gets relabeling rules while a backfill uses remote write.
func TestBackfillFailsIfSamplesAreDropped(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/api/v1/write" {
			w.Header().Set(intake.SamplesDroppedHeader, "1")
		}
		_, _ = io.WriteString(w, `{"status":"success","data":{"resultType":"matrix","result":[{"metric":{},"values":[[3600,"1"]]}]}}`)
	}))
	defer func() {
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		server.CloseClientConnections()
		server.Close()
	}()

	rules := fileWith(t, "groups: [{name: g, rules: [{record: r, expr: x}]}]")
	code, out, errOut := do("rules", "backfill", "--url="+server.URL, "--start=0", "--end=3600", "--step=1m", rules)
	require.Equal(t, 1, code)
	require.Contains(t, out, "wrote 0 samples")
	require.Contains(t, errOut, "receive_relabel_configs dropped 1 sample")
}
