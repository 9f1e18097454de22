package main

import (
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/coverage"
)

func TestCommandsReportRecordedLosses(t *testing.T) {
	const lostTime = "samples until 2026-01-01T00:00:00Z"
	for cause, checkCode := range map[coverage.Cause]int{coverage.Lost: 1, coverage.Copying: 1, coverage.Dropped: 0} {
		t.Run(string(cause), func(t *testing.T) {
			dir := t.TempDir()
			b := writeBackups(t, dir, "ab12", "prod")
			m := b.newest
			m.Time += 60_000
			m.Coverage = coverage.Lacking(coverage.Missing{Cause: cause, Mint: math.MinInt64, Maxt: january1})
			b.put(t, m)

			target := newRestoreTarget(t)
			require.Contains(t, target.restore(1, dir, "--dry-run"), lostTime)
			require.Contains(t, target.restore(1, dir), lostTime)
			require.NotEmpty(t, target.samples, "the rest is restored")
			require.NotContains(t, target.restore(0, dir, "--start=2026-01-02T00:00:00Z"), lostTime)

			_, out, _ := do("backup", "list", "--from="+dir)
			require.Contains(t, out, time.UnixMilli(m.Time).UTC().Format("2006-01-02T15:04:05.000Z")+"  partial")
			_, out, _ = do("backup", "list", "--from="+dir, "--format=json")
			require.Contains(t, out, `"`+string(cause)+`"`)

			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, `{"status":"success","data":{"complete":true,"coverage":%s}}`, m.Coverage.JSON())
			}))
			defer node.Close()
			for _, args := range [][]string{{"backup", "check", "--from=" + dir}, {"backup", "now", "--url=" + node.URL}} {
				code, out, errOut := do(args...)
				require.Equal(t, checkCode, code, errOut)
				require.Contains(t, errOut, lostTime)
				require.NotRegexp(t, "complete|No problems", out)
			}
		})
	}
}
