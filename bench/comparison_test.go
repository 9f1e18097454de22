package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/bench/workload"
)

// finishedRun has three rules, and a Barograph that is worst at the cheap one.
func finishedRun() *comparison {
	withMillis := func(name string, millis ...int) *database {
		db := &database{target: target{name: name}, layout: standalone}
		for _, n := range millis {
			db.queries = append(db.queries, queryRecord{costs: []time.Duration{time.Duration(n) * time.Millisecond}})
		}
		return db
	}
	return &comparison{
		queries:   []workload.Query{{Kind: workload.Rule, Name: "cheap"}, {Kind: workload.Rule, Name: "join"}, {Kind: workload.Rule, Name: "burn"}},
		databases: []*database{withMillis("barograph", 5, 30, 15), withMillis("prometheus", 1, 20, 179), withMillis("victoria-metrics", 1, 69, 30)},
	}
}

func TestKubernetesRatios(t *testing.T) {
	r := finishedRun()
	table := figureTable{columns: []string{"barograph"}}
	r.addCosts(&table, "rules", "", r.answered(workload.Rule))
	r.addWorst(&table)
	var out strings.Builder
	table.print(&out)
	require.Contains(t, out.String(), "| rules, ratio to victoria-metrics | 0.50 |")
	require.Contains(t, out.String(), "| rules, ratio to prometheus | 0.25 |")
	require.Contains(t, out.String(), "| 1.50 (rule: join) |")

	r.databases[2].queries[1].failure = errQueryFailed
	require.Equal(t, []int{0, 2}, r.answered(workload.Rule))
}

func TestKubernetesCheck(t *testing.T) {
	r := finishedRun()
	require.NoError(t, r.check(true))
	ours, theirs := &r.databases[0].queries[0], &r.databases[1].queries[0]

	ours.empty = true
	require.ErrorContains(t, r.check(true), "the answer is empty")
	require.NoError(t, r.check(false))

	*ours = queryRecord{difference: "1 series against 2"}
	require.ErrorContains(t, r.check(false), "1 series against 2")

	*ours = queryRecord{failure: errQueryFailed}
	require.ErrorContains(t, r.check(false), "query failed")
	theirs.failure = errQueryFailed
	require.NoError(t, r.check(false))
}

func TestScalarAnswer(t *testing.T) {
	answer, err := decodeAnswer(http.StatusOK, []byte(`{"status":"success","data":{"resultType":"scalar","result":[2,"7"]}}`))
	require.NoError(t, err)
	require.Equal(t, queryResult{"": {2000: 7}}, answer)
}
