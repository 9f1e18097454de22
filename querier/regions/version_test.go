package regions

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// requestOfRegion returns a request with the headers that every region sends.
func requestOfRegion(body []byte) *http.Request {
	r := httptest.NewRequest(http.MethodPost, Path, bytes.NewReader(body))
	r.Header.Set(deltasHeader, "true")
	r.Header.Set(coverageHeader, "true")
	return r
}

// TestGoldenVersion1 has questions and answers of the first release that had regions. Both are understood as long as
// that version is spoken. If this fails because a format has changed, the messages between regions need a new version.
func TestGoldenVersion1(t *testing.T) {
	for name, tc := range map[string]struct {
		expr string
		want float64
	}{
		"partial": {"sum by (dc) (count_over_time(up[5m]))", 10},
		"series":  {"count(sort(up))", 10},
	} {
		t.Run(name, func(t *testing.T) {
			path := func(what string) string { return filepath.Join("testdata", "v1", name+"."+what) }
			inWorld(t, querier.Options{}, func(w *world) {
				w.know("dc")
				c := w.regions["c"]
				forward := func(question []byte) []byte {
					r := httptest.NewRecorder()
					c.ServeHTTP(r, requestOfRegion(question))
					require.Equal(t, http.StatusOK, r.Code, r.Body)
					return r.Body.Bytes()
				}
				ask := func(answer func(question []byte) []byte) {
					w.net.Kill("c")
					w.serve("c", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						w.Header().Set(coverageHeader, "true")
						body, _ := io.ReadAll(r.Body)
						if q, err := decodeRequest(body); err == nil && q.label != probeLabel {
							_, _ = w.Write(answer(body))
						} else {
							_, _ = w.Write(forward(body))
						}
					}))
					v, err := w.evaluate(w.ask("c", true), tc.expr)
					require.NoError(t, err)
					require.Equal(t, tc.want, v)
				}
				var question, answer []byte
				ask(func(q []byte) []byte {
					question, answer = q, forward(q)
					return answer
				})
				question, answer = golden.Fixture(t, path("question"), question), golden.Fixture(t, path("answer"), answer)
				ask(func([]byte) []byte { return answer })
				ask(func([]byte) []byte { return forward(question) })
			})
		})
	}
}
