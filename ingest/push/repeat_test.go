package push_test

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

func TestFailingRepeatsAreLoggedOnceAMinute(t *testing.T) {
	inWorld(t, Settings{Interval: 15 * time.Second}, func(w *world) {
		var log strings.Builder
		w.options.Logger = slog.New(slog.NewTextHandler(&log, nil))
		w.restart()
		require.Equal(w.t, http.StatusOK, w.push(http.MethodPut, backup, "a 1\n"))

		w.mu.Lock()
		w.fails = errors.New("the disk is full")
		w.mu.Unlock()
		w.after(10 * time.Minute)
		require.Equal(w.t, 10, strings.Count(log.String(), "Could not repeat pushed series"))
	})
}

func TestFrequentPushesDoNotPostponeTheRepeatsOfOtherMetrics(t *testing.T) {
	for name, c := range map[string]struct {
		method, text string
		status       int
		beats        int
	}{
		"another metric": {"POST", "heartbeat 1\n", 200, 30},
		"a refused push": {"PUT", "heartbeat 1\nheartbeat 2\n", 400, 0},
	} {
		inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
			require.Equal(t, 200, w.push("POST", backup, "nightly 1\n"))
			for range 30 {
				w.after(3 * time.Second)
				require.Equal(t, c.status, w.push(c.method, backup, c.text), name)
			}
			require.InDelta(t, 9, strings.Count(w.show(`"nightly"`), ":1"), 1, name)
			require.Equal(t, c.beats, strings.Count(w.show(`"heartbeat"`), ":1"), "what is pushed needs no repeats")
		})
	}
}

// A push takes effect when its body is complete.
func TestSlowPushOutlastsADeletion(t *testing.T) {
	inWorld(t, Settings{Interval: time.Minute}, func(w *world) {
		require.Equal(t, 200, w.push("PUT", backup, "a 1\n"))
		w.after(time.Second)
		body, sender := io.Pipe()
		response := httptest.NewRecorder()
		go w.ServeHTTP(response, httptest.NewRequest(http.MethodPut, backup, body))

		w.after(time.Second)
		require.Equal(t, 202, w.push("DELETE", backup, ""))
		w.after(time.Second)
		_, err := io.WriteString(sender, "a 2\n")
		require.NoError(t, errors.Join(err, sender.Close()))
		w.after(time.Second)
		require.Equal(t, 200, response.Code)
		require.Equal(t, "1 x 2", w.runs("a"))
	})
}
