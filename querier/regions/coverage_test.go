package regions

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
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
		hole := coverage.Missing{Cause: coverage.Copying, Mint: 0, Maxt: now().UnixMilli()}
		w.start("current", "d", querier.Options{Missing: func() []coverage.Missing { return []coverage.Missing{hole} }})

		w.regions["a"].Set("region", []Region{{Name: "d", URLs: []string{"http://current:80"}, Client: w.client("a")}})
		want := coverage.Missing{Cause: coverage.Copying, Span: hole.Span, Region: "d", Warning: "region d: " + hole.String()}
		require.Equal(w.t, []coverage.Missing{want}, w.missing())
	})
}

// withoutCoverageHeader responds like a release before 0.6.0.
type withoutCoverageHeader struct{ http.ResponseWriter }

func (w withoutCoverageHeader) Write(p []byte) (int, error) {
	w.Header().Del(coverageHeader)
	return w.ResponseWriter.Write(p)
}

func (w withoutCoverageHeader) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestOldRegionsAreRefused(t *testing.T) {
	inWorld(t, querier.Options{}, func(w *world) {
		w.start("current", "d", querier.Options{})
		current := w.regions["current"]
		without := func(header string) http.HandlerFunc {
			return func(rw http.ResponseWriter, r *http.Request) {
				r.Header.Del(header)
				current.ServeHTTP(rw, r)
			}
		}

		for host, h := range map[string]http.HandlerFunc{
			"old-server":       func(rw http.ResponseWriter, r *http.Request) { current.ServeHTTP(withoutCoverageHeader{rw}, r) },
			"without-coverage": without(coverageHeader),
			"without-deltas":   without(deltasHeader),
		} {
			w.serve(host, h)
			w.regions["a"].Set("region", []Region{{Name: "d", URLs: []string{"http://" + host + ":80"}, Client: w.client("a")}})
			missing := w.missing()
			require.Len(w.t, missing, 1, host)
			require.Equal(w.t, coverage.RegionDown, missing[0].Cause, host)
			require.Contains(w.t, missing[0].Warning, "too old", host)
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
