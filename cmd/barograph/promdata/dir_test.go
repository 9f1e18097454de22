//go:build !race

package promdata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/prometheus/prometheus/util/compression"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	minute = int64(60_000)
	hour   = 60 * minute
)

// fill makes Prometheus store thirty hours of some series, with late samples and histograms, and delete some samples.
func fill(t *testing.T, dir string, change func(*tsdb.Options)) (want map[string]map[int64]string) {
	t.Helper()
	o := tsdb.DefaultOptions()
	o.RetentionDuration, o.OutOfOrderTimeWindow, o.WALSegmentSize = 0, 3*hour, 2*pageBytes
	if change != nil {
		change(o)
	}
	db, err := tsdb.Open(dir, promslog.NewNopLogger(), nil, o, nil)
	require.NoError(t, err)
	db.DisableCompactions()
	put := func(at int64, v float64) {
		app := db.AppenderV2(t.Context())
		st := int64(0)
		if o.EnableSTStorage {
			st = 5
		}
		for i := range 20 {
			ls := labels.FromStrings("__name__", "m", "i", fmt.Sprint(i), "text", "ä\n\"")
			_, err := app.Append(0, ls, st, at, v+float64(i), nil, nil, promstorage.AOptions{})
			require.NoError(t, err)
		}
		var whole *histogram.Histogram
		var fractions *histogram.FloatHistogram
		if int64(v)%2 == 0 {
			whole = tsdbutil.GenerateTestHistogram(int64(v))
		} else {
			fractions = tsdbutil.GenerateTestFloatHistogram(int64(v))
		}
		_, err := app.Append(0, labels.FromStrings("__name__", "h"), 0, at, 0, whole, fractions, promstorage.AOptions{})
		require.NoError(t, err)
		require.NoError(t, app.Commit())
	}
	const end = 30 * hour
	for at := hour; at < end; at += 10 * minute {
		put(at, float64(at/minute))
		if at%(5*hour) == 0 {
			put(at-2*hour+1, 3) // late
			require.NoError(t, db.Compact(t.Context()))
		}
	}
	one := labels.MustNewMatcher(labels.MatchEqual, "i", "1")
	require.NoError(t, db.Delete(t.Context(), 3*hour, 4*hour, one))
	require.NoError(t, db.Delete(t.Context(), end-hour, end-30*minute, one))

	q, err := db.Querier(math.MinInt64, math.MaxInt64)
	require.NoError(t, err)
	set := q.Select(t.Context(), true, nil, labels.MustNewMatcher(labels.MatchRegexp, "__name__", ".+"))
	want = map[string]map[int64]string{}
	for set.Next() {
		samples := map[int64]string{}
		for s, err := range samplesOf(set.At().Iterator(nil)) {
			require.NoError(t, err)
			samples[s.T] = text(s)
		}
		want[set.At().Labels().String()] = samples
	}
	require.NoError(t, set.Err())
	require.NoError(t, q.Close())
	require.NoError(t, db.Close())
	require.Len(t, want, 21)
	return want
}

func text(s series.Sample) string {
	switch {
	case s.H != nil:
		s.H.CounterResetHint = histogram.UnknownCounterReset
		return fmt.Sprint(s.ST, s.H)
	case s.FH != nil:
		s.FH.CounterResetHint = histogram.UnknownCounterReset
		return fmt.Sprint(s.ST, s.FH)
	}
	return fmt.Sprint(s.ST, s.V)
}

// all returns the samples of a directory.
func all(t *testing.T, dir string) (map[string]map[int64]string, error) {
	t.Helper()
	d, err := Open(dir)
	require.NoError(t, err)
	got := map[string]map[int64]string{}
	err = d.Read(t.Context(), func(ls labels.Labels, samples iter.Seq[series.Sample]) error {
		last := int64(math.MinInt64)
		for s := range samples {
			require.GreaterOrEqual(t, s.T, last)
			last = s.T
			if got[ls.String()] == nil {
				got[ls.String()] = map[int64]string{}
			}
			got[ls.String()][s.T] = text(s)
		}
		return nil
	})
	return got, err
}

