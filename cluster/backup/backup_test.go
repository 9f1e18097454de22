package backup

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const days = 24 * time.Hour

func inWorld(t *testing.T, nodes int, test func(*world)) {
	bubble.Test(t, func(t *testing.T) { test(newWorld(t, nodes)) })
}

func past(from, to time.Duration) series.Span {
	return series.Span{Mint: time.Now().Add(-from).UnixMilli(), Maxt: time.Now().Add(-to).UnixMilli()}
}

func TestContinuousBackup(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.history(2*days, 10*time.Minute)
		w.startAll()
		time.Sleep(time.Second)
		w.requireCurrent()
		for range 4 * 60 {
			w.live(time.Minute)
			s, _ := w.nodes[2].backup.status()
			require.LessOrEqual(w.t, s.age, 5*time.Minute+time.Second)
		}
		time.Sleep(5 * time.Minute)
		w.requireCurrent()
		w.locked(func() { require.Len(w.t, w.mu.reads, 3, "all nodes share the reading") })

		cal := calendar{now: time.Now().Add(-10 * time.Minute).UnixMilli()}
		lengths := map[int64]bool{}
		for _, seg := range w.segments() {
			if period, settled := cal.period(seg.Mint); settled {
				require.True(w.t, consolidated(seg, period), "%v is not consolidated", seg.Range)
				lengths[seg.Maxt-seg.Mint+1] = true
			}
		}
		require.Equal(w.t, map[int64]bool{slot: true, day: true}, lengths)
	})
}

// Whatever happens, the backup converges on the cluster, and no manifest names a missing object.
func TestRandomEvents(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, 3, func(w *world) {
				rng := rand.New(rand.NewPCG(seed, 1))
				ago := func() time.Duration { return time.Duration(rng.Int64N(int64(3*days))) >> rng.IntN(8) }
				w.settings.Interval, w.settings.Keep = 20*time.Minute, 30*time.Hour
				w.locked(func() { w.mu.readCost = time.Second })
				w.history(2*days, 30*time.Minute)
				w.startAll()
				for range 10 {
					for range 8 {
						from := ago()
						switch n := rng.IntN(3); rng.IntN(7) {
						case 0:
							w.write(time.Now().Add(-from))
						case 1:
							w.delete(seriesName(rng.IntN(testSeries)), past(from, from/2))
						case 2:
							w.drop(time.Now().Add(-days - from))
						case 3:
							w.write(time.Now().Add(-from))
							w.forget()
						case 4:
							w.peers.SetLeader(n)
						case 5:
							w.nodes[n].kill()
							w.live(10 * time.Minute)
							w.nodes[n].start(w.settings)
						case 6:
							w.locked(func() { w.mu.unreadable = feed.Partitions{rng.Uint64(), 0, math.MaxUint64} })
							w.live(3 * time.Minute)
							w.locked(func() { w.mu.unreadable = feed.Partitions{} })
						}
						w.write(time.Now())
						time.Sleep(time.Duration(rng.Int64N(int64(20*time.Minute))) >> rng.IntN(8))
					}
					time.Sleep(4 * time.Hour)
					w.requireCurrent()
					require.Empty(w.t, w.damage())
				}
			})
		})
	}
}

func TestIdleRound(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.history(730*days, days)
		w.startAll()
		require.True(w.t, w.now(0).Complete)
		require.Len(w.t, w.newest().Days, 730)
		reads, objects := w.reads(), w.keys("")
		s := w.now(0)
		require.Equal(w.t, reads, w.reads())
		require.Equal(w.t, objects, w.keys(""))
		require.Less(w.t, s.UploadedBytes, int64(100_000))
		w.t.Logf("an idle round of two years uploads %d bytes", s.UploadedBytes)

		w.locked(func() { w.mu.rules = "changed" })
		w.now(0)
		require.Equal(w.t, "changed", w.open(math.MaxInt64).Catalog.RuleGroups[0].Definition)
	})
}

