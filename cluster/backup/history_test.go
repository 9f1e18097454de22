package backup

import (
	"encoding/json"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// backedUp starts the nodes with two days of samples, and backs these up.
func (w *world) backedUp() {
	time.Sleep(4 * time.Hour)
	w.settings.Interval = time.Hour
	w.history(2*days, time.Hour)
	w.startAll()
	require.True(w.t, w.now(0).Complete)
}

// A cluster whose disks are rolled back continues from the newest backup. That keeps the samples which the
// cluster lacks, although newer ones outnumber them, and although the cluster uses the numbers of deletions again.
func TestRollback(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.backedUp()
		w.delete(seriesName(0), past(2*days, 0))
		old := w.copyDisk()
		w.live(10 * time.Minute)
		w.write(time.Now().Add(-days - time.Minute))
		w.delete(seriesName(1), past(2*days, days))
		w.delete(seriesName(2), past(2*days, days))
		w.now(0)
		lost := w.truth()

		w.putDisk(old)
		w.write(time.Now().Add(-days - 2*time.Minute))
		w.delete(seriesName(3), past(3*days, 0))
		delete(lost, seriesName(3))
		w.startAll()
		require.Len(w.t, w.now(0).Warnings, 1)
		w.live(4 * time.Hour)
		w.now(0)
		want := lost.with(w.truth())
		w.requireSame(want, w.restored(math.MaxInt64))
		require.NotNil(w.t, w.status().Loss)

		w.locked(func() {
			w.mu.samples = want
			w.logLocked(changes.Added, series.Always())
		})
		w.now(0)
		require.Empty(w.t, w.now(0).Warnings)
		require.Nil(w.t, w.status().Loss)
		w.requireCurrent()
	})
}

// A cluster that was rolled back must not apply a deletion again that the catalog has lost, because that would hide the samples
// that were written after it.
func TestRollbackWithoutCatalog(t *testing.T) {
	for _, restart := range []bool{false, true} {
		inWorld(t, 1, func(w *world) {
			w.backedUp()
			w.delete(seriesName(0), past(2*days, 0))
			old := w.copyDisk()
			w.now(0)
			w.putDisk(old) // From now on, only the catalog has the number of that deletion.
			w.startAll()
			w.live(time.Minute)
			w.write(time.Now().Add(-days - time.Minute))
			w.now(0)
			want := w.truth()

			w.stopAll()
			w.loseObjects("catalogs/")
			if restart { // This writes a new catalog.
				w.startAll()
				w.now(0)
			}
			for range 2 {
				w.putDisk(old)
				w.startAll()
				require.Len(w.t, w.now(0).Warnings, 1)
				w.requireSame(want, w.restored(math.MaxInt64))
			}
		})
	}
}

func TestFork(t *testing.T) {
	testenv.NoRace(t)
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		clone := w.clone(w.copyDisk())
		clone.write(time.Now().Add(-time.Minute))
		clone.now(0)
		w.live(time.Minute)
		for _, one := range []*world{w, clone, w} {
			_, err := one.request(Request{})
			require.ErrorIs(w.t, err, archive.ErrForked)
			require.ErrorContains(w.t, err, "the branch "+one.ownBranch().Branch)
			require.True(w.t, one.status().Forked)
		}
		branch, before := w.ownBranch().Branch, w.manifests()
		w.restart()
		time.Sleep(30 * time.Hour)
		require.Subset(w.t, w.manifests(), before, "nothing is pruned")
		require.Equal(w.t, branch, w.ownBranch().Branch)
		_, err := w.cluster().Open(w.t.Context(), math.MaxInt64)
		require.ErrorIs(w.t, err, archive.ErrForked)
		for _, one := range []*world{w, clone} {
			got, _, ok := w.tryRestore(one.ownBranch(), math.MaxInt64)
			require.True(w.t, ok)
			w.requireSame(one.truth(), got)
		}

		// A clone that is started again does not take over the branch that was kept.
		clone.stopAll()
		_, err = w.request(Request{ResolveFork: true})
		require.NoError(w.t, err)
		clone.startAll()
		_, err = clone.request(Request{})
		require.ErrorIs(w.t, err, archive.ErrForked)
		clone.stopAll()

		_, err = w.request(Request{ResolveFork: true})
		require.NoError(w.t, err)
		require.False(w.t, w.status().Forked)
		for range 3 {
			w.requireCurrent()
			w.requireSame(w.truth(), w.restored(time.Now().Add(-20*time.Hour).UnixMilli()))
			time.Sleep(13 * time.Hour)
		}
		require.Equal(w.t, w.manifests(), w.cluster().Entries, "the other branch is pruned")
		require.Less(w.t, len(w.manifests()), 30)
	})
}

