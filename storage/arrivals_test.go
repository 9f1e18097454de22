package storage

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

const minute = int64(60_000)

// oldDays is a store to which samples are written that have passed the raw retention.
type oldDays struct {
	*running
	t       *testing.T
	now     int64
	ignored int64
}

func newOldDays(t *testing.T, now int64, opts Options) *oldDays {
	o := &oldDays{t: t, now: now}
	opts.Retention = 24 * time.Hour
	opts.Events = Events{
		Folded:     func(i SealInfo) { o.ignored += i.Ignored },
		Background: func(what string, err error) { t.Errorf("%s: %v", what, err) },
	}
	o.running = run(t, vfs.NewMem(), opts)
	return o
}

// write writes a sample every 30 s for an hour.
func (o *oldDays) write(from int64) {
	refs := define(o.t, o.DB, 1)
	for at := from; at < from+hour; at += 30_000 {
		put(o.t, o.DB, noisy(refs, at))
	}
}

// pass lets time pass, and does what is due then.
func (o *oldDays) pass(d time.Duration) {
	o.now += d.Milliseconds()
	for range 3 {
		o.Maintain(context.Background(), time.UnixMilli(o.now))
	}
}

// inWindows returns the number of samples in windows.
func (o *oldDays) inWindows() (n int) {
	for _, w := range windows(o.t, o.DB, math.MinInt64, math.MaxInt64) {
		n += int(w.Count)
	}
	return n
}

// Two senders write interleaved samples, which would be lost if the day were downsampled between them.
func TestOldDayWaitsForItsSamples(t *testing.T) {
	db := newOldDays(t, midnight+10*dayMillis, Options{Tiers: fiveMinutes(year)})
	db.pass(0)
	db.write(midnight + 1000)
	db.pass(time.Second)
	db.pass(quietWait - time.Second)
	db.write(midnight + 16_000)
	require.NoError(t, db.Flush(t.Context()))
	db.pass(time.Second)
	db.write(midnight + hour + 1000) // These stay in the head.
	db.pass(time.Second)
	db.pass(quietWait - time.Second)
	require.Zero(t, db.inWindows())
	db.pass(time.Second)
	require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	require.Equal(t, 360, db.inWindows())
	require.Zero(t, db.ignored)
}

func TestOldDayDoesNotWaitForever(t *testing.T) {
	db := newOldDays(t, midnight+10*dayMillis, Options{Tiers: fiveMinutes(year)})
	db.pass(0)
	db.write(midnight + 1000)
	for i := range int64(maxQuietWait/(5*time.Minute)) + 1 {
		require.Zero(t, db.inWindows())
		put(t, db.DB, noisy(define(t, db.DB, 1), midnight+2*hour+i*1000))
		db.pass(5 * time.Minute)
	}
	require.Equal(t, 120+73, db.inWindows())
}

// While the clock is on trial, only days that had no raw samples before are downsampled, and no windows are widened.
func TestClockGuardsRawDays(t *testing.T) {
	tiers := []Tier{{5 * time.Minute, 100 * 24 * time.Hour}, {time.Hour, century}}
	for name, jumps := range map[string]bool{"start": false, "jump": true} {
		t.Run(name, func(t *testing.T) {
			db := newOldDays(t, midnight+hour, Options{Tiers: tiers})
			if jumps {
				db.pass(0)
				db.pass(trial)
			}
			db.write(midnight + 1000)
			require.NoError(t, db.Flush(t.Context()))
			db.write(midnight - dayMillis + 1000) // It is in the head.
			db.now += 200 * dayMillis
			if jumps {
				db.clockWatch.since = time.Time{} // A test can't set the system clock.
			}
			db.pass(0)
			db.write(midnight + hour + 1000)
			db.write(midnight - 2*dayMillis + 1000)
			db.write(midnight - 60*dayMillis + 1000)
			db.pass(time.Second)
			db.pass(trial - 2*time.Second)
			require.Equal(t, []keys.Tier{keys.H1, keys.M5}, db.tiers()[:2], "only a month without earlier samples gets wide windows")
			require.Equal(t, 2*120, db.inWindows())
			db.pass(time.Second)
			require.Equal(t, 5*120, db.inWindows())
			db.pass(monthWait)
			require.Equal(t, []keys.Tier{keys.H1, keys.H1}, db.tiers())
		})
	}
}

