package storage

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const twoMonths = 60 * 24 * time.Hour

// clockedDB is a store whose wall clock can be set. It has passed its trial, and has two parts that have not expired.
type clockedDB struct {
	*oldDays
	clock *wallclock.Clock
	ahead atomic.Int64
}

func withClockedDB(t *testing.T, opts Options, test func(*testing.T, *clockedDB)) {
	bubble.Test(t, func(t *testing.T) {
		db := &clockedDB{}
		db.clock = wallclock.New(func() time.Time { return time.Now().Add(time.Duration(db.ahead.Load())) })
		opts.Clock = db.clock
		db.oldDays = newOldDays(t, 0, opts)
		require.NoError(t, db.SetRetention(Retention{Raw: twoMonths / 2, Tiers: opts.Tiers}))
		db.write(time.Now().UnixMilli() - 5*dayMillis)
		db.write(time.Now().UnixMilli() - 4*dayMillis)
		require.NoError(t, db.Flush(t.Context()))
		db.wait(0)
		db.wait(trial)
		test(t, db)
	})
}

// wait lets time pass, and does what is due then.
func (db *clockedDB) wait(d time.Duration) {
	time.Sleep(d)
	db.now = db.clock.Now().UnixMilli()
	db.pass(0)
}

func (db *clockedDB) setClock(ahead time.Duration) {
	db.ahead.Store(int64(ahead))
	db.wait(0)
}

func TestJumpDelaysRetention(t *testing.T) {
	for name, tiers := range map[string][]Tier{"expiry": nil, "downsampling": {{5 * time.Minute, century}}} {
		t.Run(name, func(t *testing.T) {
			withClockedDB(t, Options{Tiers: tiers}, func(t *testing.T, db *clockedDB) {
				db.setClock(twoMonths)
				db.wait(wallclock.Probation - time.Second)
				require.Len(t, db.arrivals.countRaw(), 2)
				db.wait(time.Second)
				require.Empty(t, db.arrivals.countRaw())
			})
		})
	}
}

func TestRetentionFollowsOtherNodes(t *testing.T) {
	withClockedDB(t, Options{}, func(t *testing.T, db *clockedDB) {
		db.clock.Confirm(wallclock.Read(nil))
		db.setClock(twoMonths)
		db.wait(2 * wallclock.Probation)
		require.Len(t, db.arrivals.countRaw(), 2, "the clock is known to be wrong")

		db.clock.Confirm(wallclock.Reading{Time: time.Now().Add(twoMonths), At: time.Now()})
		db.wait(trial - time.Second)
		require.Len(t, db.arrivals.countRaw(), 2, "a confirmed jump has its trial")
		db.wait(time.Second)
		require.Empty(t, db.arrivals.countRaw())
	})
}

func TestSizeLimitIgnoresJump(t *testing.T) {
	withClockedDB(t, Options{}, func(t *testing.T, db *clockedDB) {
		require.NoError(t, db.SetRetention(Retention{Raw: twoMonths / 2, Bytes: 1}))
		db.setClock(twoMonths)
		require.Len(t, db.arrivals.countRaw(), 1)
	})
}

func TestFlushesAfterClockIsCorrected(t *testing.T) {
	withClockedDB(t, Options{}, func(t *testing.T, db *clockedDB) {
		db.write(time.Now().UnixMilli() - hour)
		db.setClock(twoMonths)
		require.Empty(t, db.head.SlotSamples())

		db.setClock(0)
		db.write(time.Now().UnixMilli())
		db.wait(db.opts.Slot + db.opts.Grace)
		require.Empty(t, db.head.SlotSamples())
	})
}