// A restore of an earlier time must not get a clone's backup in place of one whose manifest is lost.
func TestLostManifestBesideAClone(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.backedUp()
		clone := w.clone(w.copyDisk())
		clone.write(time.Now().Add(-time.Second))
		clone.now(0)
		clone.stopAll()
		want, asOf := w.truth(), time.Now().UnixMilli()

		w.live(time.Minute)
		_, err := w.request(Request{ResolveFork: true})
		require.NoError(w.t, err)
		lost := w.status().Manifest
		w.now(0)
		require.NoError(w.t, w.bucket.Delete(w.t.Context(), w.archive.Path(lost)))

		for range 2 {
			w.requireSame(want, w.restored(asOf))
			w.restart()
			w.now(0)
		}
	})
}

// A lost manifest must not let a clone's backups pass for the cluster's own. Pruning would keep them in place of those that the
// cluster wrote during the fork, and a clone that is started again would take over the branch.
func TestLostManifestAfterAFork(t *testing.T) {
	// forkAndResolve returns a stopped clone, and the cluster's backup from the time of the fork, which precedes a deletion.
	forkAndResolve := func(w *world) (clone *world, duringFork archive.Entry) {
		w.backedUp()
		clone = w.clone(w.copyDisk())
		clone.now(0)

		w.live(time.Minute)
		_, err := w.request(Request{})
		require.ErrorIs(w.t, err, archive.ErrForked)
		duringFork = w.manifests().Last()
		time.Sleep(time.Second)
		_, err = clone.request(Request{})
		require.ErrorIs(w.t, err, archive.ErrForked)
		clone.stopAll()

		w.live(time.Minute)
		_, err = w.request(Request{ResolveFork: true})
		require.NoError(w.t, err)
		lost := w.status().Manifest
		w.delete(seriesName(0), series.Always())
		w.now(0)
		require.NoError(w.t, w.bucket.Delete(w.t.Context(), w.archive.Path(lost)))
		return clone, duringFork
	}

	t.Run("pruning", func(t *testing.T) {
		inWorld(t, 1, func(w *world) {
			_, duringFork := forkAndResolve(w)
			want := w.restored(duringFork.Time)
			require.Contains(w.t, want, seriesName(0))

			time.Sleep(30*time.Hour + w.settings.Interval/2) // Between two rounds, the manifests do not change.
			require.Contains(w.t, w.manifests(), duringFork, "the last backup before a deletion is kept")
			require.Equal(w.t, w.manifests(), w.cluster().Entries, "the clone's backups are pruned")
			w.requireSame(want, w.restored(duringFork.Time))
		})
	})

	t.Run("the clone starts again", func(t *testing.T) {
		inWorld(t, 1, func(w *world) {
			clone, _ := forkAndResolve(w)
			clone.startAll()
			_, err := clone.request(Request{})
			require.ErrorIs(w.t, err, archive.ErrForked)
		})
	})
}

