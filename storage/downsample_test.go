package storage

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	hour = int64(3_600_000)
	// year is a retention that keeps all windows during these tests.
	year = 365 * 24 * time.Hour
)

func TestNextFold(t *testing.T) {
	const m5, h1 = int64(300_000), int64(3_600_000)
	first := monthOf(midnight) // 30 days
	day := func(n, width int64) retained { return retained{start: first + n*dayMillis, width: width} }
	var month []retained
	for n := range int64(30) {
		month = append(month, day(n, m5))
	}
	end := first + 30*dayMillis
	year := 365 * dayMillis
	for _, c := range []struct {
		name  string
		parts []retained
		now   int64 // minus the retention and downsampleAfter
		retry map[int64]int64
		want  downsampleJob // zero: none
	}{
		{"late samples of a folded day", []retained{day(0, m5), day(0, 0)}, first + 9*dayMillis, nil, downsampleJob{first, first + dayMillis, m5, true}},
		{"not yet", []retained{day(0, m5), day(1, 0)}, first + 2*dayMillis - 1, nil, downsampleJob{}},
		{"a day", []retained{day(0, m5), day(1, 0), {start: first + dayMillis + testSlot}, day(2, 0)}, first + 9*dayMillis, nil, downsampleJob{first + dayMillis, first + 2*dayMillis, m5, true}},
		{"the next while one waits", []retained{day(1, 0), day(2, 0)}, first + 9*dayMillis, map[int64]int64{first + dayMillis: math.MaxInt64}, downsampleJob{first + 2*dayMillis, first + 3*dayMillis, m5, true}},
		{"a month that has not ended", month, end - 1, nil, downsampleJob{}},
		{"a month", month, end, nil, downsampleJob{first, end, m5, false}},
		{"a month with a day to be folded", append([]retained{day(30, 0)}, month...), end, nil, downsampleJob{first, end, m5, false}},
		{"a month with late samples", append([]retained{day(3, 0)}, month...), end, nil, downsampleJob{first + 3*dayMillis, first + 4*dayMillis, m5, true}},
		{"a month in one part", []retained{{start: first, width: m5}}, end + year - 40*dayMillis, nil, downsampleJob{}},
		{"wider windows", []retained{{start: first, width: m5}}, end + year, nil, downsampleJob{first, end, h1, false}},
		{"they are wide already", []retained{{start: first, width: h1}}, end + year, nil, downsampleJob{}},
		{"an old day of a month that is not as old", []retained{{start: first, width: m5}, day(1, 0)}, end + year - 40*dayMillis, nil, downsampleJob{first + dayMillis, first + 2*dayMillis, m5, true}},
		{"a day that is as old", []retained{day(1, 0)}, end + year, nil, downsampleJob{first + dayMillis, first + 2*dayMillis, h1, true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := downsamplePolicy{
				tiers:  []Tier{{5 * time.Minute, 365 * 24 * time.Hour}, {time.Hour, century}},
				now:    c.now + (30*24*time.Hour + downsampleAfter).Milliseconds(),
				before: math.MinInt64, passed: c.now, retry: c.retry,
			}
			got, ok := f.next(c.parts)
			require.Equal(t, c.want != downsampleJob{}, ok)
			require.Equal(t, c.want, got)
		})
	}
}

// windowWidth is the width of the windows in most tests, in milliseconds.
const windowWidth = int64(300_000)

// fiveMinutes returns tiers with only such windows, which are kept for a time.
func fiveMinutes(keep time.Duration) []Tier { return []Tier{{5 * time.Minute, keep}} }

// writeDays writes n days of samples of three series, one each half minute, and seals them.
func writeDays(t *testing.T, db *DB, n int64) {
	t.Helper()
	writeSeries(t, db, n, 3)
}

// noisy returns a sample of each series at a time. The series are counters with random increments, which do not compress well.
func noisy(refs []series.Ref, at int64) *frame.Frame {
	f := row(refs, at, float64(at/30_000%4000*1000))
	for i := range f.Values {
		f.Values[i] += float64(rand.New(rand.NewPCG(uint64(at), uint64(i))).IntN(1000))
	}
	return f
}