// The samples are those of Prometheus' answers, whatever its options were.
func TestReadsAll(t *testing.T) {
	for name, change := range map[string]func(*tsdb.Options){
		"plain":  nil,
		"snappy": func(o *tsdb.Options) { o.WALCompression = compression.Snappy },
		"zstd":   func(o *tsdb.Options) { o.WALCompression = compression.Zstd },
		"start timestamps": func(o *tsdb.Options) {
			o.EnableSTStorage, o.FloatChunkEncoding = true, chunkenc.EncXOR2
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			want := fill(t, dir, change)
			d, err := Open(dir)
			require.NoError(t, err)
			require.Greater(t, len(d.blocks), 3)
			require.Greater(t, d.Samples(), int64(2000))
			got, err := all(t, dir)
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
}

// A log that ends within a record is read up to there. Corrupt data is named, and everything else is read.
func TestReadsWhatIsLeft(t *testing.T) {
	dir := t.TempDir()
	want := fill(t, dir, nil)
	log, err := segments(filepath.Join(dir, "wal"))
	require.NoError(t, err)
	require.Greater(t, len(log), 2)

	last := log[len(log)-1]
	whole, err := os.ReadFile(last)
	require.NoError(t, err)
	require.Greater(t, len(whole), 1000)
	whole = bytes.TrimRight(whole, "\x00") // The rest of the last page is empty.
	require.NoError(t, os.WriteFile(last, whole[:len(whole)-5], 0o600))
	got, err := all(t, dir)
	require.NoError(t, err)
	require.Len(t, got, len(want))
	require.NotEqual(t, want, got, "the last record is gone")

	whole[len(whole)/2] ^= 1
	require.NoError(t, os.WriteFile(last, whole, 0o600))
	_, err = all(t, dir)
	require.ErrorContains(t, err, last+": at ")

	d, err := Open(dir)
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(d.blocks[1].path, "index")))
	got, err = all(t, dir)
	require.ErrorContains(t, err, d.blocks[1].path)
	require.ErrorContains(t, err, last)
	require.Len(t, got, len(want))
}

// Reading ends with the first error of the callback.
func TestReadStops(t *testing.T) {
	dir := t.TempDir()
	fill(t, dir, nil)
	d, err := Open(dir)
	require.NoError(t, err)
	enough := errors.New("enough")
	calls := 0
	each := func(labels.Labels, iter.Seq[series.Sample]) error { calls++; return enough }
	require.Equal(t, enough, d.Read(t.Context(), each))
	require.Equal(t, 1, calls)
	d.blocks = nil
	require.Equal(t, enough, d.Read(t.Context(), each))
	require.Equal(t, 2, calls)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, d.Read(ctx, each), context.Canceled)
	require.Equal(t, 2, calls)
}

func TestOpenNothing(t *testing.T) {
	_, err := Open(t.TempDir())
	require.Equal(t, ErrNone, err)
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "wal"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "wal", "0000000000000001.wal"), []byte("of a node"), 0o600))
	b := filepath.Join(dir, "01KD6T2V0000000000000000AB")
	require.NoError(t, os.Mkdir(b, 0o700))
	_, err = Open(dir)
	require.Equal(t, ErrNone, err, "a block without its meta.json is not finished")
	require.NoError(t, os.WriteFile(filepath.Join(b, "meta.json"), []byte(`{"version": 2}`), 0o600))
	_, err = Open(dir)
	require.ErrorContains(t, err, "unknown block version 2")
}

// If any byte of a block has changed, either everything is read, or the intact part and an error.
func TestReadsDamagedBlocks(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	want := fill(t, dir, nil)
	d, err := Open(dir)
	require.NoError(t, err)
	random := rand.New(rand.NewPCG(1, 2))
	found := 0
	for _, file := range []string{"index", "chunks/000001", "tombstones"} {
		path := filepath.Join(d.blocks[0].path, file)
		whole, err := os.ReadFile(path)
		require.NoError(t, err)
		for range 100 {
			at := random.IntN(len(whole))
			require.NoError(t, os.WriteFile(path, slices.Concat(whole[:at], []byte{whole[at] ^ 1<<random.IntN(8)}, whole[at+1:]), 0o600))
			got, err := all(t, dir)
			if err == nil {
				require.Equal(t, want, got, "%s: byte %d", file, at)
				continue
			}
			found++
			require.ErrorContains(t, err, d.blocks[0].path)
		}
		require.NoError(t, os.WriteFile(path, whole, 0o600))
	}
	require.Greater(t, found, 100)
}
