//go:build !race

package promdata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/prometheus/prometheus/util/compression"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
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
	scrape := func(at int64, v float64) {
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
		scrape(at, float64(at/minute))
		if at%(5*hour) == 0 {
			scrape(at-2*hour+1, 3) // late
			require.NoError(t, db.Compact(t.Context()))
		}
	}
	one := labels.MustNewMatcher(labels.MatchEqual, "i", "1")
	require.NoError(t, db.Delete(t.Context(), 3*hour, 4*hour, one))
	require.NoError(t, db.Delete(t.Context(), end-hour, end-30*minute, one))

	want = answers(t, db)
	require.NoError(t, db.Close())
	require.Len(t, want, 21)
	return want
}

// answers returns the samples that Prometheus' queries see.
func answers(t *testing.T, db *tsdb.DB) map[string]map[int64]string {
	t.Helper()
	q, err := db.Querier(math.MinInt64, math.MaxInt64)
	require.NoError(t, err)
	set := q.Select(t.Context(), true, nil, labels.MustNewMatcher(labels.MatchRegexp, "__name__", ".+"))
	all := map[string]map[int64]string{}
	for set.Next() {
		for _, s := range samplesOf(t, set.At().Iterator(nil)) {
			put(all, set.At().Labels().String(), s)
		}
	}
	require.NoError(t, set.Err())
	require.NoError(t, q.Close())
	return all
}

func put(all map[string]map[int64]string, name string, s series.Sample) {
	if all[name] == nil {
		all[name] = map[int64]string{}
	}
	all[name][s.T] = text(s)
}

func samplesOf(t *testing.T, it chunkenc.Iterator) (all []series.Sample) {
	t.Helper()
	for kind := it.Next(); kind != chunkenc.ValNone; kind = it.Next() {
		s := series.Sample{ST: it.AtST()}
		switch kind {
		case chunkenc.ValFloat:
			s.T, s.V = it.At()
		case chunkenc.ValHistogram:
			s.T, s.H = it.AtHistogram(nil)
		case chunkenc.ValFloatHistogram:
			s.T, s.FH = it.AtFloatHistogram(nil)
		}
		all = append(all, s)
	}
	require.NoError(t, it.Err())
	return all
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

// all returns the samples of a directory, and its losses. It reads ranges that do not align with chunks, blocks or days,
// and keeps so little in memory that the logs go through a file.
func all(t *testing.T, dir string) (got map[string]map[int64]string, lost error) {
	t.Helper()
	d, err := Open(dir)
	require.NoError(t, err)
	r, err := d.NewReader(t.Context(), Options{BufferBytes: 2000, Lost: func(err error) { lost = errors.Join(lost, err) }})
	require.NoError(t, err)
	defer r.Close()
	got = map[string]map[int64]string{}
	const length = 13*hour + 25*minute
	for end := 3 * length; end > 0; end -= length {
		span := series.Span{Mint: end - length, Maxt: end - 1}
		for _, run := range r.Read(t.Context(), span) {
			var last series.Fingerprint
			for s, err := range run.Series {
				require.NoError(t, err)
				require.Equal(t, s.Labels.Fingerprint(), s.Fingerprint)
				require.GreaterOrEqual(t, s.Fingerprint, last)
				last = s.Fingerprint
				for _, one := range samplesOf(t, chunk.NewIterator(s.Chunks)) {
					require.True(t, span.Mint <= one.T && one.T <= span.Maxt)
					put(got, s.Labels.Labels(&labels.ScratchBuilder{}).String(), one)
				}
			}
		}
	}
	return got, lost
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
			require.Greater(t, len(d.Blocks), 3)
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
	require.ErrorContains(t, err, last+": the rest of the segment: at ")

	d, err := Open(dir)
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(d.Blocks[1].Path, "index")))
	got, err = all(t, dir)
	require.ErrorContains(t, err, d.Blocks[1].Path)
	require.ErrorContains(t, err, last)
	require.Len(t, got, len(want))
}

