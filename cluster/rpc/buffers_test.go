package rpc

import (
	"bytes"
	"context"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func discard(t *Transport) {
	t.Handle(Method{Name: "discard"}, Unary(func(context.Context, Identity, []byte) ([]byte, error) { return nil, nil }))
}

func TestRequestsReuseMemory(t *testing.T) {
	testenv.NoRace(t)
	from, to := start(t, 1, discard), start(t, 2, discard)
	const calls = 200
	for _, size := range []int{20 << 10, 200 << 10} {
		req := make([]byte, size)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range calls {
			_, err := from.Call(soon(t), to.peer, "discard", req)
			require.NoError(t, err)
		}
		runtime.ReadMemStats(&after)
		require.Less(t, int(after.TotalAlloc-before.TotalAlloc)/calls, size/2)
	}
}

// Concurrent requests never see each other's bytes, also if the response is the request's own buffer.
func TestReusedBuffersAreNotShared(t *testing.T) {
	from, to := start(t, 1), start(t, 2)
	var wg sync.WaitGroup
	for caller := range uint64(8) {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(1, caller))
			for range 40 {
				req := bytes.Repeat([]byte{byte(r.Uint32())}, 1<<(10+r.IntN(9))-8+r.IntN(16))
				resp, err := from.Call(soon(t), to.peer, "echo", req)
				assert.NoError(t, err)
				assert.True(t, bytes.Equal(req, resp))
			}
		})
	}
	wg.Wait()
}

// BenchmarkLargeCall sends requests of the size of a forwarded write.
func BenchmarkLargeCall(b *testing.B) {
	from, to := start(b, 1, discard), start(b, 2, discard)
	req := make([]byte, 100<<10)
	b.ReportAllocs()
	begin := cpuTime()
	for b.Loop() {
		if _, err := from.Call(b.Context(), to.peer, "discard", req); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(cpuTime()-begin)/float64(b.N), "cpu-ns/op")
}
