package contention

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRecord(t *testing.T) {
	const idleFraction = 1000
	defer runtime.SetMutexProfileFraction(runtime.SetMutexProfileFraction(idleFraction))

	requireIdle := func() {
		require.Equal(t, idleFraction, runtime.SetMutexProfileFraction(-1))
		require.False(t, recordsWaits(t))
	}
	requireRecording := func() {
		require.Equal(t, 1, runtime.SetMutexProfileFraction(-1))
		require.True(t, recordsWaits(t))
	}
	during := func(profile string, check func()) {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/debug/pprof/"+profile, nil)
		Record(func(http.ResponseWriter, *http.Request) { check() }).ServeHTTP(httptest.NewRecorder(), request)
	}

	during("block", requireIdle)
	during("heap?seconds=1", requireIdle)
	during("mutex?seconds=1", requireRecording)
	during("block?seconds=1", func() {
		// The end of one request does not cut another short.
		during("mutex?seconds=1", requireRecording)
		requireRecording()
	})
	requireIdle()
}

// recordsWaits blocks, and reports whether the block profile has grown.
func recordsWaits(t *testing.T) bool {
	t.Helper()
	before := recordedWaits(t)
	for range 20 { // On a busy machine, a timer can fire before its wait begins.
		<-time.After(100 * blockRate)
	}
	return recordedWaits(t) > before
}

func recordedWaits(t *testing.T) (waits int64) {
	t.Helper()
	records := make([]runtime.BlockProfileRecord, 1000)
	n, ok := runtime.BlockProfile(records)
	require.True(t, ok)
	for _, r := range records[:n] {
		waits += r.Count
	}
	return waits
}