func writeSeries(t *testing.T, db *DB, n int64, series int) {
	t.Helper()
	refs := define(t, db, series)
	for at := midnight; at < midnight+n*dayMillis; at += 30_000 {
		put(t, db, noisy(refs, at))
	}
	require.NoError(t, db.Seal(context.Background()))
	require.Len(t, db.parts.snapshot(), int(n))
}

// maintain runs the maintenance that is due at a time. It makes the store trust its clock first.
func (r *running) maintain(at int64) {
	r.Maintain(context.Background(), time.UnixMilli(at).Add(-trial))
	for range 5 { // A call may fold only one day.
		r.Maintain(context.Background(), time.UnixMilli(at))
	}
}

// tiers returns the tier of each part.
func (r *running) tiers() (tiers []keys.Tier) {
	for _, p := range r.parts.snapshot() {
		tiers = append(tiers, p.Meta().Part.Tier)
	}
	return tiers
}

// windows returns the windows of the first series in a time range.
func windows(t *testing.T, db *DB, mint, maxt int64) (ws []chunk.Window) {
	t.Helper()
	set, err := db.Select(context.Background(), series.Selector{Mint: mint, Maxt: maxt, Matchers: nil})
	require.NoError(t, err)
	require.True(t, set.Next())
	for _, c := range set.At().Chunks {
		if c.Enc == chunk.Windows {
			ws, err = chunk.AppendWindows(ws, c)
			require.NoError(t, err)
		}
	}
	require.NoError(t, set.Close())
	return ws
}

// thinned returns the samples that remain if all days before a time are folded: the first and the last one of each window.
func thinned(all map[string]written, before int64) map[string]written {
	out := map[string]written{}
	for name, w := range all {
		ends := map[int64][2]int64{}
		left := written{}
		for at, v := range w {
			if at >= before {
				left[at] = v
				continue
			}
			window := [2]int64{(at - 1) / windowWidth, floor(at, dayMillis)}
			e, ok := ends[window[0]+window[1]]
			if !ok {
				e = [2]int64{at, at}
			}
			ends[window[0]+window[1]] = [2]int64{min(e[0], at), max(e[1], at)}
		}
		for _, e := range ends {
			left[e[0]], left[e[1]] = w[e[0]], w[e[1]]
		}
		out[name] = left
	}
	return out
}

// Days are folded when they pass the retention. Their windows stay until they pass the retention of windows.
func TestFold(t *testing.T) {
	mem := vfs.NewMem()
	var folded []SealInfo
	opts := Options{Retention: 2 * 24 * time.Hour, Tiers: fiveMinutes(year), Events: Events{
		Folded:     func(i SealInfo) { folded = append(folded, i) },
		Background: func(what string, err error) { t.Errorf("%s: %v", what, err) },
	}}
	db := run(t, mem, opts)
	writeDays(t, db.DB, 4)
	all := readAll(t, db.DB)
	stamp, _, err := db.Changes(context.Background(), changes.Stamp{})
	require.NoError(t, err)

	due := midnight + 4*dayMillis // The first day passed the retention 24 hours ago.
	db.maintain(due - 1)
	require.Empty(t, folded)
	db.maintain(due)
	require.Equal(t, []keys.Tier{keys.M5, keys.Raw, keys.Raw, keys.Raw}, db.tiers())
	require.Len(t, folded, 1)
	require.Equal(t, "2023-11-14", folded[0].Day)
	require.Less(t, folded[0].BytesOut, folded[0].BytesIn)
	_, changed, err := db.Changes(context.Background(), stamp)
	require.NoError(t, err)
	require.Equal(t, []series.Span{{Mint: midnight, Maxt: midnight + dayMillis - 1}}, changed, "answers from before must not be used")
	require.Equal(t, thinned(all, midnight+dayMillis), readAll(t, db.DB))
	ws := windows(t, db.DB, midnight, midnight+dayMillis-1)
	require.Len(t, ws, 289, "the sample of midnight belongs to the window that ends then")
	require.EqualValues(t, 10, ws[1].Count)
	db.maintain(due + dayMillis)
	want := thinned(all, midnight+2*dayMillis)
	require.Equal(t, want, readAll(t, db.DB))
	db.stop()

	opts.Tiers = nil
	db = run(t, mem, opts)
	require.Equal(t, want, readAll(t, db.DB))
	db.maintain(midnight + 300*dayMillis)
	require.Equal(t, []keys.Tier{keys.M5, keys.M5}, db.tiers(), "windows stay without the setting, and no more are made")
	db.stop()

	opts.Tiers = fiveMinutes(0)
	db = run(t, mem, opts)
	db.maintain(midnight + 4*dayMillis)
	require.Empty(t, db.tiers())
}

