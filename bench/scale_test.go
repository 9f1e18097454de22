package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func serverOf(t *testing.T, handler http.HandlerFunc) *server {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return &server{write: "/api/v1/write", addr: s.Listener.Addr().String()}
}

// requestsOfTen returns a recording of n requests with ten samples each.
func requestsOfTen(t *testing.T, n int) *recording {
	t.Helper()
	return record2(t, plan{series: 10, rounds: n, interval: 1000, perSeries: 1, batch: 10, conns: 1, end: 1e12, live: true})
}

func TestOfferCountsOutcomes(t *testing.T) {
	var requests [3]atomic.Int64
	var servers []*server
	for i, code := range []int{http.StatusNoContent, http.StatusBadRequest, http.StatusServiceUnavailable} {
		servers = append(servers, serverOf(t, func(w http.ResponseWriter, _ *http.Request) {
			requests[i].Add(1)
			w.WriteHeader(code)
			fmt.Fprint(w, "a: one reason: refused 4 samples, 4 series; first: x\nb: another reason: refused 3 samples")
		}))
	}
	got, err := offer(t.Context(), servers, requestsOfTen(t, 30), time.Microsecond, rand.New(rand.NewPCG(1, 2)))
	require.NoError(t, err)
	for i := range requests {
		require.Positive(t, requests[i].Load())
	}
	require.Len(t, got.took, 30)
	require.Equal(t, 10*requests[0].Load()+3*requests[1].Load(), got.samples)
	require.Equal(t, 7*requests[1].Load(), got.rejected)
	require.Equal(t, 10*requests[2].Load(), got.failed)
}

// The server answers nothing before all requests have arrived.
func TestOfferDoesNotWaitForResponses(t *testing.T) {
	var arrived atomic.Int64
	all := make(chan struct{})
	s := serverOf(t, func(_ http.ResponseWriter, r *http.Request) {
		if arrived.Add(1) == maxInFlight {
			close(all)
		}
		select {
		case <-all:
		case <-r.Context().Done():
		}
	})
	got, err := offer(t.Context(), []*server{s}, requestsOfTen(t, maxInFlight), time.Microsecond, rand.New(rand.NewPCG(1, 2)))
	require.NoError(t, err)
	require.Equal(t, int64(10*maxInFlight), got.samples)
}

func TestPrintScale(t *testing.T) {
	result := func(nodes int, cpu time.Duration, heap float64) *scaleResult {
		return &scaleResult{
			nodes: nodes, ready: time.Second, emptyHeap: float64(nodes) * 1e6, heap: heap, series: 10_000,
			load: &offered{samples: 1e6}, loadCPU: cpu, loadWall: 10 * time.Second, idleCPU: 0.01,
		}
	}
	var out strings.Builder
	printScale(&out, []*scaleResult{
		result(3, 2300*time.Millisecond, 8e6), result(12, 5200*time.Millisecond, 18e6), {nodes: 48, failure: errors.New("not ready within 2m0s")},
	})
	require.Contains(t, out.String(), "| CPU of all nodes per sample, less idle CPU, ns | 2000 | 4000 (2.00 ×) | – |\n")
	require.Contains(t, out.String(), "| the same without the first cluster's empty heap | 500 | 1500 (3.00 ×) | – |\n")
	require.Contains(t, out.String(), "48 nodes: not ready within 2m0s.\n")
}

func TestResize(t *testing.T) {
	f, err := resize(1, 12)
	require.NoError(t, err)
	// With four nodes, two zones have one node each. Only the two nodes of the third zone share no shard.
	require.InDelta(t, 5.0/6, f.fatalPairs[4], 1e-9)
	require.InDelta(t, 4.0/3, f.fullest[4], 1e-9)
	require.InDelta(t, 256*3*(1.0/2+1.0/3+1.0/4), f.minMoved, 1e-9)
	require.Greater(t, float64(f.moved), 0.9*f.minMoved)
}
