package push_test

import (
	"errors"
	"log/slog"
	"net/http"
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
