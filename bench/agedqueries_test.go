package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// uniformResults has the same answer to all queries. Those of tiers cost 10 ms, and those of VictoriaMetrics 100 ms.
func uniformResults() *agedResults {
	r := &agedResults{set: wideSet, queries: agedQueries(wideSet, agedSets[wideSet])}
	add := func(store string, millis float64) {
		column := agedColumn{store: store, costs: map[string]agedCost{}}
		for _, q := range r.queries {
			column.costs[q.name] = agedCost{cold: millis, warm: millis, peakBytes: 100, answer: queryResult{"": {0: 1}}}
		}
		r.columns = append(r.columns, column)
	}
	add(tiersStore, 10)
	add(victoriaStore, 100)
	return r
}

func TestAgedSummary(t *testing.T) {
	r := uniformResults()
	summary := func() string {
		table := figureTable{columns: []string{tiersStore}}
		r.summarize(&table)
		var out strings.Builder
		table.print(&out)
		return out.String()
	}

	ours := r.column(tiersStore).costs
	ours["CPU by namespace"] = agedCost{cold: 320, warm: 10} // One of five graphs doubles their geometric mean.
	ours["join"] = agedCost{cold: 30, warm: 20}
	ours["CPU, 400 days"] = agedCost{cold: 90, peakBytes: 150}
	require.Contains(t, summary(), "VictoriaMetrics, cold / warm | 0.20 / 0.10 |")
	require.Contains(t, summary(), "plain sum, cold / warm | 3.00 / 2.00 |")
	require.Contains(t, summary(), "peak memory | 9.00; 1.50 |")

	ours["CPU by namespace"] = agedCost{failure: errGivenUp}
	require.Contains(t, summary(), "VictoriaMetrics, cold / warm | - |", "a failure must not improve the mean")
}

func TestAgedCheck(t *testing.T) {
	answer := func(v float64) agedCost { return agedCost{answer: queryResult{"": {0: v}}} }
	for _, tc := range []struct {
		name, store, query string
		cost               agedCost
		wantErr            string
	}{
		{"VictoriaMetrics refuses", victoriaStore, "join", agedCost{failure: errQueryFailed}, ""},
		{"Barograph refuses", tiersStore, "join", agedCost{failure: errQueryFailed}, "query failed"},
		{"no series", tiersStore, "join", agedCost{}, "the answer is empty"},
		{"another gauge", tiersStore, "memory by namespace", answer(1.001), "1 against 1.001"},
		{"an extrapolated increase", tiersStore, "daily CPU time", answer(1.001), ""},
		{"another increase", tiersStore, "daily CPU time", answer(1.1), "1 against 1.1"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := uniformResults()
			r.column(tc.store).costs[tc.query] = tc.cost
			if tc.wantErr == "" {
				require.NoError(t, r.check())
			} else {
				require.ErrorContains(t, r.check(), tc.wantErr)
			}
		})
	}
}
