package intake

import (
	"bytes"
	"errors"
	"net/http/httptest"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// largeBody is the size of an OpenTelemetry Collector's batch with Kubernetes' attributes.
const largeBody = 5 << 20

func TestLargeBodiesReuseMemory(t *testing.T) {
	testenv.NoRace(t)
	// A pool loses its buffers in a collection, and keeps one for each processor.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	want := bytes.Repeat([]byte("abcde"), largeBody/5)
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, err := z.Write(want)
	require.NoError(t, errors.Join(err, z.Close()))
	limits, err := limit.New(limit.Options{}, nil)
	require.NoError(t, err)
	in := New(limits, nil)

	for enc, body := range map[Encoding][]byte{Identity: want, Gzip: zipped.Bytes(), Snappy: s2.EncodeSnappy(nil, want)} {
		allocated := func() int {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			q := in.Begin("test", httptest.NewRecorder(), httptest.NewRequest("POST", "/", bytes.NewReader(body)))
			defer q.End()
			got, err := q.Body(enc)
			runtime.ReadMemStats(&after)
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, got), enc)
			return int(after.TotalAlloc - before.TotalAlloc)
		}
		allocated()
		require.Less(t, allocated(), largeBody/50, enc)
	}
}

// A body that just fits is not refused for the sake of a reusable buffer.
func TestLargeBodyIsNotRoundedUpWithoutRoom(t *testing.T) {
	const room = largeBody + 1<<20
	body := s2.EncodeSnappy(nil, make([]byte, largeBody))
	for name, inFlightBytes := range map[string]int64{"small node": room, "busy node": 512 << 20} {
		q, _ := begin(t, limit.Options{InFlightBytes: inFlightBytes, DecodedBytes: largeBody}, bytes.NewReader(body), int64(len(body)))
		require.NoError(t, q.Take(inFlightBytes-room), name)
		_, err := q.Body(Snappy)
		require.NoError(t, err, name)
	}
}

// The limits hold although a buffer has room for more.
func TestRoundedBufferKeepsLimits(t *testing.T) {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	twoFrames := z.EncodeAll([]byte("x"), z.EncodeAll(make([]byte, largeBody), nil))
	q, _ := begin(t, limit.Options{DecodedBytes: largeBody}, bytes.NewReader(twoFrames), -1)
	_, err = q.Body(Zstd)
	require.Error(t, err)
	require.Equal(t, ingest.DecodedTooLarge, ingest.AsError(err).Reason)

	q, _ = begin(t, limit.Options{BodyBytes: largeBody}, bytes.NewReader(make([]byte, largeBody+1)), -1)
	_, err = q.Stream(Snappy)
	require.Error(t, err)
	require.Equal(t, ingest.BodyTooLarge, ingest.AsError(err).Reason)
}