// An error of Relabel or of the context ends the reading, and is not reported as corruption.
func TestReadStops(t *testing.T) {
	dir := t.TempDir()
	fill(t, dir, nil)
	d, err := Open(dir)
	require.NoError(t, err)
	enough := errors.New("enough")
	fail := enough
	opts := Options{
		Relabel: func(ls labels.Labels) (labels.Labels, error) { return ls, fail },
		Lost:    func(err error) { t.Errorf("lost: %v", err) },
	}
	_, err = d.NewReader(t.Context(), opts)
	require.Equal(t, enough, err)

	fail = nil
	r, err := d.NewReader(t.Context(), opts)
	require.NoError(t, err)
	defer r.Close()
	firstError := func(run iter.Seq2[chunk.Series, error]) error {
		for _, err := range run {
			return err
		}
		return nil
	}
	fail = enough
	require.Equal(t, enough, firstError(r.Read(t.Context(), series.Always())[0].Series))
	fail = nil
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, run := range r.Read(ctx, series.Always()) {
		require.ErrorIs(t, firstError(run.Series), context.Canceled)
	}
}

func openPrometheus(t *testing.T, dir string) *tsdb.DB {
	t.Helper()
	db, err := tsdb.Open(dir, promslog.NewNopLogger(), nil, tsdb.DefaultOptions(), nil)
	require.NoError(t, err)
	db.DisableCompactions()
	return db
}

// appendEvery stores a sample of a metric every 15 seconds.
func appendEvery(t *testing.T, db *tsdb.DB, metric string, from, until int64) (ref promstorage.SeriesRef) {
	t.Helper()
	app := db.Appender(t.Context())
	for at := from; at < until; at += 15_000 {
		var err error
		ref, err = app.Append(0, labels.FromStrings("__name__", metric), at, float64(at%977))
		require.NoError(t, err)
	}
	require.NoError(t, app.Commit())
	return ref
}

