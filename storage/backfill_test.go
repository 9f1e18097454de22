package storage

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// december is the start of the month after midnight.
var december = monthEnd(midnight)

// dueBy returns options with which the days that end by a time are due for downsampling to five minutes.
func dueBy(end int64) Options {
	return Options{Retention: time.Since(time.UnixMilli(end+12*hour)) - downsampleAfter, Tiers: fiveMinutes(century)}
}

func named(name string) series.Labels { return series.FromStrings("__name__", name, "job", "test") }

// floats returns a sample for each step from start to before end. The values depend only on the time.
func floats(start, end, step int64) (all []series.Sample) {
	for at := start; at < end; at += step {
		all = append(all, series.Sample{T: at, V: float64(at / 1000 % 977)})
	}
	return all
}

// histograms is floats for a counter histogram that is reset now and then.
func histograms(start, end, step int64) []series.Sample {
	all := floats(start, end, step)
	for i, s := range all {
		n := s.T / 1000 % 9973
		all[i] = series.Sample{T: s.T, H: storagetest.Histogram(map[int]int64{1: n + 1, 2: 2*n + 1}, 0, float64(n))}
	}
	return all
}

// encoded returns a series with the samples, downsampled unless width is 0.
func encoded(t testing.TB, ls series.Labels, samples []series.Sample, width int64) chunk.Series {
	t.Helper()
	var b chunk.Builder
	for _, s := range samples {
		require.NoError(t, b.Append(s))
	}
	chunks := b.Close(nil)
	if width > 0 {
		var err error
		chunks, err = chunk.Downsample(nil, chunks, width)
		require.NoError(t, err)
		for i := range chunks {
			if chunks[i].Enc == chunk.Thinned {
				chunks[i].WindowMinutes = uint16(width / 60_000)
			}
		}
	}
	return chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks}
}

func sortedSeries(all ...chunk.Series) []chunk.Series {
	return slices.SortedFunc(slices.Values(all), func(a, b chunk.Series) int {
		return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels)
	})
}

func (r *running) backfill(t testing.TB, all ...chunk.Series) ImportInfo {
	t.Helper()
	info, err := r.Backfill(t.Context(), sortedSeries(all...), nil)
	require.NoError(t, err)
	return info
}

// write appends samples through the log.
func (r *running) write(t testing.TB, ls series.Labels, samples []series.Sample) {
	t.Helper()
	refs, err := r.Refs(t.Context(), nil, []series.Labels{ls})
	require.NoError(t, err)
	f := &frame.Frame{}
	for _, s := range samples {
		if s.H != nil {
			f.Histograms = append(f.Histograms, frame.Histogram{Ref: refs[0], T: s.T, H: s.H})
		} else {
			f.Refs, f.Times, f.Values = append(f.Refs, refs[0]), append(f.Times, s.T), append(f.Values, s.V)
		}
	}
	put(t, r.DB, f)
}

// chunks returns the chunks of a series as a query sees them.
func (r *running) chunks(t testing.TB, ls series.Labels) []chunk.Chunk {
	t.Helper()
	all, err := r.selectSeries(t.Context(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64}, true)
	require.NoError(t, err)
	chunks, err := chunk.Separate(chunksOf(all, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}))
	require.NoError(t, err)
	chunks, err = chunk.Settle(chunks)
	require.NoError(t, err)
	return chunks
}

// samplesIn returns the samples of the chunks that have a resolution, or of all if that is negative.
func samplesIn(t testing.TB, chunks []chunk.Chunk, resolution int64) (all []series.Sample) {
	t.Helper()
	it := chunk.NewIterator(slices.DeleteFunc(slices.Clone(chunks), func(c chunk.Chunk) bool {
		return resolution >= 0 && c.Resolution() != resolution
	}))
	for it.Next() != chunkenc.ValNone {
		all = append(all, it.Sample())
	}
	require.NoError(t, it.Err())
	return all
}

