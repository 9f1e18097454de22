package backup

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	badDaysSeed  = flag.Uint64("baddays.seed", 1, "first seed of TestBadDays")
	badDaysSeeds = flag.Uint64("baddays.seeds", 10, "number of seeds of TestBadDays")
)

// minRestores is the number of successful restores that a run of TestBadDays must exceed.
const minRestores = 20

// TestBadDays holds one invariant through random faults: a restore that succeeds has every sample of the complete backups up
// to its time, unless that was deleted or has expired. In the end, backups and restores must succeed again.
func TestBadDays(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for seed := *badDaysSeed; seed < *badDaysSeed+*badDaysSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, 2, func(w *world) {
				w.retention, w.settings.Interval, w.settings.Keep = 3*days, 30*time.Minute, 30*time.Hour
				w.history(2*days, 2*time.Hour)
				w.startAll()
				(&badDays{world: w, rng: rand.New(rand.NewPCG(seed, 0)), writtenAt: map[int64]int64{}}).run()
			})
		})
	}
}

// badDays is the simulation. It learns what backups must have from the cluster, never from the bucket.
type badDays struct {
	*world
	rng   *rand.Rand
	disks []disk
	// due has the samples of all complete backups, without those that were deleted since.
	due      samples
	promises []promise
	deleted  []deletion
	// writtenAt has the time at which the samples of each timestamp were written, both in ms.
	writtenAt map[int64]int64
	// completeAt is that of the last complete backup that has been noted.
	completeAt int64
	// checked counts the restores that have succeeded.
	checked int
	// startedOver is set once the operator has had to give up on lost backups.
	startedOver bool
}

// promise is what a complete backup and all later ones must have, apart from later deletions.
type promise struct {
	archive.Entry
	samples   samples
	deletions int // before it
}

type deletion struct {
	name string
	series.Span
}

func (d deletion) from(s samples) {
	s[d.name] = slices.DeleteFunc(s[d.name], func(t int64) bool { return d.Mint <= t && t <= d.Maxt })
}

type event struct {
	name string
	do   func()
}

func (s *badDays) run() {
	everyday := []event{
		{"backup now", func() { _, _ = s.request(Request{}) }},
		{"late samples", func() { s.write(time.Now().Add(-s.ago())) }},
		{"deletion", func() { s.deleteFrom(s.world) }},
		{"restart", s.restart},
		{"failover", func() { s.peers.SetLeader(1 - s.peers.Leader()) }},
		{"deposed leader", func() {
			s.faults.before(errorfs.OpRename, "manifests", func() { s.peers.FailNextProposal(errors.New("leadership lost")) })
		}},
	}
	while := func() {
		for range 1 + s.rng.IntN(3) {
			s.happen(everyday)
		}
	}
	all := append(slices.Clip(everyday),
		event{"copy of the disks", func() { s.disks = append(s.disks, s.copyDisk()) }},
		event{"rollback", func() { s.putDisk(s.disks[s.rng.IntN(len(s.disks))]); s.startAll() }},
		event{"loss of samples", func() {
			s.stopAll()
			s.remove(seriesName(s.rng.IntN(testSeries)), past(s.ago(), 0))
			s.startAll()
		}},
		event{"lost object", s.loseObject},
		event{"locked objects", func() { s.faults.locked.Store(new(fmt.Sprintf("%x.", s.rng.IntN(16)))) }},
		event{"full bucket", func() { s.faults.full.Store(true); while(); s.faults.full.Store(false) }},
		event{"lagging listings", func() { s.faults.lag.Store(int64(listingTimeout / 2)); while(); s.faults.lag.Store(0) }},
		event{"vanished mount", func() { s.unmount(); while(); s.mount() }},
		event{"clock jump", s.jump},
		event{"clone", func() { s.fork(while) }},
		event{"operator", s.repair},
		event{"quiet hours", func() { s.drop(time.Now().Add(-s.retention)); time.Sleep(5 * time.Hour) }},
	)
	s.disks = append(s.disks, s.copyDisk())
	s.note()
	s.endure(all)
	// No restore succeeds between an irreplaceable loss and the operator's repair, which may have been most of the time.
	if s.checked <= minRestores && s.startedOver {
		s.endure(all)
	}
	require.Greater(s.t, s.checked, minRestores, "too few restores have succeeded to show anything")
}

// endure runs 60 events, after which a repair must make restores succeed again.
func (s *badDays) endure(events []event) {
	s.checked = 0
	for range 60 {
		s.happen(events)
	}
	s.repair()
	s.note()
	before := s.checked
	s.check(s.cluster(), math.MaxInt64)
	require.Greater(s.t, s.checked, before, "the last restore has failed")
}

func (s *badDays) ago() time.Duration {
	return time.Duration(s.rng.Int64N(int64(2*days))) >> s.rng.IntN(8)
}

// happen runs one of some events, lets time pass, and checks some restores.
func (s *badDays) happen(events []event) {
	e := events[s.rng.IntN(len(events))]
	s.t.Log(time.Now().UTC().Format(time.DateTime), e.name)
	e.do()
	s.note()
	s.write(time.Now())
	time.Sleep(time.Second + time.Duration(s.rng.Int64N(int64(time.Hour)))>>s.rng.IntN(8))
	s.note()
	if len(s.manifests()) == 0 {
		return
	}
	c := s.cluster()
	if len(c.Branches) > 1 {
		_, _, ok := s.tryRestore(c, math.MaxInt64)
		require.False(s.t, ok, "a restore has chosen a branch by itself")
		own, _ := archive.ParseEntry(s.status().Manifest)
		c = c.On(c.Branches[slices.IndexFunc(c.Branches, func(b archive.Branch) bool { return b.Has(own) })])
	}
	s.check(c, math.MaxInt64)
	s.check(c, c.Entries[s.rng.IntN(len(c.Entries))].Time)
}

