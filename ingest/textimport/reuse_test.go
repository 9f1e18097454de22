package textimport

import (
	"bytes"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedBuffer(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		limits, err := limit.New(limit.Options{}, nil)
		require.NoError(t, err)
		batches := &ingesttest.Recorder{}
		handler := New(batches, intake.New(limits, nil))

		return func(r *rand.Rand) any {
			format := []expfmt.FormatType{expfmt.TypeTextPlain, expfmt.TypeOpenMetrics}[r.IntN(2)]
			body := reuse.Damage(r, ingesttest.Exposition(t, r, format))
			request := httptest.NewRequest(http.MethodPost, "/?"+TimestampParam+"=1000", bytes.NewReader(body))
			request.Header.Set("Content-Type", string(expfmt.NewFormat(format)))

			w := httptest.NewRecorder()
			handler.ServeHTTP(w, request)
			return []any{w.Code, w.Body.String(), batches.Take()}
		}
	})
}