func TestUnreadableShard(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.history(time.Hour, time.Minute)
		w.startAll()
		w.now(1)
		before := w.newest()
		time.Sleep(time.Minute)
		w.write(time.Now())
		w.locked(func() { w.mu.unreadable = feed.AllPartitions().First(128) })
		_, err := w.nodes[1].backup.Now(w.t.Context(), Request{})
		require.ErrorContains(w.t, err, "incomplete")
		m := w.newest()
		require.False(w.t, m.Complete)
		require.Equal(w.t, before.CompleteAt, m.CompleteAt)
		require.True(w.t, m.Missing[0].Span().Overlaps(past(0, 0)))
		require.Contains(w.t, w.nodes[0].backup.LastError(), errNoReplica.Error())

		w.locked(func() { w.mu.unreadable, w.mu.postponed = feed.Partitions{}, true })
		time.Sleep(time.Minute)
		require.False(w.t, w.newest().Complete, "a node that is down may have changes")
		w.locked(func() { w.mu.postponed = false })
		time.Sleep(time.Minute)
		w.requireCurrent()
		require.Empty(w.t, w.nodes[0].backup.LastError())
	})
}

// withSlowMonth backs up a month, makes reads slow, and writes late samples. It returns the number of data objects.
func (w *world) withSlowMonth() int {
	w.history(30*days, 6*time.Hour)
	time.Sleep(4 * time.Hour)
	w.startAll()
	time.Sleep(time.Minute)
	w.locked(func() { w.mu.readCost = time.Second })
	w.write(time.Now().Add(-20 * days))
	return len(w.keys("data/"))
}

// Without a change log, history is compared at full speed before a backup is complete. Only what differs is uploaded.
func TestLostChangeLog(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		before := w.withSlowMonth()
		w.forget()
		time.Sleep(5*time.Minute + 30*time.Second)
		require.False(w.t, w.newest().Complete)
		time.Sleep(3 * time.Minute)
		w.requireCurrent()
		require.Len(w.t, w.keys("data/"), before+1)
	})
}

// A quorum has acknowledged a write just before the round, and the replica that is read gets it a moment later.
func TestRoundWaitsForTheLastReplica(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.backedUp()
		at := time.Now().Add(-time.Minute).UnixMilli() + 1
		w.locked(func() { w.logLocked(changes.Written, series.Span{Mint: at, Maxt: at}) })
		time.AfterFunc(feed.SettleTime/2, func() { w.locked(func() { w.mu.samples.add("in_transit", at) }) })

		require.True(w.t, w.now(0).Complete)
		require.Contains(w.t, w.restored(math.MaxInt64), "in_transit")
	})
}

// Rewritten history is compared in a tenth of the time, and late samples don't wait for that.
func TestRewrites(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.withSlowMonth()
		w.delete("unrelated", past(100*days, 0))
		time.Sleep(time.Minute)
		w.requireCurrent()

		w.locked(func() { w.mu.reading = 0 })
		time.Sleep(15 * time.Minute)
		w.locked(func() { require.InDelta(w.t, 0.09, w.mu.reading.Minutes()/15, 0.02) })
		w.requireCurrent()
	})
}

// New samples don't wait for a long first backup, and another leader continues it.
func TestFailoverDuringFirstBackup(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.history(100*days, 12*time.Hour)
		w.locked(func() { w.mu.readCost = 2 * time.Second })
		w.startAll()
		w.live(10 * time.Minute)
		m := w.newest()
		require.False(w.t, m.Complete)
		require.Zero(w.t, m.CompleteAt)
		require.Less(w.t, time.Since(time.UnixMilli(m.Days[len(m.Days)-1].Maxt)), 4*time.Minute)
		s, _ := w.nodes[1].backup.status()
		require.Greater(w.t, s.backlog, 10*days)

		w.nodes[0].kill()
		w.peers.SetLeader(1)
		time.Sleep(time.Hour)
		w.requireCurrent()
		for _, d := range m.Days[1 : len(m.Days)-2] {
			require.Contains(w.t, w.newest().Days, d, "a finished day was copied again")
		}
	})
}