func requireSamples(t testing.TB, want, got []series.Sample) {
	t.Helper()
	for i := range min(len(want), len(got)) {
		if want[i].T != got[i].T || series.CompareValues(want[i], got[i]) != 0 {
			require.Equal(t, want[i], got[i], "sample %d", i)
		}
	}
	require.Equal(t, len(want), len(got), "number of samples")
}

func between(all []series.Sample, start, end int64) []series.Sample {
	return slices.DeleteFunc(slices.Clone(all), func(s series.Sample) bool { return s.T < start || s.T >= end })
}

// aggregate is what must be known of the floats in a window, whether they are stored raw or not.
type aggregate struct {
	count            int32
	first, last      int64
	least, most, sum float64
}

type aggregates map[int64]aggregate

func (as aggregates) add(width int64, w chunk.Window) {
	if w.Count == 0 || value.IsStaleNaN(w.First) {
		return
	}
	end := chunk.WindowEnd(w.FirstT, width)
	a, ok := as[end]
	if !ok {
		a = aggregate{first: w.FirstT, least: w.Least, most: w.Most}
	}
	as[end] = aggregate{a.count + w.Count, min(a.first, w.FirstT), max(a.last, w.LastT), min(a.least, w.Least), max(a.most, w.Most), a.sum + w.Sum}
}

func aggregated(samples []series.Sample, width int64) aggregates {
	as := aggregates{}
	for _, s := range samples {
		as.add(width, chunk.Window{FirstT: s.T, LastT: s.T, First: s.V, Least: s.V, Most: s.V, Sum: s.V, Count: 1})
	}
	return as
}

// requireAggregates checks that the chunks stand for exactly these floats.
func requireAggregates(t testing.TB, want []series.Sample, chunks []chunk.Chunk, width int64) {
	t.Helper()
	got := aggregated(samplesIn(t, chunks, 0), width)
	for _, c := range chunks {
		if c.Enc == chunk.Windows {
			ws, err := chunk.AppendWindows(nil, c)
			require.NoError(t, err)
			for _, w := range ws {
				got.add(width, w)
			}
		}
	}
	expected := aggregated(want, width)
	for end, a := range expected {
		if a != got[end] {
			require.Equal(t, a, got[end], "window that ends at %s", time.UnixMilli(end).UTC())
		}
	}
	require.Equal(t, len(expected), len(got), "number of windows")
}

// requireEnds checks that the chunks have only these histograms, and the first and the last one of each window.
func requireEnds(t testing.TB, want []series.Sample, chunks []chunk.Chunk, width int64) {
	t.Helper()
	got := samplesIn(t, chunks, -1)
	for i, s := range want {
		if len(got) > 0 && got[0].T == s.T {
			require.Zero(t, series.CompareValues(s, got[0]))
			got = got[1:]
			continue
		}
		end := chunk.WindowEnd(s.T, width)
		inner := i > 0 && i < len(want)-1 && chunk.WindowEnd(want[i-1].T, width) == end && want[i+1].T <= end
		require.True(t, inner, "the histogram at %s is missing", time.UnixMilli(s.T).UTC())
	}
	require.Empty(t, got)
}

// Series arrive in random pieces and order: raw, downsampled or through the log, and partly twice. The days are a month that is
// due, a day that is due, and a day that is not.
func TestBackfillRandomly(t *testing.T) {
	testenv.Slow(t)
	seeds := uint64(6)
	if *thorough {
		seeds = 300
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { backfillRandomly(t, rand.New(rand.NewPCG(seed, 38))) })
	}
}

