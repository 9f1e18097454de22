package ingest_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// logRecord is the maximum size of a record in the storage's log.
const logRecord = 64 << 20

// narrowStore rejects frames that don't fit in a log record.
type narrowStore struct {
	*fakeStore
	largest int
	rejects int64 // samples with this timestamp are rejected
}

func (s *narrowStore) fits(f *frame.Frame) error {
	n := len(frame.AppendEncode(nil, f))
	if s.largest = max(s.largest, n); n > logRecord {
		return fmt.Errorf("record of %d bytes", n)
	}
	return nil
}

func (s *narrowStore) Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	defs := make([]frame.SeriesDef, len(sets))
	for i, set := range sets {
		defs[i] = frame.SeriesDef{Ref: series.MakeRef(uint32(i), 1), Labels: set}
	}
	if err := s.fits(&frame.Frame{Series: defs}); err != nil {
		return dst, err
	}
	return s.fakeStore.Refs(ctx, dst, sets)
}

func (s *narrowStore) Append(_ context.Context, f *frame.Frame) (rejected []frame.Rejected, err error) {
	if err := s.fits(f); err != nil {
		return nil, err
	}
	s.frames++
	for i, t := range f.Times {
		if t == s.rejects {
			rejected = append(rejected, frame.Rejected{Index: i, Reason: frame.TooOld})
		}
	}
	for i := range f.Exemplars {
		if f.Exemplars[i].T == s.rejects {
			rejected = append(rejected, frame.Rejected{Index: f.Samples() + i, Reason: frame.TooOld})
		}
	}
	s.metadata = append(s.metadata, f.Metadata...)
	return rejected, nil
}

// A frame that exceeds a log record would be rejected with 503 at every retry.
func TestLargeRequestsAreWrittenInPieces(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	s := &narrowStore{fakeStore: newFakeStore()}
	w := newWriter(t, s, ingest.Options{})
	now := time.Now().UnixMilli()
	rng := rand.New(rand.NewPCG(1, 2))

	b := batch(now, pairs("__name__", "a"))
	const samples = 4_000_000
	b.Times, b.Values = make([]int64, samples), make([]float64, samples)
	for i := range b.Times {
		b.Times[i], b.Values[i] = now-rng.Int64N(math.MaxInt64/2), math.Float64frombits(rng.Uint64())
	}
	s.rejects = b.Times[samples-2]
	b.Exemplars = []frame.Exemplar{{T: now}, {T: s.rejects}}
	b.Runs[0].Floats, b.Runs[0].Exemplars = ingest.Span{To: samples}, ingest.Span{To: 2}
	for range 10_000 {
		b.Metadata = append(b.Metadata, frame.Metadata{Metric: "a", Help: strings.Repeat("h", 8000)})
	}
	res := write(t, w, b)
	require.Equal(t, ingest.Counts{Samples: samples - 1, Exemplars: 1, Metadata: 10_000}, res.Written)
	require.Equal(t, ingest.Counts{Samples: 1, Exemplars: 1}, res.Rejections[0].Counts)
	require.Len(t, s.metadata, 10_000)
	require.Greater(t, s.frames, 4)

	// Many new series with long labels.
	sets := make([][]series.Pair, 9000)
	long := strings.Repeat("v", 8000)
	for i := range sets {
		sets[i] = pairs("__name__", "b", "n", fmt.Sprint(i), "long", long)
	}
	res = write(t, w, batch(now, sets...))
	require.Equal(t, len(sets), res.Written.Samples)
	require.Less(t, s.largest, logRecord/2)
}

// A series that is too large to be sent to other nodes is rejected even without limits, and the others are stored.
func TestSeriesHaveABoundWhateverTheLimits(t *testing.T) {
	s := newFakeStore()
	res := write(t, newWriter(t, s, ingest.Options{}),
		batch(time.Now().UnixMilli(), pairs("__name__", "a", "b", strings.Repeat("v", 1<<20)), pairs("__name__", "a")))
	require.Equal(t, 1, res.Written.Samples)
	require.Equal(t, ingest.LabelValueTooLong, res.Rejections[0].Reason)
}

// If the store has no room for one series, the others are stored.
func TestSeriesWithoutRoomAreRefusedAlone(t *testing.T) {
	s := &smallStore{newFakeStore()}
	res := write(t, newWriter(t, s, ingest.Options{}), batch(time.Now().UnixMilli(), pairs("__name__", "a"), pairs("__name__", "b"), pairs("__name__", "c")))
	require.Equal(t, 1, res.Written.Samples)
	require.Equal(t, ingest.TooManySeries, res.Rejections[0].Reason)
	require.Equal(t, 2, res.Rejections[0].Counts.Samples)
	require.Equal(t, 400, res.Rejections.Status())
}

type smallStore struct{ *fakeStore }

func (s *smallStore) Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	dst, err := s.fakeStore.Refs(ctx, dst, sets[:1])
	return append(dst, make([]series.Ref, len(sets)-1)...), err
}