// Samples for the days of a month's part fill its gaps. Those that overlap its windows are counted as ignored.
func TestWriteIntoDownsampledMonth(t *testing.T) {
	first := monthOf(midnight)
	db := newOldDays(t, first+60*dayMillis, Options{Tiers: fiveMinutes(year)})
	db.write(first + 1000)
	db.write(first + 9*dayMillis + 1000)
	db.pass(0)
	db.pass(trial)
	require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
	want := 2 * 120
	for i, day := range []int64{first, first + 9*dayMillis} {
		db.write(day + 30*minute + 1000) // Half of these are sent again.
		put(t, db.DB, noisy(define(t, db.DB, 1), day+2*minute))
		want += 60
		set, err := db.Select(t.Context(), series.Selector{Mint: first, Maxt: db.now})
		require.NoError(t, err)
		require.True(t, set.Next())
		settled, err := chunk.Settle(set.At().Chunks)
		require.NoError(t, err)
		seen, err := floatSamples(settled)
		require.NoError(t, err)
		require.EqualValues(t, want, seen, "queries see the samples at once")
		require.NoError(t, set.Close())

		db.pass(time.Second)
		db.pass(quietWait)
		require.NotContains(t, db.tiers(), keys.Raw)
		require.Len(t, db.tiers(), 1+i, "the month is not rewritten for each day")
		db.pass(monthWait)
		require.Equal(t, []keys.Tier{keys.M5}, db.tiers())
		require.Equal(t, want, db.inWindows())
		require.EqualValues(t, (i+1)*61, db.ignored)
	}
}

func TestDownsampleNow(t *testing.T) {
	now := time.Now().UnixMilli()
	tiers := []Tier{{5 * time.Minute, 100 * 24 * time.Hour}, {time.Hour, year}}
	db := newOldDays(t, now, Options{Tiers: tiers})
	old := monthOf(now - 200*dayMillis)
	for _, from := range []int64{old, old + dayMillis, floor(now, dayMillis) - 5*dayMillis, floor(now, dayMillis) - dayMillis} {
		db.write(from + 1000)
	}
	require.Zero(t, db.inWindows())
	require.NoError(t, db.Downsample(t.Context()))
	require.Equal(t, 3*120, db.inWindows(), "yesterday is not due")
	require.Equal(t, []keys.Tier{keys.H1, keys.M5, keys.Raw}, db.tiers())
}

// Replicas downsample at different moments, and to different widths. Repair copies only what improves a window.
func TestMendBetweenResolutions(t *testing.T) {
	day := series.Selector{Mint: midnight, Maxt: midnight + dayMillis - 1, Shards: allShards(2)}
	replica := func(width time.Duration, skip int64) *oldDays {
		db := newOldDays(t, midnight+10*dayMillis, Options{Tiers: []Tier{{width, year}}})
		refs := define(t, db.DB, 1)
		for at := midnight + 1000; at < midnight+hour; at += 30_000 {
			if at != skip {
				put(t, db.DB, noisy(refs, at))
			}
		}
		return db
	}
	downsampled := func(db *oldDays) *oldDays {
		db.pass(0)
		db.pass(trial)
		return db
	}
	mend := func(to, from *oldDays) int64 {
		set, err := from.Select(t.Context(), day)
		require.NoError(t, err)
		info, err := to.Mend(t.Context(), set, day)
		require.NoError(t, err)
		return info.Samples
	}
	raw, fine := replica(5*time.Minute, 0), downsampled(replica(5*time.Minute, 0))
	coarse, lacking := downsampled(replica(time.Hour, 0)), downsampled(replica(5*time.Minute, midnight+61_000))
	require.Zero(t, mend(fine, raw))
	require.Zero(t, mend(raw, fine))
	require.Zero(t, mend(coarse, fine))
	require.Zero(t, mend(fine, coarse))
	require.EqualValues(t, 10, mend(lacking, raw))
	require.Equal(t, windows(t, fine.DB, day.Mint, day.Maxt), windows(t, downsampled(lacking).DB, day.Mint, day.Maxt))
}