// A cluster whose newest manifest is lost continues its own branch, even if a clone has written the newest one that is left.
func TestLostHeadBesideAClone(t *testing.T) {
	for name, tc := range map[string]struct{ resolved, restart bool }{
		"open fork":                {},
		"open fork, restarted":     {restart: true},
		"resolved fork":            {resolved: true},
		"resolved fork, restarted": {resolved: true, restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 1, func(w *world) {
				w.backedUp()
				clone := w.clone(w.copyDisk())
				clone.write(time.Now().Add(-time.Second))
				clone.now(0)
				for _, one := range []*world{w, w, clone} {
					one.live(time.Minute)
					_, err := one.request(Request{})
					require.ErrorIs(w.t, err, archive.ErrForked)
				}
				clone.stopAll()
				if tc.resolved {
					_, err := w.request(Request{ResolveFork: true})
					require.NoError(w.t, err)
				}

				require.NoError(w.t, w.bucket.Delete(w.t.Context(), w.archive.Path(w.status().Manifest)))
				if tc.restart {
					w.restart()
				}
				_, err := w.request(Request{StartOver: true})
				require.ErrorIs(w.t, err, archive.ErrForked)
				_, err = w.request(Request{ResolveFork: true})
				require.NoError(w.t, err)
				w.requireCurrent()
			})
		})
	}
}

// A manifest whose cursor was never committed is neither a fork nor a rollback, whenever it arrives.
func TestManifestWithoutCursor(t *testing.T) {
	for _, late := range []bool{false, true} {
		inWorld(t, 2, func(w *world) {
			w.backedUp()
			arrive := make(chan struct{})
			w.faults.before(errorfs.OpRename, "manifests", func() { <-arrive })
			reads := w.reads()
			time.Sleep(w.settings.Interval + time.Minute)
			w.nodes[0].kill()
			if !late {
				close(arrive)
				synctest.Wait()
			}
			w.peers.SetLeader(1)
			w.now(1)
			if late {
				close(arrive)
				synctest.Wait()
			}
			w.now(1)
			w.requireCurrent()
			require.Equal(w.t, late, len(w.cluster().Entries) < len(w.manifests()))
			require.Less(w.t, w.reads()-reads, reads/2, "everything was compared")
		})
	}
}

// A clock that is wrong for a while dates only its own backups, expires nothing, and hides no changes.
func TestClockJumps(t *testing.T) {
	for _, jump := range []time.Duration{20 * days, -20 * days} {
		inWorld(t, 1, func(w *world) {
			w.retention = 10 * days
			w.backedUp()
			kept := w.truth()
			w.remove(seriesName(1), series.Always())
			w.live(time.Minute)
			w.stopAll()
			w.skew.Store(int64(jump))
			w.startAll()
			w.now(0)
			w.restart() // The time of the last backup is no evidence.
			time.Sleep(30 * time.Minute)
			wrong := w.now(0).Time
			w.skew.Store(0)
			time.Sleep(time.Second)
			w.delete(seriesName(2), past(3*days, 0))
			want := kept.with(w.truth())
			delete(want, seriesName(2))
			right := w.now(0).Time
			require.Equal(w.t, time.Now().UTC(), right)
			w.requireSame(want, w.restored(math.MaxInt64))
			w.requireSame(want, w.restored(time.Now().UnixMilli()))

			before := w.open(math.MaxInt64).Deletions[0].Before
			require.Equal(w.t, wrong.UnixMilli(), before)
			require.Contains(w.t, w.restored(before), seriesName(2))
		})
	}
}

// The first round, and the first one after a rollback, have no earlier one that would show that the clock is behind. Nor does a
// pause between two rounds show that it has been corrected.
func TestFirstRoundWithAClockThatIsBehind(t *testing.T) {
	for _, rollback := range []bool{false, true} {
		inWorld(t, 1, func(w *world) {
			if rollback {
				w.backedUp()
				old := w.copyDisk()
				w.now(0)
				w.putDisk(old)
			}
			w.live(10 * time.Minute)
			w.skew.Store(-int64(10 * days))
			w.startAll()
			w.now(0)
			w.stopAll()
			time.Sleep(2 * time.Hour)
			w.startAll()
			w.now(0)

			w.skew.Store(0)
			w.now(0)
			w.requireCurrent()
		})
	}
}

