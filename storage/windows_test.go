package storage

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

const movedSeries, movedDays = 4, 5

// movedMonth returns a DB with some days of a downsampled month, in one part for the even series and one for the odd ones.
func movedMonth(t *testing.T) *DB {
	opts := Options{Tiers: fiveMinutes(century)}
	opts.Events.Damaged = func(i integrity.Damage) { t.Errorf("part %s counts as damaged", i.Part) }
	db := run(t, vfs.NewMem(), opts).DB
	for rest := range 2 {
		_, err := db.Backfill(t.Context(), someDays(movedSeries, midnight, movedDays, time.Minute, func(i int) bool { return i%2 == rest }), nil)
		require.NoError(t, err)
	}
	require.Len(t, db.parts.snapshot(), 2)
	return db
}

// byDays selects the series whose number matches a pattern, for a query at steps of days.
func byDays(pattern string) series.Selector {
	m := labels.MustNewMatcher(labels.MatchRegexp, "i", pattern)
	return series.Selector{Mint: midnight, Maxt: monthEnd(midnight), Days: true, Matchers: []*labels.Matcher{m}}
}

// selected describes the windows of a selection.
type selected struct {
	width   int64
	samples int64 // that went into them
}

const samplesPerDay = 24 * 60

func selectByDays(t *testing.T, db *DB, pattern string) (got selected) {
	found, err := db.selectSeries(t.Context(), byDays(pattern), true)
	require.NoError(t, err)
	for _, s := range found {
		n, err := floatSamples(s.Chunks)
		require.NoError(t, err)
		got = selected{width: max(got.width, chunk.Coarsest(s.Chunks)), samples: got.samples + n}
	}
	return got
}

// deleteAnHour deletes whole windows of a series, which hold 60 samples.
func deleteAnHour(t *testing.T, db *DB, i string) {
	require.NoError(t, db.Delete(t.Context(), midnight+hour+1, midnight+2*hour, equal("i", i)))
}

func TestDeletionTurnsOffDailyWindowsOnlyForItsSeries(t *testing.T) {
	const whole = movedDays * samplesPerDay
	db := movedMonth(t)
	estimate := func(pattern string) int64 {
		n, err := db.EstimateBytes(t.Context(), byDays(pattern))
		require.NoError(t, err)
		return n
	}
	narrow := estimate("0") // Parts that overlap are not read by days.
	require.NoError(t, db.Downsample(t.Context()))
	daily := estimate("0")
	require.Greater(t, narrow, 10*daily)

	deleteAnHour(t, db, "0")
	require.Equal(t, selected{dayMillis, 2 * whole}, selectByDays(t, db, "1|2"))
	require.Equal(t, selected{windowWidth, 2*whole - 60}, selectByDays(t, db, "0|1"))
	require.Equal(t, daily, estimate("1"))
	require.Greater(t, estimate("0"), 10*daily)

	// The tombstone stays, but does not apply to the new part.
	require.NoError(t, runJob(t.Context(), db, monthJob()))
	require.Equal(t, selected{dayMillis, whole - 60}, selectByDays(t, db, "0"))
	require.Less(t, estimate("0"), 2*daily)

	erase := chunk.Correction{Fingerprint: series.Labels(key("1")).Fingerprint(), Mint: midnight, Maxt: midnight, Step: 1}
	encoded, _, err := chunk.Corrections{erase}.Encode(math.MaxInt)
	require.NoError(t, err)
	require.NoError(t, db.Correct(t.Context(), 0, encoded))
	require.Equal(t, windowWidth, selectByDays(t, db, "1").width)
	require.Equal(t, dayMillis, selectByDays(t, db, "2").width)
}

func TestMergeOfAMonthCopiesOnlyUnchangedSeries(t *testing.T) {
	const whole = movedDays * samplesPerDay
	db := movedMonth(t)
	deleteAnHour(t, db, "0")
	require.NoError(t, db.Expire(t.Context(), expiry.History{{Number: 1, Rules: expiry.Rules{keepFor(1, "i", "1")}, Today: midnight + 2*dayMillis}}))
	require.NoError(t, db.Expire(t.Context(), nil))
	_, err := db.Backfill(t.Context(), someDays(movedSeries, midnight+movedDays*dayMillis, 1, time.Minute, func(i int) bool { return i == 2 }), nil)
	require.NoError(t, err)
	want, inputs := readAll(t, db), db.parts.snapshot()

	var finished []string
	job := rewriteJob{inputs: inputs, as: inputs[0].Meta().Part}
	job.finish = func(s chunk.Series) (_, _ []chunk.Chunk, _ error) {
		finished = append(finished, string(s.Labels.Get("i")))
		return finisherOf(job.as.Tier)(s)
	}
	require.NoError(t, db.withRewriting(t.Context(), func() error {
		_, err := db.rewriter.rewrite(t.Context(), job)
		return err
	}))

	require.ElementsMatch(t, []string{"0", "1", "2"}, finished)
	require.Equal(t, want, readAll(t, db))
	for i, samples := range map[string]int64{"0": whole - 60, "1": whole - samplesPerDay, "2": whole + samplesPerDay, "3": whole} {
		require.Equal(t, selected{dayMillis, samples}, selectByDays(t, db, i), "series %s", i)
	}
}