func (s *badDays) write(at time.Time) {
	s.writtenAt[at.UnixMilli()] = time.Now().UnixMilli()
	s.world.write(at)
}

// truthAt returns the samples of the cluster, without those that were written at or after a time.
func (s *badDays) truthAt(at int64) samples {
	all := s.truth()
	for name, ts := range all {
		all[name] = slices.DeleteFunc(ts, func(t int64) bool { return s.writtenAt[t] >= at })
	}
	return all
}

// note records the promise of a backup that has been completed since the last call. That covers what was written before its round began.
func (s *badDays) note() {
	synctest.Wait()
	status := s.status()
	e, _ := archive.ParseEntry(status.Manifest)
	if status.CompleteAt == s.completeAt {
		return
	}
	// After a rollback, the checkpoint is that of an earlier backup.
	if s.completeAt = status.CompleteAt; e.Complete && (len(s.promises) == 0 || e.Number > s.promises[len(s.promises)-1].Number) && s.wroteLast() {
		s.due = s.due.with(s.truthAt(status.CompleteAt))
		s.promises = append(s.promises, promise{e, s.due.with(nil), len(s.deleted)})
	}
}

// wroteLast reports whether the checkpoint is that of a round with the right time, rather than of an adopted manifest.
func (s *badDays) wroteLast() bool {
	c := s.state.Cursor()
	return c.At == checkpointOf(c).CompleteAt && time.Since(time.UnixMilli(c.At)).Abs() < days
}

func (s *badDays) check(c *restore.Cluster, asOf int64) {
	got, b, ok := s.tryRestore(c, asOf)
	if !ok {
		return
	}
	s.checked++
	for _, p := range slices.Backward(s.promises) {
		if p.Number > b.Manifest.Number {
			continue
		}
		want := p.samples.with(nil)
		if p.Number < b.Manifest.Number {
			for _, d := range s.deleted[p.deletions:] {
				d.from(want)
			}
		}
		expired := time.Now().Add(-s.retention).UnixMilli()
		for name, ts := range want {
			for _, t := range ts {
				if _, found := slices.BinarySearch(got[name], t); !found && t >= expired {
					s.t.Fatalf("backup %d lacks the sample of %s at %s, which backup %d had", b.Manifest.Number, name, formatTime(t), p.Number)
				}
			}
		}
		return
	}
}

func (s *badDays) deleteFrom(w *world) {
	from := s.ago()
	d := deletion{seriesName(s.rng.IntN(testSeries)), past(from, from/2)}
	w.delete(d.name, d.Span)
	if s.deleted = append(s.deleted, d); s.due != nil {
		d.from(s.due)
	}
}

func (s *badDays) loseObject() {
	keys, err := s.archive.Keys(s.t.Context())
	require.NoError(s.t, err)
	all := slices.Sorted(maps.Keys(keys))
	for _, e := range s.manifests() {
		all = append(all, e.Key)
	}
	// Most objects are only needed by old backups. Keys have times, so the later ones of a directory are the newer ones.
	dir := []string{"data/", "data/", "lists/", "catalogs/", "manifests/"}[s.rng.IntN(5)]
	if all = slices.DeleteFunc(all, func(key string) bool { return !strings.HasPrefix(key, dir) }); len(all) > 0 {
		key := all[len(all)-1-s.rng.IntN(len(all))>>s.rng.IntN(6)]
		s.t.Log(key)
		own, _ := archive.ParseEntry(s.status().Manifest)
		newest := s.manifests().Last()
		rolledBack := own.Number < newest.Number && s.promised(newest)
		if key == newest.Key && rolledBack {
			s.due, s.promises = nil, nil // No trace of this backup is left.
		}
		require.NoError(s.t, s.bucket.Delete(s.t.Context(), s.archive.Path(key)))
		if key == own.Key && !rolledBack { // Only the cluster knows of it now, and a rollback would erase that too.
			_, err := s.request(Request{})
			require.Error(s.t, err)
			s.repair()
		}
	}
}

func (s *badDays) promised(e archive.Entry) bool {
	return slices.ContainsFunc(s.promises, func(p promise) bool { return p.Entry == e })
}

// jump sets the clocks wrong for some minutes, perhaps from a start on.
func (s *badDays) jump() {
	s.skew.Store(int64(10*days) * int64(2*s.rng.IntN(2)-1))
	if s.rng.IntN(2) == 0 {
		s.restart()
	}
	_, _ = s.request(Request{})
	synctest.Sleep(20 * time.Minute)
	s.skew.Store(0)
}

// fork runs a clone for a while, and then resolves the fork.
func (s *badDays) fork(while func()) {
	s.repair()
	s.note()
	clone := s.clone(s.disks[s.rng.IntN(len(s.disks))])
	_, _ = clone.request(Request{})
	clone.write(time.Now().Add(-s.ago()))
	s.deleteFrom(clone)
	while()
	while()
	clone.stopAll()
	s.repair()
}

// repair does what the problems advise.
func (s *badDays) repair() {
	_, err := s.request(Request{ResolveFork: true})
	if errors.Is(err, errVanished) {
		s.t.Log("starting over:", err)
		s.due, s.promises, s.disks, s.startedOver = nil, nil, nil, true
		_, err = s.request(Request{StartOver: true, ResolveFork: true})
		s.disks = append(s.disks, s.copyDisk())
	}
	require.NoError(s.t, err)
}
