package backup

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A deletion excuses only the samples that it matches, also if it is carried out before the loss is noticed.
func TestDeletionAfterALoss(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.backedUp()
		w.delete(seriesName(0), past(3*days, days))
		require.Empty(w.t, w.now(0).Warnings, "a deletion is no loss")

		want := w.truth()
		w.remove(seriesName(1), past(3*days, days))
		w.delete("other", series.Always())
		w.delete(seriesName(1), past(days-time.Minute, 0))
		want[seriesName(1)] = want[seriesName(1)][:25]
		require.Contains(w.t, w.now(0).Warnings[0], "the cluster has lost samples between 1999-12-30T04:00:00Z and ")
		w.requireSame(want, w.restored(math.MaxInt64))

		w.record(seriesName(1), series.Always()) // The operator gives them up.
		require.Empty(w.t, w.now(0).Warnings)
		require.Nil(w.t, w.status().Loss)
		w.requireCurrent()
	})
}

// After a crash on a full disk, only the list of deletions may show that samples are gone.
func TestDeletionThatTheChangeLogLacks(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.backedUp()
		name, span := seriesName(0), past(3*days, days)
		w.locked(func() {
			w.mu.samples[name] = slices.DeleteFunc(w.mu.samples[name], func(t int64) bool { return span.Mint <= t && t <= span.Maxt })
		})
		w.record(name, span)

		// Until it is pruned, a backup lists the deletion, which a restore applies.
		time.Sleep(5 * days)
		w.requireCurrent()
		require.Empty(w.t, w.open(math.MaxInt64).Deletions)
	})
}

// A deletion is recorded when all nodes have carried it out, which may take minutes.
func TestDeletionUnderWayIsNoLoss(t *testing.T) {
	for takes, isExplained := range map[time.Duration]bool{time.Minute: true, 2 * deletionWait: false} {
		inWorld(t, 2, func(w *world) {
			w.backedUp()
			w.deleting.Store(true)
			w.remove(seriesName(0), past(3*days, days))
			recording := time.AfterFunc(takes, func() {
				w.record(seriesName(0), past(3*days+takes, days))
				w.deleting.Store(false)
			})
			defer recording.Stop()

			require.Equal(w.t, isExplained, len(w.now(0).Warnings) == 0, "a deletion that takes %s", takes)
		})
	}
}

// The checkpoint has a loss that was found in the background before the next regular round.
func TestLossIsReportedAtOnce(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		w.remove(seriesName(1), past(3*days, days))
		w.forget()
		time.Sleep(w.settings.Interval + time.Minute)
		require.NotNil(w.t, w.status().Loss)
	})
}

// A deletion is recorded only up to its own time, but also removes samples from the near future.
func TestDeletionOfFutureSamples(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		w.write(time.Now().Add(time.Minute))
		w.now(0)
		w.remove(seriesName(1), series.Always())
		w.record(seriesName(1), past(3*days, 0))
		time.Sleep(4 * time.Hour)
		require.Empty(w.t, w.now(0).Warnings)
		w.requireCurrent()
	})
}

func TestCovers(t *testing.T) {
	raw := func(ts ...int64) []chunk.Chunk {
		c, _ := chunk.EncodeFloats(nil, ts, make([]float64, len(ts)))
		return []chunk.Chunk{c}
	}
	var many []int64
	for t := int64(1000); t < 10*minute; t += 10_000 {
		many = append(many, t)
	}
	windows, err := chunk.Downsample(nil, raw(many...), 5*minute)
	require.NoError(t, err)
	require.True(t, covers(append(raw(1, 2), raw(3, 4)...), raw(2, 3)))
	require.False(t, covers(raw(1, 2, 4, 5), raw(2, 3)))
	require.True(t, covers(windows, raw(many...)))
	require.True(t, covers(raw(many...), windows))
	require.False(t, covers(windows, raw(day)))
}

// A requested backup replaces missing objects, even if nothing may be deleted from the bucket.
func TestRequestedBackupFindsMissingObjects(t *testing.T) {
	for _, restart := range []bool{false, true} {
		inWorld(t, 2, func(w *world) {
			w.faults.locked.Store(new(""))
			w.backedUp()
			w.loseObjects("data/")
			if restart {
				w.restart()
			}
			require.True(w.t, w.now(0).Complete)
			w.requireCurrent()
		})
	}
}

