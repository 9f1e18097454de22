package coverage

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDocsHaveTheTable(t *testing.T) {
	readers := [len(table)]string{
		Query:        "Queries, lookups, backtests and other regions",
		PartialQuery: "Any of these, remote read and federation with `partial_response=true`",
		Cache:        "The result cache",
		Rule:         "Rules",
		PartialRule:  "Global rules with `partial_response: true`",
		RemoteRead:   "Remote read and federation",
		ExportAPI:    "`/api/v1/export/chunks`",
		Command:      "Export, backfill and compare",
		AllowMissing: "Export, import and backfill with `--allow-missing`",
		Feed:         "Backups and standbys",
		Move:         "Shard moves",
		Import:       "Import",
	}

	var want strings.Builder
	want.WriteString("| Reader |")
	for _, cause := range Causes() {
		fmt.Fprintf(&want, " `%s` |", cause)
	}
	want.WriteString("\n|---|" + strings.Repeat("---|", len(causes)))
	for policy := Query; int(policy) < len(table); policy++ {
		fmt.Fprintf(&want, "\n| %s |", readers[policy])
		for _, cause := range Causes() {
			require.NotEmpty(t, policy.Action(cause))
			fmt.Fprintf(&want, " %s |", policy.Action(cause))
		}
	}

	manual, err := os.ReadFile("../../docs/reference/coverage.md")
	require.NoError(t, err)
	require.Contains(t, string(manual), want.String()+"\n\n")
}

func TestUnknownCauseIsLikeUnreachable(t *testing.T) {
	require.False(t, Query.Accepts("new"))
	require.True(t, PartialQuery.Accepts("new"))
}