// Windows are dropped when they pass their own retention.
func TestRetentionOfWindows(t *testing.T) {
	db := run(t, vfs.NewMem(), Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(10 * 24 * time.Hour)})
	writeDays(t, db.DB, 2)
	db.maintain(midnight + 4*dayMillis)
	require.Equal(t, []keys.Tier{keys.M5, keys.M5}, db.tiers())
	db.maintain(midnight + 11*dayMillis - 30_000) // The time of the first day's last sample, plus the retention.
	require.Len(t, db.tiers(), 2)
	db.maintain(midnight + 11*dayMillis)
	require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	db.maintain(midnight + 12*dayMillis)
	require.Empty(t, db.tiers())
}

// Above its size limit the store folds the oldest days. It drops windows only when there are no more days to fold.
func TestFoldForSpace(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	db := run(t, vfs.NewMem(), Options{Retention: century, Tiers: fiveMinutes(2 * century)})
	writeSeries(t, db.DB, 4, 50)
	size := func() (total int64) {
		for _, p := range db.parts.snapshot() {
			total += p.Meta().Bytes
		}
		return total
	}
	require.NoError(t, db.SetRetention(Retention{Raw: db.opts.Retention, Tiers: db.opts.Tiers, Bytes: size() - 1}))
	now := midnight + 5*dayMillis
	db.maintain(now)
	require.Equal(t, []keys.Tier{keys.M5, keys.Raw, keys.Raw, keys.Raw}, db.tiers())
	require.NoError(t, db.SetRetention(Retention{Raw: db.opts.Retention, Tiers: db.opts.Tiers, Bytes: 1}))
	for range 5 {
		db.maintain(now)
	}
	require.Equal(t, []keys.Tier{keys.M5}, db.tiers(), "the newest part stays")
}

// Late samples for a folded day are merged into its windows. A deletion removes each window that it overlaps.
func TestFoldedDayChanges(t *testing.T) {
	ctx := context.Background()
	db := run(t, vfs.NewMem(), Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(year)})
	writeDays(t, db.DB, 1)
	db.maintain(midnight + 3*dayMillis)
	before := windows(t, db.DB, midnight, midnight+dayMillis)
	refs := define(t, db.DB, 1)
	for at := midnight + hour + 1; at <= midnight+hour+windowWidth; at += 10_000 { // This window gets more samples than it had.
		put(t, db.DB, row(refs, at, 5))
	}
	put(t, db.DB, row(refs, midnight+2*hour+45_000, 5)) // This one gets fewer, which are ignored.
	require.NoError(t, db.Flush(ctx))
	require.Equal(t, []keys.Tier{keys.Raw, keys.Raw, keys.M5}, slices.Sorted(slices.Values(db.tiers())), "a part for each slot")
	db.Maintain(ctx, time.UnixMilli(midnight+3*dayMillis))
	require.Len(t, db.tiers(), 3, "more may come")
	db.maintain(midnight + 3*dayMillis + 6*hour)
	require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	after := windows(t, db.DB, midnight, midnight+dayMillis)
	require.Len(t, after, len(before))
	n := 0
	for i := range after {
		if after[i].Count != before[i].Count || after[i].Sum != before[i].Sum {
			require.EqualValues(t, 30, after[i].Count)
			n++
		}
	}
	require.Equal(t, 1, n)

	require.NoError(t, db.Delete(ctx, midnight+3*hour+10, midnight+3*hour+20, equal("i", "0")))
	left := windows(t, db.DB, midnight, midnight+dayMillis)
	require.Len(t, left, len(after)-1)
	require.NoError(t, db.CleanTombstones(ctx))
	require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	require.Equal(t, left, windows(t, db.DB, midnight, midnight+dayMillis))
}