func backfillRandomly(t *testing.T, r *rand.Rand) {
	start, due, end := december-dayMillis-5*hour, december+dayMillis, december+dayMillis+7*hour
	offset := r.Int64N(2) * r.Int64N(30_000)
	source := [][]series.Sample{
		floats(start+offset, end, 30_000), floats(start+offset, end, 50_000), floats(start+offset, end, 240_000),
		histograms(start+offset, end, 30_000),
	}
	for range 40 {
		source[1][r.IntN(len(source[1]))].V = math.Float64frombits(value.StaleNaN)
	}
	name := func(i int) series.Labels { return named(fmt.Sprint("m", i)) }
	borders := []int64{start}
	for at := start; at < end; borders = append(borders, at) {
		at += hour + r.Int64N(9*hour)
	}

	disk := vfs.NewMem()
	db := run(t, disk, dueBy(due))
	var requests [][]chunk.Series
	sent := make([]bool, len(borders))
	for _, n := range r.Perm(len(borders) - 1) {
		from, to, how := borders[n], borders[n+1], r.IntN(4)
		if sent[n] = true; how > 1 && n > 0 && sent[n-1] {
			from -= r.Int64N(hour / 2)
		}
		if how > 1 && sent[n+1] {
			to += r.Int64N(hour / 2)
		}
		var request []chunk.Series
		for i, all := range source {
			switch piece := between(all, from, to); {
			case len(piece) == 0:
			case how == 0:
				db.write(t, name(i), piece)
			case how == 1 && to <= due:
				request = append(request, encoded(t, name(i), piece, windowWidth))
			default:
				request = append(request, encoded(t, name(i), piece, 0))
			}
		}
		requests = append(requests, request)
		db.backfill(t, request...)
		require.Zero(t, db.backfill(t, request...), "the same request again")
		switch r.IntN(6) {
		case 0:
			require.NoError(t, db.Seal(t.Context()))
		case 1:
			require.NoError(t, db.Downsample(t.Context()))
		case 2:
			db.stop()
			db = run(t, disk, dueBy(due))
		}
	}
	check := func() {
		for i, all := range source {
			chunks := db.chunks(t, name(i))
			requireSamples(t, between(all, due, math.MaxInt64), between(samplesIn(t, chunks, 0), due, math.MaxInt64))
			if all[0].H != nil {
				requireEnds(t, all, chunks, windowWidth)
			} else {
				requireAggregates(t, all, chunks, windowWidth)
			}
		}
		for _, request := range requests {
			require.Zero(t, db.backfill(t, request...), "an earlier request again")
		}
	}
	check()
	require.NoError(t, db.Seal(t.Context()))
	require.NoError(t, db.Downsample(t.Context()))
	require.Equal(t, []keys.Tier{keys.M5, keys.M5, keys.Raw}, db.tiers())
	check()
}

func TestBackfillDownsamplesOnTheWayIn(t *testing.T) {
	disk, opts := vfs.NewMem(), dueBy(december+2*dayMillis)
	db := run(t, disk, opts)
	all := floats(december-3*dayMillis+7000, december+3*dayMillis, 30_000)
	require.Equal(t, 4, db.backfill(t, encoded(t, named("m"), all, 0)).Parts)
	require.NotZero(t, db.format.features&withWindows)
	db.stop()
	db = run(t, disk, opts)
	require.Equal(t, []keys.Tier{keys.M5, keys.M5, keys.M5, keys.Raw}, db.tiers())
	for i, start := range []int64{monthOf(midnight), december, december + dayMillis, december + 2*dayMillis} {
		require.Equal(t, start, db.parts.snapshot()[i].Meta().Part.Start)
	}
	requireAggregates(t, all, db.chunks(t, named("m")), windowWidth)
	days, err := db.selectSeries(t.Context(), series.Selector{Mint: 0, Maxt: december + 2*dayMillis - 1, Days: true}, true)
	require.NoError(t, err)
	require.Empty(t, slices.DeleteFunc(slices.Clone(days[0].Chunks), func(c chunk.Chunk) bool { return c.Width() == dayMillis }))
	requireAggregates(t, between(all, 0, december+2*dayMillis), days[0].Chunks, dayMillis)
}

