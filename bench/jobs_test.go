package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/bench/pods"
)

// answering returns a bench whose targets respond to every request with some data. Their CPU time is that of the test.
func answering(t *testing.T, data map[string]string) *jobBench {
	shape, err := pods.ParseShape("kube", 1)
	require.NoError(t, err)
	b := &jobBench{jobsOptions: jobsOptions{repeat: 1}, shape: shape, fleet: pods.NewFleet(shape, 3, 1, 0), row: newJobRow(job{})}
	for name, text := range data {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"status":"success","data":%s}`, text)
		}))
		t.Cleanup(s.Close)
		node := &server{addr: s.Listener.Addr().String(), cmd: &exec.Cmd{Process: &os.Process{Pid: os.Getpid()}}}
		b.databases = append(b.databases, &database{target: target{name: name}, queryMeter: queryMeter{nodes: []*server{node}}})
	}
	return b
}

func TestJobsNoticeWrongQueries(t *testing.T) {
	const a, b = `{"metric":{"pod":"a"},"value":[1,"5"]}`, `{"metric":{"pod":"b"},"value":[1,"7"]}`
	vector := func(series ...string) string {
		return `{"resultType":"vector","result":[` + strings.Join(series, ",") + `]}`
	}
	q := instantJob("", daily, "sort(m)").sortedBy("")
	for _, reference := range []string{"prometheus", baselineName} {
		bench := answering(t, map[string]string{"barograph": vector(a, b), reference: vector(a, b), "victoria-metrics": vector(a)})
		require.NoError(t, q.run(t.Context(), bench))
		require.Empty(t, bench.row.values("victoria-metrics", byCPU), "a peer that does half the work has no figures")

		for fault, answer := range map[string]string{
			"value":   vector(a, strings.Replace(b, "7", "7.001", 1)),
			"label":   vector(a, strings.Replace(b, `"b"`, `"c"`, 1)),
			"order":   vector(b, a),
			"missing": vector(a),
		} {
			bench := answering(t, map[string]string{"barograph": answer, reference: vector(a, b)})
			require.ErrorContains(t, q.run(t.Context(), bench), "wrong answer", fault)
		}
	}
}

func TestJobsCompareListsWithWhatWasSent(t *testing.T) {
	for _, c := range []struct {
		answer  string
		limit   int
		isRight bool
	}{
		{`["Failed","Pending"]`, 0, true},
		{`["Failed"]`, 0, false},
		{`["Failed","Running"]`, 0, false},
		{`["Pending","Failed"]`, 0, false},
		{`["Failed","Failed","Pending"]`, 0, false},
		{`["Pending"]`, 1, true},
		{`["Running"]`, 1, false},
		{`["Failed","Pending"]`, 1, false},
		{`[]`, 1, false},
	} {
		q := listJob("", daily, "label/phase/values", `{phase=~"F.*|P.*"}`, c.limit)
		err := q.run(t.Context(), answering(t, map[string]string{"barograph": c.answer}))
		require.Equal(t, c.isRight, err == nil, "%+v: %v", c, err)
	}
}

func TestJobsCompareStoredSamplesWithWhatWasSent(t *testing.T) {
	for offset, isRight := range map[float64]bool{0: true, 0.001: false} {
		var stored []responseSeries
		for _, p := range answering(t, nil).fleet.Pods {
			for _, s := range p.Series {
				stored = append(stored, responseSeries{Metric: s.Labels.Map(), Value: [2]any{0, fmt.Sprint(s.Value(0) + offset)}})
			}
		}
		result, err := json.Marshal(stored)
		require.NoError(t, err)

		b := answering(t, map[string]string{"barograph": fmt.Sprintf(`{"result":%s}`, result)})
		err = b.checkQuery(t.Context(), allPodSeries, sentSamples(b.fleet))
		require.Equal(t, isRight, err == nil, "%v: %v", offset, err)
	}
}

func TestJobsKeepTheirPreparations(t *testing.T) {
	suites := chooseJobs(regexp.MustCompile("^(read|flushed)/regex/large"))
	require.Len(t, suites, 1)
	var names []string
	for _, j := range suites[0] {
		names = append(names, j.name)
	}
	const load, flush = "", ""
	require.Equal(t, []string{load, "read/regex/large", flush, "flushed/regex/large"}, names)
}

func TestJobRanking(t *testing.T) {
	ranking := jobRanking{}
	for name, seconds := range map[string]float64{"read/raw/large": 1, "read/table/large": 16, "read/table/small": 100, "chore/delete/large": 200} {
		r := newJobRow(job{name: name, weight: sometimes})
		r.costs = map[string][]jobCost{"barograph": {{cpu: seconds}}, baselineName: {{cpu: 8}}, "prometheus": {{cpu: 2}}, "victoria-metrics": {{cpu: 3}}}
		ranking.add(r)
	}
	var out strings.Builder
	ranking.print(&out)
	require.Regexp(t, "(?s)chore/delete/large.*read/table/small.*read/table/large.*read/raw/large", out.String())
	require.Contains(t, out.String(), "`variables/` | 0.50 to 8.00; geometric mean of 2: 2.00 | 0.12 to 2.00; geometric mean of 2: 0.50 |")
}
