package push

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/semaphore"
)

func TestCrowdOfNewGroupsTakesTurns(t *testing.T) {
	const (
		text   = "a 1\nb 2\n"
		atOnce = 2
		crowd  = 12
		// Turns begin after 0, 3, 6 and 9 seconds.
		writeTakes = 3 * time.Second
		inTime     = 4 * atOnce
	)
	inWorld(t, Settings{Interval: 2 * time.Minute}, func(w *world) {
		w.parsing.bytes = semaphore.NewWeighted(int64(atOnce * len(text)))
		w.takes = writeTakes
		require.Equal(t, http.StatusOK, w.push("PUT", "/metrics/job/known", text))

		unknown := crowd
		for _, want := range []int{inTime, crowd} {
			var accepted atomic.Int64
			var pushers sync.WaitGroup
			for i := range crowd {
				pushers.Go(func() {
					status, answer := w.ask("PUT", fmt.Sprint("/metrics/job/", i), text)
					if status == http.StatusOK {
						accepted.Add(1)
						return
					}
					assert.Equal(t, http.StatusServiceUnavailable, status)
					assert.Contains(t, answer, "err-barograph-overloaded")
				})
			}
			synctest.Wait()
			require.EqualValues(t, unknown-atOnce, w.parsing.waiting.Load())

			began := time.Now()
			require.Equal(t, http.StatusOK, w.push("PUT", "/metrics/job/known", strings.ReplaceAll(text, "1", "7")))
			require.Less(t, time.Since(began), writeTakes+time.Second, "a known group does not wait for the crowd")

			pushers.Wait()
			require.EqualValues(t, want, accepted.Load())
			require.Len(t, w.lists(), 1+want)
			require.Zero(t, w.parsing.waiting.Load())
			unknown = crowd - want
		}
	})
}