// A block with only some series of the head does not hide the samples of the others in the WAL.
func TestPartialBlocksKeepTheWAL(t *testing.T) {
	for hint, compact := range map[string]func(*tsdb.DB, promstorage.SeriesRef) error{
		"from-stale-series": func(db *tsdb.DB, _ promstorage.SeriesRef) error { return db.CompactStaleHead() },
		"from-selected-series": func(db *tsdb.DB, ref promstorage.SeriesRef) error {
			return db.CompactSelectedSeries([]promstorage.SeriesRef{ref})
		},
	} {
		t.Run(hint, func(t *testing.T) {
			dir := t.TempDir()
			db := openPrometheus(t, dir)
			appendEvery(t, db, "stays", 2*hour, 3*hour)
			ref := appendEvery(t, db, "ends", 2*hour, 3*hour)
			app := db.Appender(t.Context())
			_, err := app.Append(ref, labels.FromStrings("__name__", "ends"), 3*hour, math.Float64frombits(value.StaleNaN))
			require.NoError(t, err)
			require.NoError(t, app.Commit())
			require.NoError(t, compact(db, ref))
			require.Equal(t, []string{hint}, db.Blocks()[0].Meta().Compaction.Hints)
			appendEvery(t, db, "stays", 3*hour, 5*hour)
			// The WAL still has these samples, but must not bring them back.
			require.NoError(t, db.Delete(t.Context(), 2*hour, 2*hour+minute, labels.MustNewMatcher(labels.MatchEqual, "__name__", "ends")))
			want := answers(t, db)
			require.Len(t, want[`{__name__="stays"}`], 720)
			require.NoError(t, db.Close())

			got, err := all(t, dir)
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
}

// oneBlock returns a directory with a block of two series with four chunks each, and what it has.
func oneBlock(t *testing.T) (block string, want map[string]map[int64]string) {
	t.Helper()
	db := openPrometheus(t, t.TempDir())
	appendEvery(t, db, "a", 2*hour, 3*hour)
	appendEvery(t, db, "b", 2*hour, 4*hour)
	appendEvery(t, db, "a", 3*hour, 4*hour)
	require.NoError(t, db.CompactHead(tsdb.NewRangeHead(db.Head(), 2*hour, 4*hour-1)))
	block, want = db.Blocks()[0].Dir(), answers(t, db)
	require.NoError(t, db.Close())
	return block, want
}

func edit(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, change(b), 0o600))
}

func TestCorruptChunkCostsOnlyItself(t *testing.T) {
	block, want := oneBlock(t)
	edit(t, filepath.Join(block, "chunks", "000001"), func(b []byte) []byte { b[30] ^= 1; return b })
	got, err := all(t, block)
	require.EqualError(t, err, block+`: a chunk of {__name__="a"}, from 1970-01-01T02:00:00Z to 1970-01-01T02:29:45Z: the checksum is wrong`)
	maps.DeleteFunc(want[`{__name__="a"}`], func(at int64, _ string) bool { return at < 2*hour+30*minute })
	require.Equal(t, want, got)
}

func TestTruncatedFiles(t *testing.T) {
	block, want := oneBlock(t)
	edit(t, filepath.Join(block, "chunks", "000001"), func(b []byte) []byte { return b[:len(b)-1] })
	got, err := all(t, block)
	require.ErrorContains(t, err, `a chunk of {__name__="b"}, from 1970-01-01T03:30:00Z to 1970-01-01T03:59:45Z: it extends beyond the end`)
	maps.DeleteFunc(want[`{__name__="b"}`], func(at int64, _ string) bool { return at >= 3*hour+30*minute })
	require.Equal(t, want, got)

	for _, name := range []string{"index", "tombstones"} {
		edit(t, filepath.Join(block, name), func(b []byte) []byte { return b[:8] })
		got, err = all(t, block)
		require.ErrorContains(t, err, "the whole block, from 1970-01-01T02:00:00Z to 1970-01-01T03:59:59Z: read its "+name)
		require.Empty(t, got)
	}
}

// A time range in meta.json that is too narrow does not lose samples silently.
func TestNarrowedTimeRange(t *testing.T) {
	block, _ := oneBlock(t)
	edit(t, filepath.Join(block, metaName), func(b []byte) []byte { return bytes.Replace(b, []byte("14400000"), []byte("10800000"), 1) })
	got, err := all(t, block)
	require.ErrorContains(t, err, `set "minTime" to 7200000 and "maxTime" to 14385001`)
	require.Len(t, got[`{__name__="a"}`], 240)
}

// The index of an old Prometheus may have a wider time range for a chunk than its samples.
func TestChunkNarrowerThanItsIndexEntry(t *testing.T) {
	var b chunk.Builder
	for _, at := range []int64{20, 30} {
		require.NoError(t, b.Append(series.Sample{T: at, V: 1}))
	}
	want := b.Close(nil)[0]
	got, err := new(Converter).Convert(chunkenc.EncXOR, want.Data, chunks.Meta{MinTime: 10, MaxTime: 40})
	require.NoError(t, err)
	require.Equal(t, want, got)
	_, err = new(Converter).Convert(chunkenc.EncXOR, want.Data, chunks.Meta{MinTime: 25, MaxTime: 40})
	require.ErrorIs(t, err, chunk.ErrCorrupt)
}

// The labels of Thanos are added to the series of blocks and of the WAL, except internal ones and those that a series has.
func TestExternalLabels(t *testing.T) {
	block, _ := oneBlock(t)
	dir := filepath.Dir(block)
	db := openPrometheus(t, dir)
	app := db.Appender(t.Context())
	_, err := app.Append(0, labels.FromStrings("__name__", "c", "site", "own"), 5*hour, 1)
	require.NoError(t, err)
	require.NoError(t, app.Commit())
	require.NoError(t, db.Close())
	edit(t, filepath.Join(block, metaName), func(b []byte) []byte {
		return append([]byte(`{"thanos": {"labels": {"site": "east", "replica": "0", "__org_id__": "x", "none": ""}},`), b[1:]...)
	})
	got, err := all(t, dir)
	require.NoError(t, err)
	require.Equal(t, []string{
		`{__name__="a", replica="0", site="east"}`, `{__name__="b", replica="0", site="east"}`, `{__name__="c", replica="0", site="own"}`,
	}, slices.Sorted(maps.Keys(got)))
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
	require.Equal(t, ErrNone, err, "an empty block is not finished")
	require.NoError(t, os.WriteFile(filepath.Join(b, "index"), nil, 0o600))
	d, err := Open(dir)
	require.NoError(t, err)
	require.ErrorContains(t, errors.Join(d.Broken...), filepath.Join(b, "meta.json"), "a block with data is not skipped silently")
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
		path := filepath.Join(d.Blocks[0].Path, file)
		whole, err := os.ReadFile(path)
		require.NoError(t, err)
		for range 40 {
			at := random.IntN(len(whole))
			require.NoError(t, os.WriteFile(path, slices.Concat(whole[:at], []byte{whole[at] ^ 1<<random.IntN(8)}, whole[at+1:]), 0o600))
			got, err := all(t, dir)
			if err == nil {
				require.Equal(t, want, got, "%s: byte %d", file, at)
				continue
			}
			found++
			require.ErrorContains(t, err, d.Blocks[0].Path)
		}
		require.NoError(t, os.WriteFile(path, whole, 0o600))
	}
	require.Greater(t, found, 40)
}