// After a power loss at any step of folding, the day is either unchanged or folded.
func TestFoldPowerLoss(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	disk := crashfs.New()
	var mu sync.Mutex
	var crashes []*crashfs.Disk
	rng, watching := rand.New(rand.NewPCG(1, 1)), false
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if watching && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng}))
		}
		return nil
	}))
	opts := Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(year)}
	db := run(t, fs, opts)
	writeDays(t, db.DB, 1)
	raw := readAll(t, db.DB)
	mu.Lock()
	watching = true
	mu.Unlock()
	db.maintain(midnight + 3*dayMillis)
	mu.Lock()
	watching = false
	mu.Unlock()
	require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	folded := readAll(t, db.DB)
	db.stop()
	require.NotEmpty(t, crashes)
	seen := map[bool]int{}
	for i, left := range crashes {
		if !*thorough && len(crashes) > 60 && i%(len(crashes)/60) != 0 {
			continue
		}
		db := run(t, left, opts)
		got := readAll(t, db.DB)
		isFolded := len(got[key("0")]) == len(folded[key("0")])
		seen[isFolded]++
		if isFolded {
			require.Equal(t, folded, got)
		} else {
			require.Equal(t, raw, got)
		}
		db.maintain(midnight + 3*dayMillis)
		require.Equal(t, folded, readAll(t, db.DB), "it goes on")
		db.stop()
	}
	require.Len(t, seen, 2)
}

// A data directory with windows has another format version, so that older releases refuse it.
func TestFoldMarksDirectory(t *testing.T) {
	format := func(db *DB) byte {
		value, closer, err := db.store.Get(keys.Format())
		require.NoError(t, err)
		defer closer.Close()
		return value[0]
	}
	db := run(t, vfs.NewMem(), Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(year)})
	writeDays(t, db.DB, 1)
	db.maintain(midnight + 2*dayMillis)
	require.EqualValues(t, formatVersion+withBands+withChanges+withDeltas, format(db.DB), "the setting alone changes nothing")
	db.maintain(midnight + 3*dayMillis)
	require.EqualValues(t, formatVersion+withBands+withChanges+withDeltas+withWindows, format(db.DB))
	require.Less(t, int64(math.MinInt64), db.KeptFrom(time.Now()))
}

// Folded replicas have equal digests, in whatever order their samples arrived. Repair copies missing samples as windows, and also
// whole folded days.
func TestFoldedReplicas(t *testing.T) { bubble.Test(t, foldedReplicas) }

func foldedReplicas(t *testing.T) {
	time.Sleep(time.Until(time.UnixMilli(midnight + 3*dayMillis))) // Mend places windows by the clock.
	ctx := context.Background()
	opts := Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(year)}
	whole, lacking, empty := run(t, vfs.NewMem(), opts), run(t, vfs.NewMem(), opts), run(t, vfs.NewMem(), opts)
	writeDays(t, whole.DB, 1)
	refs := define(t, lacking.DB, 3)
	for _, late := range []bool{false, true} { // Half of the samples arrive late, and those of an hour are missing.
		for at := midnight; at < midnight+dayMillis; at += 30_000 {
			if missed := at > midnight+4*hour && at < midnight+5*hour; at/30_000%2 == 0 == late && !missed {
				put(t, lacking.DB, noisy(refs, at))
			}
		}
		require.NoError(t, lacking.Flush(ctx))
	}
	for _, db := range []*running{whole, lacking} {
		db.maintain(midnight + 3*dayMillis)
		require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	}
	digest := func(db *running) []series.Digest { return digests(t, db.DB, midnight, midnight+dayMillis-1, 2) }
	differ := 0
	for i, d := range digest(whole) {
		if d != digest(lacking)[i] {
			differ++
		}
	}
	require.LessOrEqual(t, differ, 2*4, "an hour lies in two slots at most")
	require.Positive(t, differ)

	everywhere := series.Selector{Mint: midnight, Maxt: midnight + dayMillis - 1, Shards: allShards(2)}
	for _, db := range []*running{lacking, empty, lacking} {
		set, err := whole.Select(ctx, everywhere)
		require.NoError(t, err)
		_, err = db.Mend(ctx, set, everywhere)
		require.NoError(t, err)
		require.Equal(t, digest(whole), digest(db), "before it is folded again")
	}
	for _, db := range []*running{lacking, empty} {
		db.Maintain(ctx, time.UnixMilli(midnight+3*dayMillis))
		db.maintain(midnight + 3*dayMillis + 7*hour)
		require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
		require.Equal(t, digest(whole), digest(db))
		require.Equal(t, readAll(t, whole.DB), readAll(t, db.DB))
	}
}

