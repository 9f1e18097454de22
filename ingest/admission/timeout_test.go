package admission

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSlowDecodingShortensTheWait(t *testing.T) {
	for name, c := range map[string]struct{ decoding, wantAnswer time.Duration }{
		"decoded at once":          {decoding: 0, wantAnswer: 3 * time.Second},
		"decoded slowly":           {decoding: 3 * time.Second, wantAnswer: 4200 * time.Millisecond},
		"decoded just in time":     {decoding: 4500 * time.Millisecond, wantAnswer: 4800 * time.Millisecond},
		"a sender that is patient": {decoding: 10 * time.Second, wantAnswer: 13 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a := blocked(t, Options{})
				var err error
				handler := WithArrival(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					time.Sleep(c.decoding)
					_, err = a.Append(r.Context(), batch(100, 0))
				}))

				began := time.Now()
				handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
				require.Equal(t, ingest.Overloaded, ingest.AsError(err).Reason)
				require.Equal(t, c.wantAnswer, time.Since(began))
			})
		})
	}
}
