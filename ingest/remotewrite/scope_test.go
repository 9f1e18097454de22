package remotewrite

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/scope"
)

func TestScopedWriterDoesNotSuppressMetadata(t *testing.T) {
	n := newNode(t, limit.Options{})
	body := encode2(t, &writev2.Request{Symbols: []string{"", "__name__", "m", "Help."}, Timeseries: []writev2.TimeSeries{{
		LabelsRefs: []uint32{1, 2}, Samples: []writev2.Sample{{Timestamp: now()}}, Metadata: writev2.Metadata{Type: 1, HelpRef: 3},
	}}})
	for i, s := range []*scope.Scope{scope.New(labels.FromStrings("team", "a"), nil), nil} {
		w := httptest.NewRecorder()
		r := httptest.NewRequestWithContext(scope.WithUser(t.Context(), &scope.User{Name: "a", Scope: s}), http.MethodPost, "/", bytes.NewReader(body))
		r.Header.Set("Content-Type", type2)
		n.handler.ServeHTTP(w, r)
		require.Equal(t, http.StatusNoContent, w.Code, w.Body)
		require.Len(t, n.metadata, i)
		require.Len(t, n.refs, i+1)
	}
}
