package api_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

func serveLacking(t *testing.T, missing ...coverage.Missing) *server {
	return serveLimited(t, fixture(t), querier.Options{Missing: func() []coverage.Missing { return missing }}, nil)
}

func streamedRead(queries ...*prompb.Query) *prompb.ReadRequest {
	return &prompb.ReadRequest{Queries: queries, AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{prompb.ReadRequest_STREAMED_XOR_CHUNKS}}
}

func TestResponsesHaveTheirCoverage(t *testing.T) {
	for cacheControl, want := range map[string]coverage.Coverage{
		"":         {},
		"no-store": coverage.Lacking(coverage.Missing{Cause: coverage.Dropped, Span: series.Always()}),
	} {
		s := serveLacking(t, want.Missing...)
		some := readQuery(0, 60_000, equal("__name__", "requests_total"))
		responses := map[string]response{
			"federation":   s.get(t, "/federate?match[]=up"),
			"export":       s.get(t, api.ExportPath),
			"samples":      s.read(t, &prompb.ReadRequest{Queries: []*prompb.Query{some}}),
			"stream":       s.read(t, streamedRead(some)),
			"empty stream": s.read(t, streamedRead(readQuery(0, 60_000, equal("__name__", "none")))),
		}

		for _, target := range []string{
			"query?query=up&partial_response=false", "query_range?query=up&start=0&end=10&step=1",
			"series?match[]=up", "labels", "label/job/values", "query_exemplars?query=up", "status/empty?query=none",
		} {
			responses[target] = s.get(t, "/api/v1/"+target)

			var body struct {
				Warnings []string
				Coverage coverage.Coverage
			}
			require.NoError(t, json.Unmarshal([]byte(responses[target].body), &body))
			require.Equal(t, want.Warnings(), body.Warnings, target)
			require.Equal(t, want.Summary(), body.Coverage.Summary(), target)
		}

		for name, resp := range responses {
			require.Equal(t, http.StatusOK, resp.StatusCode, name)
			require.Equal(t, cacheControl, resp.Header.Get("Cache-Control"), name)
			require.Equal(t, want.Summary(), resp.Header.Get(coverage.Header), name)
		}
	}
}

func TestStreamReportsLaterQueriesInATrailer(t *testing.T) {
	dropped := coverage.Missing{Cause: coverage.Dropped, Mint: 100_000, Maxt: 200_000}
	metric := equal("__name__", "requests_total")

	resp := serveLacking(t, dropped).read(t, streamedRead(readQuery(0, 60_000, metric), readQuery(0, dropped.Maxt, metric)))
	require.Equal(t, coverage.Lacking(dropped).Summary(), resp.Trailer.Get(coverage.Header))
}

func TestReadersWithoutWarningsFailUnlessTheyAsk(t *testing.T) {
	some := readQuery(0, 60_000, equal("__name__", "requests_total"))
	for _, cause := range []coverage.Cause{coverage.Isolated, coverage.Lost, coverage.OnDownNode, coverage.Copying} {
		missing := coverage.Missing{Cause: cause, Span: series.Always()}
		s := serveLacking(t, missing)

		for name, resp := range map[string]response{
			"federation": s.get(t, "/federate?match[]=up"),
			"samples":    s.read(t, &prompb.ReadRequest{Queries: []*prompb.Query{some}}),
			"stream":     s.read(t, streamedRead(some)),
		} {
			require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode, "%s, %s", cause, name)
			require.Contains(t, resp.body, missing.String()+"; add partial_response=true", name)
		}

		resp := s.get(t, "/federate?match[]=up&partial_response=true")
		require.Equal(t, http.StatusOK, resp.StatusCode, cause)
		require.Equal(t, coverage.Lacking(missing).Summary(), resp.Header.Get(coverage.Header))
	}
}