func TestBackfillStaysRaw(t *testing.T) {
	own, theirs := floats(midnight, midnight+dayMillis, 60_000), floats(midnight+20_000, midnight+dayMillis, 60_000)
	t.Run("among raw samples", func(t *testing.T) {
		db := run(t, vfs.NewMem(), dueBy(december))
		db.write(t, named("m"), own)
		db.backfill(t, encoded(t, named("m"), theirs, 0), encoded(t, named("other"), theirs, 0))
		require.Equal(t, []keys.Tier{keys.M5, keys.Raw}, db.tiers())
		require.NoError(t, db.Downsample(t.Context()))
		requireAggregates(t, slices.Concat(own, theirs), db.chunks(t, named("m")), windowWidth)
	})
	t.Run("while the clock may be wrong", func(t *testing.T) {
		db := run(t, vfs.NewMem(), dueBy(december))
		db.write(t, named("m"), own)
		db.Maintain(t.Context(), time.Now())
		db.backfill(t, encoded(t, named("other"), floats(midnight, midnight+2*dayMillis, 30_000), 0))
		requireSamples(t, floats(midnight, midnight+dayMillis, 30_000), samplesIn(t, db.chunks(t, named("other")), 0))
		require.Equal(t, midnight+dayMillis, db.parts.snapshot()[len(db.tiers())-1].Meta().Part.Start, "the next day has a part of its own")
	})
}

// Windows fill the time around and between the node's own samples, which keep their resolution.
func TestBackfillOfWindowsBesideRawSamples(t *testing.T) {
	for name, generate := range map[string]func(start, end, step int64) []series.Sample{"floats": floats, "histograms": histograms} {
		t.Run(name, func(t *testing.T) {
			disk, opts, ls := vfs.NewMem(), Options{Retention: century}, named("m")
			db := run(t, disk, opts)
			const minute = 60_000
			all := generate(midnight+7000, midnight+2*dayMillis, 15_000)
			at := midnight + 10*hour
			own := slices.Concat(between(all, at+2*minute, at+10*minute), between(all, at+30*minute, at+40*minute))
			db.write(t, ls, own)
			require.Equal(t, 2, db.backfill(t, encoded(t, ls, all, windowWidth)).Parts)
			rest := slices.Concat(between(all, 0, at), between(all, at+10*minute, at+30*minute), between(all, at+40*minute, math.MaxInt64))
			for range 2 {
				chunks := db.chunks(t, ls)
				requireSamples(t, own, samplesIn(t, chunks, 0))
				requireSamples(t, samplesIn(t, encoded(t, ls, rest, windowWidth).Chunks, -1), samplesIn(t, chunks, windowWidth))
				if all[0].H == nil {
					requireAggregates(t, slices.Concat(own, rest), chunks, windowWidth)
				}
				require.Zero(t, db.backfill(t, encoded(t, ls, all, windowWidth)))
				require.NoError(t, db.Seal(t.Context()))
				db.stop()
				db = run(t, disk, opts)
			}
			require.Equal(t, []keys.Tier{keys.Raw, keys.Raw}, db.tiers())
			require.NotZero(t, db.format.features&withWindows)
			db.maintain(midnight + dayMillis + century.Milliseconds())
			require.Equal(t, []keys.Tier{keys.Raw}, db.tiers(), "the first day has expired")
		})
	}
}

// importers are the ways to store a set.
var importers = map[string]func(t *testing.T, db *running, all ...chunk.Series){
	"backfill": func(t *testing.T, db *running, all ...chunk.Series) { db.backfill(t, all...) },
	"import": func(t *testing.T, db *running, all ...chunk.Series) {
		_, err := db.Import(t.Context(), chunk.SetOf(sortedSeries(all...)))
		require.NoError(t, err)
	},
	"mend": func(t *testing.T, db *running, all ...chunk.Series) {
		_, err := db.Mend(t.Context(), chunk.SetOf(sortedSeries(all...)), series.Selector{Mint: 0, Maxt: math.MaxInt64})
		require.NoError(t, err)
	},
}