// When all days of a month are folded, they become one part. When this part passes the retention of its windows, it is folded to wider ones.
func TestFoldMonth(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	first := monthOf(midnight + 31*dayMillis)
	opts := Options{Retention: 24 * time.Hour, Tiers: []Tier{{5 * time.Minute, 100 * 24 * time.Hour}, {time.Hour, year}}}
	db := run(t, vfs.NewMem(), opts)
	refs := define(t, db.DB, 2)
	var total float64
	for at := first; at < first+33*dayMillis; at += 60_000 { // November has 30 days, December 31.
		v := float64(at / 60_000 % 4000)
		put(t, db.DB, row(refs, at, v))
		if at > first && at < first+31*dayMillis {
			total += v
		}
	}
	require.NoError(t, db.Seal(context.Background()))
	require.Len(t, db.tiers(), 33)
	fold := func(at int64) {
		for range 50 {
			db.maintain(at)
		}
	}
	fold(first + 33*dayMillis - 1)
	require.Len(t, db.tiers(), 33, "the last day of the month is too young")
	fold(first + 33*dayMillis)
	require.Equal(t, []keys.Tier{keys.M5, keys.Raw, keys.Raw}, db.tiers())
	sum := func(width time.Duration) (sum float64, n int) {
		for _, w := range windows(t, db.DB, first, first+31*dayMillis-1) {
			require.LessOrEqual(t, w.LastT-w.FirstT, width.Milliseconds())
			if w.FirstT > first && w.LastT < first+31*dayMillis {
				sum += w.Sum
				n += int(w.Count)
			}
		}
		return sum, n
	}
	got, n := sum(5 * time.Minute)
	require.Equal(t, 31*1440-1, n)
	require.InEpsilon(t, total, got, 1e-12)
	fold(first + (31+100+1)*dayMillis + 1)
	require.Equal(t, keys.H1, db.tiers()[0])
	got, n = sum(time.Hour)
	require.Equal(t, 31*1440-1, n)
	require.InEpsilon(t, total, got, 1e-12)
}

// Queries at steps of days read windows of a day, except where late samples or deletions make these incomplete.
func TestWindowsOfDays(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	opts := Options{Retention: 24 * time.Hour, Tiers: fiveMinutes(year)}
	db := run(t, mem, opts)
	writeDays(t, db.DB, 3)
	db.maintain(midnight + 4*dayMillis)
	require.Equal(t, []keys.Tier{keys.M5, keys.M5, keys.Raw}, db.tiers())
	widths := func() (all []int64) {
		set, err := db.Select(ctx, series.Selector{Mint: midnight, Maxt: midnight + 3*dayMillis, Days: true})
		require.NoError(t, err)
		defer set.Close()
		require.True(t, set.Next())
		for _, c := range set.At().Chunks {
			if len(all) == 0 || all[len(all)-1] != c.Width() {
				all = append(all, c.Width())
			}
		}
		return all
	}
	require.Equal(t, []int64{dayMillis, 0}, widths())
	fine := windows(t, db.DB, midnight, midnight+dayMillis-1)
	db.stop()
	db = run(t, mem, opts)
	require.Equal(t, []int64{dayMillis, 0}, widths(), "after a restart")

	put(t, db.DB, row(define(t, db.DB, 1), midnight+hour, 1))
	require.Equal(t, []int64{windowWidth, 0}, widths()[:2], "a sample that came late")
	require.NoError(t, db.Flush(ctx))
	require.Contains(t, widths(), windowWidth)
	db.maintain(midnight + 4*dayMillis + 7*hour)
	require.Equal(t, []int64{dayMillis, 0}, widths())
	require.NoError(t, db.Delete(ctx, midnight+3*hour+10, midnight+3*hour+20, equal("i", "0")))
	require.Contains(t, widths(), windowWidth)
	require.NoError(t, db.CleanTombstones(ctx))
	require.Equal(t, []int64{dayMillis, 0}, widths())
	require.Len(t, windows(t, db.DB, midnight, midnight+dayMillis-1), len(fine)-1)

	store := func() (n int) {
		metas, err := block.List(db.store)
		require.NoError(t, err)
		return len(metas)
	}
	require.Equal(t, 5, store())
	db.maintain(midnight + 400*dayMillis)
	require.Zero(t, store())
}