func TestDeletionAndPruning(t *testing.T) {
	testenv.NoRace(t)
	inWorld(t, 1, func(w *world) {
		w.settings.Interval = time.Hour
		w.history(2*days, time.Hour)
		w.startAll()
		w.live(5*time.Hour + time.Minute)
		time.Sleep(time.Hour)
		before, at := w.truth(), time.Now().UnixMilli()
		time.Sleep(time.Millisecond)
		w.delete(seriesName(1), past(100*days, 0))
		time.Sleep(2 * time.Second)
		w.requireCurrent()

		time.Sleep(2 * days)
		w.requireSame(before, w.restored(at))
		require.Empty(w.t, w.damage())

		time.Sleep(3 * days)
		w.requireCurrent()
		require.Empty(w.t, w.open(math.MaxInt64).Deletions)
		entries, err := w.archive.Manifests(w.t.Context())
		require.NoError(w.t, err)
		require.InDelta(w.t, 24+3, len(entries), 2)
		require.Len(w.t, w.keys("data/"), 3, "one object for each day with samples")
	})
}

// The newest backup keeps what the cluster has lost, until it is restored or has expired.
func TestLossIsNotMirrored(t *testing.T) {
	testenv.NoRace(t)
	for _, restore := range []bool{true, false} {
		inWorld(t, 2, func(w *world) {
			w.retention, w.settings.Interval = 5*days, 30*time.Minute
			w.history(2*days, time.Hour)
			w.startAll()
			w.live(4 * time.Hour)
			w.now(0)
			want := w.truth()
			w.remove(seriesName(1), series.Always())
			w.remove(seriesName(2), past(20*time.Minute, 19*time.Minute))
			w.forget()
			time.Sleep(time.Hour)
			w.delete(seriesName(3), past(3*days, days)) // A later deletion explains nothing.
			want[seriesName(3)] = w.truth()[seriesName(3)]
			time.Sleep(days)
			w.requireSame(want, w.restored(math.MaxInt64))
			w.now(0) // The last scheduled round may have been nearly an interval ago.
			reads := w.reads()
			w.now(0)
			require.Equal(w.t, reads, w.reads(), "retained segments are not compared again and again")

			if restore {
				w.locked(func() {
					w.mu.samples = want
					w.logLocked(changes.Added, past(100*days, 0))
				})
				w.now(0)
				w.requireCurrent()
				for _, seg := range w.segments() {
					require.True(w.t, seg.Retained == 0 || seg.Mint < past(2*days, 0).Mint, "%v", seg.Range)
				}
				return
			}
			time.Sleep(5 * days)
			require.NotContains(w.t, w.restored(math.MaxInt64), seriesName(1))
		})
	}
}

func TestDirectoryThatIsNotShared(t *testing.T) {
	inWorld(t, 3, func(w *world) {
		w.history(days, time.Hour)
		own := w.settings
		own.Bucket.FS = vfs.NewMem()
		w.nodes[2].start(own)
		w.nodes[1].start(w.settings)
		w.nodes[1].backup.Set(nil)
		w.nodes[0].start(w.settings)
		require.Equal(w.t, []string{"n2 does not see the backup; all nodes need the same bucket or a shared directory"}, w.now(2).Warnings)
		w.requireCurrent()
		require.Equal(w.t, 1, w.status().Unshared)
		_, err := w.nodes[1].backup.Now(w.t.Context(), Request{})
		require.ErrorIs(w.t, err, ErrNotConfigured)

		w.peers.SetLeader(2)
		_, err = w.request(Request{})
		require.ErrorIs(w.t, err, errVanished, "the next leader does not start over on its own disk")

		w.nodes[2].backup.Set(&w.settings)
		w.write(time.Now())
		require.Empty(w.t, w.now(2).Warnings)
	})
}

