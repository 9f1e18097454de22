package dedup

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/common/expfmt"

	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// The copy of a body has only its own bytes, also after a handler has stopped reading half way.
func TestReusedCopyOfBody(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		var limit int64
		var result string
		keeping := new(Elections).Keep(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, err := io.Copy(io.Discard, io.LimitReader(r.Body, limit))
			body := r.Body.(*copied)
			result = reuse.Text([]any{body.read, body.whole, err})
		}))

		return func(r *rand.Rand) any {
			body := ingesttest.Exposition(t, r, expfmt.TypeTextPlain)
			limit = r.Int64N(2 * int64(len(body)))
			keeping.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)))
			return result
		}
	})
}
