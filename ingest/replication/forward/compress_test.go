package forward

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func compressed(request []byte) []byte {
	return compress(make([]byte, maxCompressedSize(request)), request)
}

// cadvisorBatch has one scrape of 50 metrics for each of 40 containers, ordered by metric as cAdvisor exposes them.
func cadvisorBatch() *ingest.Batch {
	b, values := &testBatch{}, rand.New(rand.NewPCG(1, 1))
	for metric := range 50 {
		for container := range uint64(40) {
			rng := rand.New(rand.NewPCG(2, container))
			pod := fmt.Sprintf("%016x%016x", rng.Uint64(), rng.Uint64())
			id := fmt.Sprintf("%016x%016x%016x%016x", rng.Uint64(), rng.Uint64(), rng.Uint64(), rng.Uint64())
			b.add(series.FromStrings(
				"__name__", fmt.Sprintf("container_resource%d_total", metric), "cluster", "prod-eu-1", "container", "api",
				"id", "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod"+pod+".slice/cri-containerd-"+id+".scope",
				"image", fmt.Sprintf("registry.example.com/api:1.%d", container%7), "instance", "10.0.3.17:10250", "job", "kubelet",
				"name", id, "namespace", fmt.Sprint("team-", container%9), "node", "worker-17", "pod", "api-"+pod[:15],
			), func() { b.Times, b.Values = append(b.Times, 1000), append(b.Values, values.Float64()) })
		}
	}
	return &b.Batch
}

func TestRequestsAreCompressed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6)
		sender := c.nodes[0]
		sender.mustWrite(t, cadvisorBatch())
		samples := 0.0
		for _, n := range c.nodes {
			samples += testutil.ToFloat64(n.server.samples)
		}
		require.LessOrEqual(t, testutil.ToFloat64(sender.forwarder.metrics.bytes)/samples, 80.0, "without compression, a sample takes 390 bytes")
	})
}

func TestGoldenCompressedRequest(t *testing.T) {
	request := golden.Fixture(t, "testdata/v1/request.bin", wholeRequest(randomBatch(1)))
	msg := golden.Fixture(t, "testdata/v2/request.bin", compressed(request))
	require.True(t, isCompressed(msg))
	got, err := decompress(nil, msg)
	require.NoError(t, err)
	require.Equal(t, request, got)
}

// A request that fits into a message must not outgrow it by being compressed.
func TestIncompressibleRequestIsSentAsItIs(t *testing.T) {
	request := make([]byte, 1000)
	_, err := rand.NewChaCha8([32]byte{}).Read(request)
	require.NoError(t, err)
	request[0] = version
	require.Equal(t, request, compressed(request))
}

func TestDecodedSizeIsBoundedAndReserved(t *testing.T) {
	request := wholeRequest(plainBatch(100))
	msg := compressed(request)
	require.True(t, isCompressed(msg))
	claiming := func(size uint64) []byte { return binary.AppendUvarint([]byte{compressedVersion}, size) }

	for name, tc := range map[string]struct {
		msg             []byte
		size            int // for which memory is requested
		full, malformed bool
	}{
		"uncompressed":         {msg: request, size: len(request)},
		"compressed":           {msg: msg, size: len(request)},
		"truncated":            {msg: msg[:len(msg)-1], size: len(request), malformed: true},
		"no size":              {msg: msg[:1], malformed: true},
		"too large":            {msg: claiming(MaxMessage + 1), malformed: true},
		"refused while unread": {msg: claiming(MaxMessage), size: MaxMessage, full: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newTestCluster(t, 3).nodes[0]
			var requested, held int64
			n.server.opts.Reserve = func(bytes int64) (func(), error) {
				requested += bytes
				if tc.full {
					return nil, ingest.Errorf(ingest.InFlightFull, "the limit is 1 byte")
				}
				held += bytes
				return func() { held -= bytes }, nil
			}

			response, err := n.server.Serve(t.Context(), n.id, tc.msg)
			require.EqualValues(t, memoryFactor*tc.size, requested)
			require.Zero(t, held)
			if tc.malformed {
				require.ErrorIs(t, err, errMessage)
				return
			}
			require.NoError(t, err)

			got, err := decodeResponse(response, 100)
			if tc.full {
				require.Equal(t, ingest.InFlightFull, ingest.AsError(err).Reason)
				return
			}
			require.NoError(t, err)
			require.Equal(t, 100, got.result.Written.Samples)
		})
	}
}

func TestLargeMessagesReuseMemory(t *testing.T) {
	testenv.NoRace(t)
	// A pool loses its buffers in a collection, and keeps one for each processor.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	c := newTestCluster(t, 3)
	from, to := c.nodes[0], c.nodes[1]
	to.server.opts.Coordinate = func(context.Context, *ingest.Batch) (ingest.Result, error) { return ingest.Result{}, nil }
	b := cadvisorBatch()
	items := allItems(b)
	allocated := func() int {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r := <-from.forwarder.call(to.id, 1, b, items)
		runtime.ReadMemStats(&after)
		require.NoError(t, r.err)
		return int(after.TotalAlloc - before.TotalAlloc)
	}

	allocated()
	require.Less(t, allocated(), len(wholeRequest(b))/4, "only the test's network copies the compressed message")
}
