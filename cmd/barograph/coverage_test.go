package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/coverage"
)

func TestCommandsReadTheCoverage(t *testing.T) {
	const (
		lost       = `{"complete":false,"missing":[{"cause":"lost"}]}`
		oldWarning = `"warnings":["the answer is not complete: a node that was removed may have had the last copy"],`
	)
	for name, tc := range map[string]struct {
		header, fields string
		complete       bool
	}{
		"header":                     {header: lost},
		"field without the header":   {fields: `"warnings":["in other words"],"coverage":` + lost + ","},
		"older server":               {fields: oldWarning},
		"phrase of a current server": {header: `{"complete":true}`, fields: oldWarning, complete: true},
	} {
		t.Run(name, func(t *testing.T) {
			var writes atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				data := `{"resultType":"matrix","result":[{"metric":{},"values":[[1,"1"]]}]}`
				if strings.HasPrefix(r.FormValue("query"), "count(timestamp(") { // There are no earlier results.
					data = `{"resultType":"matrix","result":[]}`
				}
				_, _ = io.Copy(io.Discard, r.Body)
				switch r.URL.Path {
				case "/api/v1/write":
					writes.Add(1)
				case "/api/v1/query":
					data = `{"resultType":"vector","result":[{"metric":{},"value":[1,"1"]}]}`
				}
				w.Header().Set(coverage.Header, tc.header)
				fmt.Fprintf(w, `{"status":"success",%s"data":%s}`, tc.fields, data)
			}))
			defer server.Close()

			code, _, errOut := do("query", "instant", "--url="+server.URL, "x")
			require.Zero(t, code, errOut)
			if tc.complete {
				require.NotContains(t, errOut, "may be incomplete")
			} else {
				require.Contains(t, errOut, "the result may be incomplete (lost)")
			}

			// The second expression needs instant queries.
			for _, expr := range []string{"x", "x @ end()"} {
				path := filepath.Join(t.TempDir(), "rules.yml")
				require.NoError(t, os.WriteFile(path, []byte("groups: [{name: g, rules: [{record: r, expr: '"+expr+"'}]}]"), 0o600))
				args := []string{"rules", "backfill", "--url=" + server.URL, "--start=0", "--end=120", "--step=1m", path}

				code, _, errOut := do(args...)
				if !tc.complete {
					require.Equal(t, 1, code)
					require.Contains(t, errOut, "add --allow-missing")
					require.Zero(t, writes.Load())

					var out string
					code, out, errOut = do(append(args, "--allow-missing")...)
					require.Contains(t, out, "some results may be wrong or missing (lost)")
				}
				require.Zero(t, code, errOut)
				require.EqualValues(t, 1, writes.Swap(0))
			}
		})
	}
}
