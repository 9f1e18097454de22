package main

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The server answers nothing before the load has ended, and then refuses every third write and every query.
func TestSteadyLoadCountsLateFailures(t *testing.T) {
	const writes, rate = 2 * writesPerQuery, 1000
	var answered atomic.Int64
	ended := make(chan struct{})
	s := serverOf(t, func(w http.ResponseWriter, r *http.Request) {
		<-ended
		if r.URL.Path == instantPath || answered.Add(1)%3 == 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})

	var counts requestCounts
	load := newSteadyLoad([]*server{s}, 100, 10, 1)
	load.send(t.Context(), writes*time.Second/rate, rate, &counts)
	close(ended)
	load.wait()

	require.Equal(t, writes, counts.writes)
	require.EqualValues(t, writes/3, counts.failedWrites.Load())
	require.Equal(t, 2, counts.queries)
	require.EqualValues(t, 2, counts.failedQueries.Load())
}

func TestStarveVerdict(t *testing.T) {
	result := func(name string, coresAfter float64, failedWrites int64) *starveResult {
		r := &starveResult{name: name, nodes: 12}
		r.calm.cores, r.after.cores = 0.25, coresAfter
		r.after.writes = 180
		r.after.failedWrites.Store(failedWrites)
		return r
	}

	var out strings.Builder
	printStarve(&out, []*starveResult{result("well", 0.5, 0), result("busy", 0.6, 0), result("failing", 0.25, 1)})
	require.Contains(t, out.String(), "| 0.600 (2.40 ×); 0 of 180; 0 of 0 | 0.250 (1.00 ×); 1 of 180; 0 of 0 |")
	require.Contains(t, out.String(), "| recovered | true | false | false | true |\n")
}