func TestMergeReplacesDamagedDailyWindows(t *testing.T) {
	db := movedMonth(t)
	require.NoError(t, block.Drop(t.Context(), db.store, db.parts.snapshot()[1].days.Meta().Part))

	require.ErrorIs(t, db.Downsample(t.Context()), block.ErrCorrupt)
	require.NoError(t, db.Downsample(t.Context()))
	require.Equal(t, selected{dayMillis, movedSeries * movedDays * samplesPerDay}, selectByDays(t, db, ".*"))
}

func TestMergeToWiderWindowsCopiesNothing(t *testing.T) {
	db, job := movedMonth(t), monthJob()
	job.width = hour
	require.NoError(t, runJob(t.Context(), db, job))

	found, err := db.selectSeries(t.Context(), series.Selector{Mint: job.start, Maxt: job.end}, true)
	require.NoError(t, err)
	require.Equal(t, hour, chunk.Coarsest(found[0].Chunks))
}

func TestPackStartsDownsamplesSeriesOfAMergedMonth(t *testing.T) {
	// The series has a sample in each minute of two days, with a start timestamp.
	db := run(t, oldDisk(t, "unpacked-starts"), Options{Tiers: fiveMinutes(century)}).DB
	require.Zero(t, selectByDays(t, db, "0").width)

	require.NoError(t, db.PackStarts(t.Context()))
	require.Equal(t, selected{dayMillis, 2 * samplesPerDay}, selectByDays(t, db, "0"))
}

// downsampledDay returns a store with one series, which has a sample every 15 s of a downsampled day.
func downsampledDay(t *testing.T, sample func(i int64) series.Sample) *running {
	t.Helper()
	db := run(t, vfs.NewMem(), Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(year)})
	var b chunk.Builder
	for i := range dayMillis / 15_000 {
		s := sample(i)
		s.T = midnight + 7000 + i*15_000
		require.NoError(t, b.Append(s))
	}
	ls := series.FromStrings("__name__", "m")
	_, err := db.Import(context.Background(), chunk.SetOf([]chunk.Series{{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: b.Close(nil)}}))
	require.NoError(t, err)
	db.maintain(midnight + 4*dayMillis)
	return db
}

func selectChunks(t *testing.T, db *running, sel series.Selector) []chunk.Chunk {
	t.Helper()
	set, err := db.Select(context.Background(), sel)
	require.NoError(t, err)
	defer set.Close()
	require.True(t, set.Next())
	return set.At().Chunks
}

// A selection has the width of downsampled histograms, and both ends of each window that it touches.
func TestSelectDownsampledHistograms(t *testing.T) {
	const change = 1010 // in the middle of a window, where a float histogram begins another chunk
	db := downsampledDay(t, func(i int64) series.Sample {
		h := &histogram.Histogram{Schema: 1, Count: uint64(i), Sum: float64(i), PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []int64{i}}
		if i >= change {
			return series.Sample{FH: h.ToFloat(nil)}
		}
		return series.Sample{H: h}
	})
	at := midnight + change*15_000
	chunks := selectChunks(t, db, series.Selector{Mint: at, Maxt: at})
	require.Len(t, chunks, 2)
	require.Less(t, chunks[0].MaxT, at)
	require.Greater(t, chunks[1].MinT, at)
	for _, c := range chunks {
		require.Equal(t, chunk.Thinned, c.Enc)
		require.EqualValues(t, 5, c.WindowMinutes)
	}
	require.Len(t, selectChunks(t, db, series.Selector{Mint: at + windowWidth, Maxt: at + windowWidth}), 1)
	require.Len(t, selectChunks(t, db, series.Selector{Mint: at - windowWidth, Maxt: at - windowWidth}), 1)
}

// The increase of a counter in a crash loop is estimated from narrow windows, not from that of its day.
func TestSelectCrashLoop(t *testing.T) {
	db := downsampledDay(t, func(i int64) series.Sample { return series.Sample{V: float64(i % 8)} })
	sel := series.Selector{Mint: midnight, Maxt: midnight + dayMillis, Days: true}
	require.Equal(t, dayMillis, selectChunks(t, db, sel)[0].Width())
	sel.Counters = true
	require.Equal(t, windowWidth, selectChunks(t, db, sel)[0].Width())
}
