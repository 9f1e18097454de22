package api_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/panics"
)

// Each kind of read panics in the store, and then in the handler, after it has taken memory for a series.
func TestPanicInARead(t *testing.T) {
	const cause = "an injected bug"
	get := func(target string) func(*server) response {
		return func(s *server) response { return s.get(t, target) }
	}
	read := func(types []prompb.ReadRequest_ResponseType) func(*server) response {
		queries := []*prompb.Query{readQuery(0, 1<<50, equal("__name__", "probe"))}
		return func(s *server) response {
			return s.read(t, &prompb.ReadRequest{AcceptedResponseTypes: types, Queries: queries})
		}
	}

	for name, tc := range map[string]struct {
		request   func(*server) response
		inHandler bool // It calls Options.OmittedDeltas.
	}{
		"query":         {request: get("/api/v1/query?query=probe")},
		"range query":   {request: get("/api/v1/query_range?query=sort(probe)&start=0&end=60&step=15")},
		"series":        {request: get("/api/v1/series?match[]=probe")},
		"export":        {request: get(api.ExportPath + "?match[]=probe")},
		"federation":    {request: get("/federate?match[]=probe"), inHandler: true},
		"remote read":   {request: read(nil), inHandler: true},
		"streamed read": {request: read(streamed), inHandler: true},
	} {
		for _, inStore := range []bool{true, false} {
			if !inStore && !tc.inHandler {
				continue
			}
			store := &memory{}
			store.add(t, labels.FromStrings("__name__", "probe", "__temporality__", "delta"), floats(0, 1<<45, 1, 2)...)
			if inStore {
				store.onSelect = func() { panic(cause) }
			}
			var log strings.Builder
			logger := slog.New(slog.NewTextHandler(&log, nil))
			s := serveLimited(t, store, querier.Options{Logger: logger}, func(o *api.Options) {
				o.Logger, o.OmittedDeltas = logger, func(string) { panic(cause) }
			})

			resp := tc.request(s)
			s.Close() // It waits for the handler.
			require.Equal(t, http.StatusInternalServerError, resp.StatusCode, name)
			require.Contains(t, resp.body, panics.ID, name)
			require.NotContains(t, resp.body, cause, name)
			require.Equal(t, 1, strings.Count(log.String(), cause), name)
			require.NoError(t, testutil.GatherAndCompare(s.reg, strings.NewReader(`
# HELP barograph_querier_held_bytes Memory held by queries; limited by query.max_bytes.
# TYPE barograph_querier_held_bytes gauge
barograph_querier_held_bytes 0
`), "barograph_querier_held_bytes"), name)
		}
	}
}