// Windows of an hour keep their width in a tier of five minutes, and widen nothing else.
func TestImportsOfWiderWindows(t *testing.T) {
	for name, store := range importers {
		t.Run(name, func(t *testing.T) {
			disk, opts := vfs.NewMem(), dueBy(december)
			db := run(t, disk, opts)
			from, to := midnight+8*hour, midnight+11*hour
			source := map[string][]series.Sample{
				"f": floats(midnight+7000, midnight+dayMillis, 30_000), "h": histograms(midnight+7000, midnight+dayMillis, 30_000),
			}
			for name, all := range source {
				db.write(t, named(name), between(all, from, to))
			}
			require.NoError(t, db.Downsample(t.Context()))
			around := func(name string) []series.Sample {
				return slices.Concat(between(source[name], 0, from), between(source[name], to, math.MaxInt64))
			}
			store(t, db, encoded(t, named("f"), around("f"), hour), encoded(t, named("h"), around("h"), hour))
			check := func() {
				for name, all := range source {
					ls := named(name)
					chunks := db.chunks(t, ls)
					requireSamples(t, samplesIn(t, encoded(t, ls, around(name), hour).Chunks, -1), samplesIn(t, chunks, hour))
					requireSamples(t, samplesIn(t, encoded(t, ls, between(all, from, to), windowWidth).Chunks, -1), samplesIn(t, chunks, windowWidth))
				}
				requireAggregates(t, source["f"], db.chunks(t, named("f")), hour)
			}
			check()
			require.NoError(t, db.Downsample(t.Context()))
			require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
			db.stop()
			db = run(t, disk, opts)
			require.NotZero(t, db.format.features&withWidths)
			check()
			require.NoError(t, db.Delete(t.Context(), midnight+2*hour+600_000, midnight+2*hour+700_000, equal("__name__", "h")))
			require.NoError(t, db.CleanTombstones(t.Context()))
			check()
		})
	}
}

// Downsampled histograms that fill a gap stay downsampled, and the two halves of a window are joined.
func TestImportsOfPartialWindows(t *testing.T) {
	for name, store := range importers {
		t.Run(name, func(t *testing.T) {
			db := run(t, vfs.NewMem(), dueBy(december))
			f, h := floats(midnight+7000, midnight+6*hour, 15_000), histograms(midnight+7000, midnight+6*hour, 15_000)
			half := midnight + 3*hour + 200_000
			db.write(t, named("f"), between(f, 0, half))
			db.write(t, named("h"), between(h, 0, half))
			require.NoError(t, db.Downsample(t.Context()))
			store(t, db, encoded(t, named("f"), between(f, half, december), windowWidth), encoded(t, named("h"), h, windowWidth))
			require.NoError(t, db.Downsample(t.Context()))
			requireAggregates(t, f, db.chunks(t, named("f")), windowWidth)
			requireEnds(t, h, db.chunks(t, named("h")), windowWidth)
			require.Empty(t, samplesIn(t, db.chunks(t, named("h")), 0))
		})
	}
}

// Samples on both sides of those in a window replace it together with these.
func TestBackfillAroundAWindow(t *testing.T) {
	db := run(t, vfs.NewMem(), dueBy(december))
	all := floats(midnight+7000, midnight+hour, 10_000)
	db.backfill(t, encoded(t, named("m"), all[5:25], 0))
	db.backfill(t, encoded(t, named("m"), all, 0))
	requireAggregates(t, all, db.chunks(t, named("m")), windowWidth)
}

func TestBackfillRejectsUnknownWidths(t *testing.T) {
	db := run(t, vfs.NewMem(), dueBy(december))
	_, err := db.Backfill(t.Context(), sortedSeries(encoded(t, named("m"), floats(midnight, midnight+hour, 15_000), 7*60_000)), nil)
	require.ErrorContains(t, err, "windows of 420000 ms")
	require.Empty(t, db.tiers())
}