func TestLostObjectsAreUploadedAgain(t *testing.T) {
	for _, dir := range []string{"data/", "lists/", "catalogs/"} {
		for _, failover := range []bool{false, true} {
			t.Run(fmt.Sprint(dir, failover), func(t *testing.T) {
				inWorld(t, 2, func(w *world) {
					w.history(3*days, time.Hour)
					time.Sleep(4 * time.Hour)
					w.startAll()
					w.now(0)
					require.NoError(w.t, w.bucket.Delete(w.t.Context(), w.archive.Path(w.keys(dir)[0])))
					if failover {
						w.peers.SetLeader(1)
					}
					time.Sleep(auditInterval + 20*time.Minute)
					w.requireCurrent()
				})
			})
		}
	}
}

func TestNewDestination(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.history(days, time.Hour)
		w.startAll()
		time.Sleep(time.Minute)
		w.requireCurrent()

		w.settings.Bucket.URL = "/backup/second"
		w.nodes[0].backup.Set(&w.settings)
		time.Sleep(time.Second)
		var err error
		w.bucket, err = bucket.Open(w.settings.Bucket)
		require.NoError(w.t, err)
		w.requireCurrent()
	})
}

// A task reads in pieces of bounded size, and cuts a large partition into several objects.
func TestLargePartitions(t *testing.T) {
	testenv.NoRace(t)
	const perSeries, count = 1 << 20, 48
	rng := rand.New(rand.NewPCG(1, 2))
	ts, vs := make([]int64, chunk.MaxDecimalSamples), make([]float64, chunk.MaxDecimalSamples)
	var chunks []chunk.Chunk
	for bytes := 0; bytes < perSeries; bytes += len(chunks[len(chunks)-1].Data) {
		for i := range ts {
			ts[i], vs[i] = int64(len(chunks)*len(ts)+i), rng.Float64()
		}
		c, _ := chunk.EncodeFloats(nil, ts, vs)
		chunks = append(chunks, c)
	}
	var all []chunk.Series
	for i := 0; len(all) < count; i++ {
		if ls := series.FromStrings("__name__", seriesName(i)); ls.Fingerprint().Shard(feed.PartitionBits) < 2 {
			all = append(all, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks})
		}
	}
	slices.SortFunc(all, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
	b, err := bucket.Open(bucket.Config{URL: t.TempDir()})
	require.NoError(t, err)
	left, objects, uploaded := feed.AllPartitions(), 0, 0
	for tasks := 1; !left.Empty(); tasks++ {
		require.LessOrEqual(t, tasks, 2)
		c := copier{
			Maxt: day - 1, Partitions: left, archive: archive.New(b, testCluster), metrics: newMetrics(nil, nil),
			read: func(_ context.Context, shards *series.ShardSet, _, _ int64) (chunk.SeriesSet, *series.ShardSet, error) {
				some := slices.DeleteFunc(slices.Clone(all), func(s chunk.Series) bool { return !shards.Has(s.Fingerprint) })
				require.LessOrEqual(t, len(some)*perSeries, 3*pieceBytes)
				return chunk.SetOf(some), nil, nil
			},
		}
		r, err := c.run(t.Context())
		require.NoError(t, err)
		require.Len(t, r.Segments, 1, "without a budget, a task ends after a segment")
		for _, o := range r.Segments[0].Objects {
			require.Less(t, o.Size, int64(bundle.MaxBytes/3))
			objects, uploaded = objects+1, uploaded+o.Series
		}
		left = left.Without(r.Done)
	}
	require.Equal(t, count, uploaded)
	require.GreaterOrEqual(t, objects, 6)
}

// The leader recognizes this error by its text, also when a node of another release returns it.
func TestTextOfAnUnsharedBackupIsPinned(t *testing.T) {
	require.EqualError(t, errNotShared, "this node does not see the leader's backup")
}
