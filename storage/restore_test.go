package storage

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// spilledStore is a store with spilled chunks of several pages, in a checkpoint and in the log after it.
type spilledStore struct {
	*running
	fs       vfs.FS
	refs     []series.Ref
	restored atomic.Int64
}

func newSpilledStore(t *testing.T) *spilledStore {
	s := &spilledStore{fs: vfs.NewMem()}
	s.open(t)
	s.refs = define(t, s.DB, 300)
	s.fill(t, 0, 130)
	s.maintenance.Lock()
	require.NoError(t, s.checkpointer.checkpoint(context.Background()))
	s.maintenance.Unlock()
	s.fill(t, 130, 260)
	return s
}

func (s *spilledStore) open(t *testing.T) {
	s.running = run(t, s.fs, Options{Retention: century, ClosedBytes: 16 << 10, Events: Events{Restored: func(error) { s.restored.Add(1) }}})
}

// fill writes a sample of each series for each of some seconds, and spills.
func (s *spilledStore) fill(t *testing.T, from, to int64) {
	f, rng := &frame.Frame{}, rand.New(rand.NewPCG(1, uint64(from)))
	for at := from; at < to; at++ {
		for _, ref := range s.refs {
			f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, longAgo+at*1000), append(f.Values, float64(rng.IntN(1000)))
		}
	}
	put(t, s.DB, f)
	s.spill()
}

// damage flips a bit in each of the files in a directory with a suffix, at every so many bytes from the end.
func (s *spilledStore) damage(t *testing.T, dir, suffix string, every int64) {
	names, err := s.fs.List("data/" + dir)
	require.NoError(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, suffix) })
	require.NotEmpty(t, names)
	for _, name := range names {
		f, err := s.fs.OpenReadWrite("data/"+dir+"/"+name, vfs.WriteCategoryUnspecified)
		require.NoError(t, err)
		info, err := f.Stat()
		require.NoError(t, err)
		for at := info.Size() - 50; at >= 0; at -= every {
			var b [1]byte
			_, err := f.ReadAt(b[:], at)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte{b[0] ^ 4}, at)
			require.NoError(t, err)
		}
		require.NoError(t, f.Close())
	}
}

func TestDamagedScratchFileIsRestoredFromTheLog(t *testing.T) {
	for name, c := range map[string]struct {
		every int64
		read  func(*spilledStore) error
	}{
		"one bit, by a query": {math.MaxInt32, func(s *spilledStore) error {
			_, err := read(s.DB, math.MinInt64, math.MaxInt64, equal("__name__", "m"))
			return err
		}},
		"by a flush": {999, func(s *spilledStore) error { return s.Flush(context.Background()) }},
		"by a checkpoint": {999, func(s *spilledStore) error {
			s.maintenance.Lock()
			defer s.maintenance.Unlock()
			return s.checkpointer.checkpoint(context.Background())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSpilledStore(t)
			want := readAll(t, s.DB)
			s.damage(t, buildDir, ".chunks", c.every)
			require.NoError(t, c.read(s))
			require.EqualValues(t, 1, s.restored.Load())
			require.Equal(t, want, readAll(t, s.DB))
			s.stop()
			s.open(t)
			require.Equal(t, want, readAll(t, s.DB))
		})
	}
}

func TestRestoreBesideWritesAndAFlush(t *testing.T) {
	s := newSpilledStore(t)
	want := readAll(t, s.DB)
	s.damage(t, buildDir, ".chunks", 999)
	var wg sync.WaitGroup
	results, errs := make([]map[string]written, 2), make([]error, 3)
	for i := range results {
		wg.Go(func() { results[i], errs[i] = read(s.DB, math.MinInt64, longAgo+259_000, equal("__name__", "m")) })
	}
	wg.Go(func() { errs[2] = s.Flush(context.Background()) })
	put(t, s.DB, row(s.refs, longAgo+3*3600_000, 1))
	wg.Wait()
	require.Equal(t, make([]error, 3), errs)
	require.Equal(t, []map[string]written{want, want}, results)
	require.NoError(t, s.Flush(context.Background()))
	require.Zero(t, s.head.Stats().Samples)
	require.Zero(t, s.head.Stats().Chunks)
	require.Empty(t, spillFiles(t, s.fs))
}

func TestRestoreKeepsLateSamplesAndHistograms(t *testing.T) {
	s := newSpilledStore(t)
	s.fill(t, -100, -50)
	refs, err := s.Refs(context.Background(), nil, []series.Labels{series.FromStrings("__name__", "h")})
	require.NoError(t, err)
	f := &frame.Frame{}
	for at := range int64(500) {
		f.Histograms = append(f.Histograms, frame.Histogram{Ref: refs[0], T: longAgo + at, H: &histogram.Histogram{Count: uint64(at), ZeroCount: uint64(at)}})
	}
	put(t, s.DB, f)
	s.fill(t, 260, 390)
	want := samplesOf(t, s.DB)
	s.damage(t, buildDir, ".chunks", 999)
	require.Equal(t, want, samplesOf(t, s.DB))
	require.NotZero(t, s.restored.Load())
}

// samplesOf returns all samples, without the hints for counter resets, which depend on where chunks begin.
func samplesOf(t *testing.T, db *DB) (all []series.Sample) {
	set, err := db.Select(context.Background(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64})
	require.NoError(t, err)
	for set.Next() {
		for it := chunk.NewIterator(set.At().Chunks); it.Next() != 0; {
			s := it.Sample()
			if s.H != nil {
				s = series.Sample{T: s.T, V: float64(s.H.Count)}
			}
			all = append(all, s)
		}
	}
	return all
}

func TestRestoreBringsNoDeletedSamplesBack(t *testing.T) {
	s := newSpilledStore(t)
	require.NoError(t, s.Delete(context.Background(), longAgo+100_000, longAgo+200_000, equal("__name__", "m")))
	s.fill(t, -100, -50)
	s.fill(t, 260, 400)
	want := readAll(t, s.DB)
	s.damage(t, buildDir, ".chunks", 999)
	require.Equal(t, want, readAll(t, s.DB))
	require.NotZero(t, s.restored.Load())
}

// Samples are never left out in silence.
func TestRestoreFailsIfTheLogIsDamagedToo(t *testing.T) {
	s := newSpilledStore(t)
	s.damage(t, buildDir, ".chunks", 999)
	s.damage(t, walDir, ".wal", 9999)
	for range 2 {
		_, err := read(s.DB, math.MinInt64, math.MaxInt64, equal("__name__", "m"))
		require.ErrorContains(t, err, ".chunks at offset")
		require.ErrorContains(t, err, "the write-ahead log is corrupt")
	}
	require.Zero(t, s.restored.Load())
}
