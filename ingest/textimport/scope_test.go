//go:build !race

package textimport

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func importAs(t *testing.T, h http.Handler, u *scope.User, query, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(scope.WithUser(t.Context(), u), http.MethodPost, "/?"+query, strings.NewReader(body)))
	return w
}

func TestExtraLabelDoesNotEscapeTheScope(t *testing.T) {
	db, err := storage.Open("data", storage.Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = db.Run(t.Context()) }) // A failure makes the writes fail.
	t.Cleanup(func() {
		running.Wait()
		require.NoError(t, db.Close())
	})
	w, err := ingest.NewWriter(db, ingest.Options{})
	require.NoError(t, err)
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(t, err)
	h, u := New(w, intake.New(limits, nil)), &scope.User{Name: "a", Scope: scope.New(labels.FromStrings("team", "a"), nil)}

	require.Contains(t, importAs(t, h, u, "extra_label=team=b", `m{team="a"} 1`+"\n").Body.String(), ingest.OutOfScope.ID())
	require.Equal(t, http.StatusOK, importAs(t, h, u, "extra_label=team=", "# HELP m Text.\n"+`m{team="b"} 1`+"\n").Code)
	require.Equal(t, 1, db.Active())
	require.Equal(t, 1, db.ActiveWith(series.FromStrings("team", "a"), nil))
	require.Empty(t, db.Metadata(t.Context()))
}

func TestImportWaitsForTheSampleRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		limits, err := limit.New(limit.Options{}, nil)
		require.NoError(t, err)
		r, u := &recorder{}, &scope.User{Name: "a", Limits: scope.Limits{SamplesPerSecond: 100}}
		h, begin := New(limits.Throttle(r), intake.New(limits, nil)), time.Now()
		require.Equal(t, http.StatusOK, importAs(t, h, u, "", strings.Repeat("m 1\n", 3*batchSamples)).Code)
		require.Len(t, r.lines, 3*batchSamples)
		require.InDelta(t, 2*batchSamples/100-10, time.Since(begin).Seconds(), 1)

		got := importAs(t, h, u, "", "m 1\n")
		require.Equal(t, http.StatusTooManyRequests, got.Code)
		require.Equal(t, "50", got.Header().Get("Retry-After"))
	})
}