// testdata/0.3.0 was written by that release. It has five samples of three series, the last of which was then deleted.
func TestBackupOfRelease030(t *testing.T) {
	const (
		dir    = "testdata/0.3.0"
		newest = "manifests/20261227T135303.535Z-complete-a4cfb7cc2074c75e.json.zst"
	)
	inWorld(t, 1, func(w *world) {
		require.NoError(w.t, fs.WalkDir(os.DirFS(dir), ".", func(key string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			data, err := os.ReadFile(filepath.Join(dir, key))
			require.NoError(w.t, err)
			return w.bucket.Put(w.t.Context(), w.archive.Path(key), data)
		}))
		released, m := w.manifests(), w.newest()
		time.Sleep(time.Until(time.UnixMilli(m.Time).Add(time.Minute)))
		saved, deletion := w.restored(math.MaxInt64), w.open(math.MaxInt64).Deletions[0]
		require.Len(w.t, saved, 2)
		require.Len(w.t, saved[seriesName(0)], 5)
		require.Len(w.t, w.restored(deletion.Before)[seriesName(2)], 5)

		// The nodes start with the state that the release has left.
		old, err := json.Marshal(map[string]any{"manifest": newest, "began": released[0].Time, "completeAt": m.CompleteAt, "epoch": 1})
		require.NoError(w.t, err)
		w.nodes[0].SetDown(false)
		err = w.state.Commit(w.t.Context(), w.nodes[0].Propose, feed.Checkpointed{Number: 1, At: m.CompleteAt, Checkpoint: old})
		require.NoError(w.t, err)
		w.record(seriesName(2), deletion.Span)
		w.locked(func() { w.mu.samples = saved })
		w.startAll()
		w.live(time.Minute)
		require.Empty(w.t, w.now(0).Warnings)
		w.requireCurrent()
		require.Equal(w.t, 2, w.newest().Version)
		require.Equal(w.t, m.Days[0], w.newest().Days[0], "an unchanged day was copied again")
		require.Equal(w.t, released, w.cluster().Entries[:len(released)])
		require.Len(w.t, w.restored(deletion.Before)[seriesName(2)], 5)
		names, err := w.fs.List("/backup/" + w.archive.Path("manifests"))
		require.NoError(w.t, err)
		require.Len(w.t, names, len(w.manifests())+1, "the marker is missing")
	})
}

// Nothing is written into an empty mount point, whenever the share disappears.
func TestUnmountedDirectory(t *testing.T) {
	for _, file := range []string{"", "data", "lists", "manifests"} {
		inWorld(t, 2, func(w *world) {
			w.backedUp()
			w.live(time.Minute)
			if file == "" {
				w.unmount()
			} else {
				w.faults.before(errorfs.OpCreate, file, w.unmount)
			}
			w.nodes[1].kill() // It would write at the same time.
			for range 2 {
				_, err := w.request(Request{})
				require.ErrorIs(w.t, err, errVanished, file)
				require.True(w.t, w.status().vanished)
				w.restart()
			}
			synctest.Wait()
			w.mount()
			w.now(0)
			w.requireCurrent()
			require.False(w.t, w.status().vanished)
		})
	}
}

func TestStartOver(t *testing.T) {
	for _, gone := range []string{"", "manifests", "newest"} {
		inWorld(t, 1, func(w *world) {
			w.backedUp()
			w.live(time.Minute)
			key := strings.Replace(gone, "newest", strings.TrimPrefix(w.now(0).Manifest, testCluster+"/"), 1)
			require.NoError(w.t, w.fs.RemoveAll(filepath.Join("/backup", w.archive.Path(key))))
			_, err := w.request(Request{})
			require.ErrorIs(w.t, err, errVanished)
			_, err = w.request(Request{StartOver: true})
			require.NoError(w.t, err)
			w.requireCurrent()
		})
	}
}

func TestDirectoryThatHangs(t *testing.T) {
	inWorld(t, 2, func(w *world) {
		w.backedUp()
		back := make(chan struct{})
		defer close(back)
		w.faults.hook.Store(new(func(errorfs.Op) { <-back }))
		time.Sleep(w.settings.Interval + time.Second)

		hanging, begun := w.settings, time.Now()
		w.settings.Bucket.FS, w.settings.Bucket.URL = vfs.NewMem(), "/spare"
		for _, n := range w.nodes {
			n.backup.Set(&w.settings)
		}
		require.True(w.t, w.now(1).Complete)
		w.nodes[0].backup.Set(&hanging)
		synctest.Wait()
		w.stopAll()
		require.Less(w.t, time.Since(begun), 2*time.Second, "in simulated time")
	})
}