// If both the bucket and the cluster have lost samples, neither backups nor restores succeed until the operator starts over.
func TestSamplesThatAreLostTwice(t *testing.T) {
	for _, dir := range []string{"data/", "lists/"} {
		inWorld(t, 1, func(w *world) {
			w.backedUp()
			w.stopAll()
			w.remove(seriesName(1), series.Always())
			require.NoError(w.t, w.bucket.Delete(w.t.Context(), w.archive.Path(w.keys(dir)[0])))
			for range 2 {
				w.restart()
				_, err := w.request(Request{})
				require.ErrorIs(w.t, err, errVanished, dir)
				_, b, ok := w.tryRestore(w.cluster(), math.MaxInt64)
				require.False(w.t, ok || b.Manifest.Complete)
			}
			_, err := w.request(Request{StartOver: true})
			require.NoError(w.t, err)
			got, _, ok := w.tryRestore(w.cluster(), math.MaxInt64)
			require.True(w.t, ok)
			require.NotEmpty(w.t, got[seriesName(1)], "the other days are kept")
		})
	}
}

// Without the bucket's objects, only counts can show a loss. Newer samples must not make up for it, even if the objects bear a
// time in the future.
func TestNewerSamplesHideNoLoss(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		w.live(10 * time.Minute)
		w.skew.Store(int64(10 * days))
		w.now(0)
		w.skew.Store(0)

		w.stopAll()
		w.remove(seriesName(1), past(5*time.Minute, 0))
		w.loseObjects("data/2000-01-01/")
		w.live(10 * time.Minute)
		w.startAll()

		_, err := w.request(Request{})
		require.ErrorIs(w.t, err, errVanished)
	})
}

// Once a loss is known, late samples of the same time range must not make up for it either.
func TestLateSamplesHideNoKnownLoss(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		w.remove(seriesName(1), past(13*time.Hour, 12*time.Hour))
		w.loseObjects("data/")
		_, err := w.request(Request{})
		require.ErrorIs(w.t, err, errVanished)

		for i := range 10 {
			w.write(time.Now().Add(-14*time.Hour + time.Duration(i+1)*time.Minute))
		}

		_, err = w.request(Request{})
		require.ErrorIs(w.t, err, errVanished)
	})
}

// loseObjects deletes all objects in a directory of the archive.
func (w *world) loseObjects(dir string) {
	w.t.Helper()
	keys := w.keys(dir)
	require.NotEmpty(w.t, keys)
	for _, key := range keys {
		require.NoError(w.t, w.bucket.Delete(w.t.Context(), w.archive.Path(key)))
	}
}

func TestFullBucketIsPruned(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		w.live(6 * time.Hour)
		w.now(0)
		manifests, objects, want := len(w.manifests()), len(w.keys("")), w.truth()
		w.faults.full.Store(true)
		w.stopAll()
		time.Sleep(days)
		w.startAll()
		synctest.Sleep(clockSettles + time.Minute)
		require.Less(w.t, len(w.manifests()), manifests)
		require.Less(w.t, len(w.keys("")), objects)
		w.requireSame(want, w.restored(math.MaxInt64))
	})
}

// A deletion turns only the changes in its own time range into doubts.
func TestLateSamplesBesideADeletion(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		w.write(time.Now().Add(-days - time.Minute))
		w.delete(seriesName(1), past(time.Hour, 0))
		time.Sleep(2 * pollInterval)
		w.requireCurrent()
	})
}

// Samples that are stored twice must not make up for those of a lost list.
func TestOverlappingSegmentsCountOnce(t *testing.T) {
	segment := func(mint, maxt int64, part uint8, samples int64) archive.Segment {
		r := archive.Range{Mint: mint, Maxt: maxt}
		return archive.Segment{
			Range: r, Partitions: feed.OnePartition(series.Shard(part)), Counts: []archive.Count{{Part: part, Samples: samples}},
			Objects: []archive.Object{{Range: r, Samples: samples}},
		}
	}
	c := contents{}
	c.add([]archive.Segment{segment(10, 19, 0, 1), segment(0, 99, 0, 20), segment(0, 99, 1, 300), segment(100, 199, 0, 4000)})
	require.EqualValues(t, 4320, c.samples(series.Span{Mint: 0, Maxt: 199}))
	require.EqualValues(t, 320, c.samples(series.Span{Mint: 0, Maxt: 150}))
}
