package push_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/barograph-db/barograph/ingest/push"
)

// An imported group keeps the times of its last pushes, also when it is repeated after a restart.
func TestImportKeepsPushTimes(t *testing.T) {
	inWorld(t, Settings{Interval: 10 * time.Second}, func(w *world) {
		const imported = "/metrics/job/backup?push_time_seconds=9.00000000123e%2B08&push_failure_time_seconds=900000100"
		values := func(metric string) (all []float64) {
			w.mu.Lock()
			defer w.mu.Unlock()
			samples := w.samples[fmt.Sprintf(`{__name__=%q, job="backup"}`, metric)]
			for _, at := range sortedTimes(samples) {
				if n := len(all); n == 0 || all[n-1] != samples[at] {
					all = append(all, samples[at])
				}
			}
			return all
		}
		for range 4 { // Pushes that are alike take another path.
			require.Equal(t, 200, w.push("PUT", imported, "m 1\n"))
			w.after(time.Second)
		}
		w.after(time.Minute)
		w.restart()
		w.after(time.Minute)
		require.Equal(t, 200, w.push("PUT", imported, "m 1\n"))
		require.Equal(t, []float64{900000000.123}, values(pushTime))
		require.Equal(t, []float64{900000100}, values(failureTime))

		w.after(time.Second)
		now := float64(time.Now().UnixMilli()) / 1000
		require.Equal(t, 200, w.push("PUT", "/metrics/job/backup", "m 2\n"))
		require.Equal(t, 409, w.push("PUT", imported, "m 1\n"), "the import must not undo a newer push")
		w.after(time.Minute)
		require.Equal(t, []float64{900000000.123, now}, values(pushTime))
		require.Equal(t, []float64{1, 2}, values("m"))

		for _, bad := range []string{"", "x", "NaN", "-1", "Inf", "1&push_failure_time_seconds=x"} {
			require.Equal(t, 400, w.push("PUT", "/metrics/job/other?push_time_seconds="+bad, "m 1\n"), bad)
		}
	})
}
