package main

import (
	"encoding/csv"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCSVHasNoFormulasOfUsers(t *testing.T) {
	const at = "1970-01-01T00:00:01Z"
	rowsOf := func(data, format string) [][]string {
		url := answering(t, http.StatusOK, `{"status":"success","data":`+data+`}`, func(*http.Request) {})
		code, out, errOut := do("query", "instant", "--url="+url, "--format="+format, "m")
		require.Zero(t, code, errOut)
		rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
		require.NoError(t, err)
		return rows
	}

	const vector = `{"resultType":"vector","result":[{"metric":{"=l":"=1+1"},"value":[1,"-1.5"]},{"metric":{"=l":"a"},"value":[1,"-Inf"]}]}`
	require.Equal(t, [][]string{{`="=l"`, "time", "value"}, {`="=1+1"`, at, "-1.5"}, {"a", at, `="-Inf"`}}, rowsOf(vector, "csv"))
	require.Equal(t, [][]string{{"=l", "time", "value"}, {"=1+1", at, "-1.5"}, {"a", at, "-Inf"}}, rowsOf(vector, "csv-raw"))
}