func TestBackfillAfterADeletion(t *testing.T) {
	for name, opts := range map[string]Options{"raw": {Retention: century}, "windows": dueBy(december)} {
		t.Run(name, func(t *testing.T) {
			disk, all := vfs.NewMem(), floats(midnight+7000, midnight+dayMillis, 30_000)
			db := run(t, disk, opts)
			db.write(t, named("m"), all)
			require.NoError(t, db.Downsample(t.Context()))
			deleted := series.Span{Mint: midnight + 2*hour + 100_000, Maxt: midnight + 5*hour}
			require.NoError(t, db.Delete(t.Context(), deleted.Mint, deleted.Maxt, equal("__name__", "m")))
			stamp, _, err := db.Changes(t.Context(), changes.Stamp{})
			require.NoError(t, err)
			require.Less(t, db.backfill(t, encoded(t, named("m"), all, 0)).Samples, int64(361), "only what was deleted")
			stamp, changed, err := db.Changes(t.Context(), stamp)
			require.NoError(t, err)
			require.True(t, slices.ContainsFunc(changed, func(s series.Span) bool { return s.Mint <= deleted.Mint+30_000 && s.Maxt >= deleted.Maxt-30_000 }))
			db.backfill(t, encoded(t, named("m"), all, 0))
			_, changed, err = db.Changes(t.Context(), stamp)
			require.NoError(t, err)
			require.Empty(t, changed)
			restart := func() error { db.stop(); db = run(t, disk, opts); return nil }
			for _, step := range []func() error{
				restart, func() error { return db.Seal(t.Context()) }, func() error { return db.Downsample(t.Context()) },
				func() error { return db.CleanTombstones(t.Context()) }, restart,
			} {
				require.NoError(t, step())
				requireAggregates(t, all, db.chunks(t, named("m")), windowWidth)
			}
		})
	}
}

// The node's samples are compared in pieces that fit the limit, down to single series.
func TestBackfillInPieces(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	all := floats(midnight, midnight+hour, 30_000)
	var own, theirs []chunk.Series
	for i := range 300 {
		ls := series.FromStrings("__name__", fmt.Sprint("m|(", i%7), "i", fmt.Sprint(i))
		own, theirs = append(own, encoded(t, ls, all[:100], 0)), append(theirs, encoded(t, ls, all, 0))
	}
	db.backfill(t, own...)
	var info ImportInfo
	b, err := db.newBackfill(&info, time.Now(), importRules())
	require.NoError(t, err)
	_, used, err := b.own(t.Context(), b.periodOf(midnight), theirs, compareBytes)
	require.NoError(t, err)
	_, _, err = b.own(t.Context(), b.periodOf(midnight), theirs, used/2)
	require.ErrorIs(t, err, errTooMuch)
	for i, limit := range []int64{used / 2, 1} {
		b.limit = limit
		require.NoError(t, b.run(t.Context(), sortedSeries(theirs[i*150:][:150]...)))
		require.Equal(t, int64((i+1)*150*len(all[100:])), info.Samples)
	}
}

// A request reads nothing of series that other requests of the same import have stored, even though they share its shards.
func TestBackfillReadsOnlyItsSeries(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	one := encoded(t, named("m"), floats(midnight, midnight+hour, 600_000), 0)
	var requests [2][]chunk.Series
	for i := range 4000 {
		one.Labels = series.FromStrings("__name__", "m", "a", fmt.Sprint("(", i/100), "b", fmt.Sprint(i%100))
		one.Fingerprint = one.Labels.Fingerprint()
		requests[i/2000] = append(requests[i/2000], one)
	}
	db.backfill(t, requests[0]...)
	b, err := db.newBackfill(&ImportInfo{}, time.Now(), importRules())
	require.NoError(t, err)
	for i, want := range []int{2000, 0} {
		own, _, err := b.own(t.Context(), b.periodOf(midnight), requests[i], compareBytes)
		require.NoError(t, err)
		require.Equal(t, want, len(own))
	}
}

// A sparse chunk becomes a part for each day with samples, in several steps.
func TestBackfillOfManyDays(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: century})
	all := floats(midnight-3*(backfillParts+5)*dayMillis, midnight, 3*dayMillis)
	require.Equal(t, len(all), db.backfill(t, encoded(t, named("m"), all, 0)).Parts)
	require.Len(t, slices.CompactFunc(slices.Clone(db.parts.snapshot()), func(a, b *part) bool { return a.Meta().Part.Seq == b.Meta().Part.Seq }), 2)
	requireSamples(t, all, samplesIn(t, db.chunks(t, named("m")), 0))
}

