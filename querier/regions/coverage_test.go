package regions

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// missing returns what a query over all regions lacks.
func (w *world) missing() []coverage.Missing {
	res, err := w.ask(All, true).Instant(w.t.Context(), "count(up)", now(), querier.QueryOptions{Policy: coverage.PartialQuery})
	require.NoError(w.t, err)
	defer res.Close()
	return res.Coverage.Missing
}

func TestCoverageCrossesRegions(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		hole := coverage.Missing{Cause: coverage.Copying, Span: series.Span{Mint: 0, Maxt: now().UnixMilli()}}
		w.start("current", "d", querier.Options{Missing: func() []coverage.Missing { return []coverage.Missing{hole} }})
		current := w.regions["current"]
		w.serve("older", http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			r.Header.Del(coverageHeader)
			current.ServeHTTP(rw, r)
		}))

		for host, span := range map[string]series.Span{"current": hole.Span, "older": series.Always()} {
			w.regions["a"].Set("region", []Region{{Name: "d", URLs: []string{"http://" + host + ":80"}, Client: w.client("a")}})
			want := coverage.Missing{Cause: coverage.Copying, Span: span, Region: "d", Warning: "region d: " + hole.String()}
			require.Equal(w.t, []coverage.Missing{want}, w.missing(), host)
		}
	})
}

func TestCoverageNamesARegionThatIsDown(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.copyOf("c")
		require.Empty(w.t, w.missing())

		// First its standby responds, and then nothing does.
		for _, host := range []string{"c", "copy"} {
			w.net.Kill(host)
			missing := w.missing()
			require.NotEmpty(w.t, missing, host)
			for _, m := range missing {
				require.Equal(w.t, coverage.RegionDown, m.Cause)
				require.Equal(w.t, "c", m.Region)
			}
		}
	})
}