// After a power loss at any operation a backfill can be repeated, and once it has returned nothing is lost.
func TestBackfillCrashes(t *testing.T) {
	disk, opts := crashfs.New(), dueBy(december)
	var mu sync.Mutex
	var crashes []*crashfs.Disk
	armed, r := false, rand.New(rand.NewPCG(1, 2))
	db := run(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if armed && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && (*thorough || r.IntN(3) == 0) {
			crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * r.IntN(3), RNG: r}))
		}
		return nil
	})), opts)
	arm := func(on bool) {
		mu.Lock()
		defer mu.Unlock()
		armed = on
	}
	all := floats(december-3*hour, december+3*hour, 30_000)
	request := encoded(t, named("m"), all, 0)
	arm(true)
	db.backfill(t, request)
	arm(false)
	require.NotEmpty(t, crashes)
	for i, fs := range append(crashes, disk.CrashClone(vfs.CrashCloneCfg{})) {
		after := run(t, fs, opts)
		require.Contains(t, [][]keys.Tier{nil, {keys.M5, keys.Raw}}, after.tiers())
		if parts := after.parts.snapshot(); len(parts) > 0 {
			require.NotNil(t, parts[0].days)
			require.NotZero(t, after.format.features&withWindows)
		}
		if info := after.backfill(t, request); i == len(crashes) {
			require.Zero(t, info)
		}
		requireAggregates(t, all, after.chunks(t, named("m")), windowWidth)
		after.stop()
	}
}

// While requests keep arriving a day or month is merged when it has doubled, and once more when they have stopped.
func TestBackfillIsMergedRarely(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		opts Options
		day  int64
	}{
		"day":   {Options{Retention: century}, midnight},
		"month": {dueBy(december), midnight},
		"today": {Options{Retention: century}, floor(time.Now().UnixMilli(), dayMillis) + dayMillis},
	} {
		t.Run(name, func(t *testing.T) {
			db, now := run(t, vfs.NewMem(), c.opts), time.Now()
			db.maintain(now.UnixMilli())
			merges := func() float64 { return testutil.ToFloat64(db.metrics.seals) + testutil.ToFloat64(db.metrics.folds) }
			r, stored := rand.New(rand.NewPCG(1, 2)), map[string][]series.Sample{}
			send := func(requests, step int64) {
				for range requests {
					name, all := fmt.Sprint("m", len(stored)), floats(c.day, c.day+dayMillis, step)
					for i := range all {
						// Large random values make the first requests outweigh the fixed size of the later ones' tables.
						all[i].V = float64(r.Int64N(1 << 50))
					}
					stored[name] = all
					db.backfill(t, encoded(t, named(name), all, 0))
					now = now.Add(maintainInterval)
					db.Maintain(t.Context(), now)
				}
			}
			send(overlayParts+1, 60_000)
			require.Len(t, db.tiers(), 1)
			send(2*overlayParts, 6*hour)
			require.Equal(t, 1.0, merges(), "the day has not doubled")
			db.Maintain(t.Context(), now.Add(importWait))
			require.Equal(t, 2.0, merges())
			require.Len(t, db.tiers(), 1)
			for _, name := range []string{"m0", "m40", fmt.Sprint("m", len(stored)-1)} {
				requireAggregates(t, stored[name], db.chunks(t, named(name)), windowWidth)
			}
		})
	}
}

func TestImportBursts(t *testing.T) {
	require.False(t, mergeDuringImport(overlayParts, 100, 1))
	require.False(t, mergeDuringImport(maxImportedParts, 199, 100))
	require.True(t, mergeDuringImport(overlayParts+1, 200, 100))
	require.True(t, mergeDuringImport(maxImportedParts+1, 101, 100))

	b, now := importBursts{}, december
	for ; now < december+maxQuietWait.Milliseconds(); now += importWait.Milliseconds() / 2 {
		b.add(midnight)
		b.update(now)
		require.True(t, b.arriving(midnight, now))
	}
	require.False(t, b.arriving(midnight, now), "a trickle has delayed the merge long enough")
	b.merged(midnight, midnight+dayMillis)
	require.True(t, b.arriving(midnight, now))
	b.update(now + importWait.Milliseconds())
	require.Empty(t, b)
}
