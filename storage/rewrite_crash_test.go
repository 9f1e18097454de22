package storage

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// These tests write bursts of samples, each inside a window of its own. A window keeps its first and last sample, so the oracle is
// the same set of bursts before and after downsampling.
const (
	burstSamples = 5
	burstStep    = int64(10_000)
	busySeries   = 8
	busyDays     = 2
	busyAgeDays  = 90
)

// bursts is a set of bursts, by their first sample.
type bursts map[spot]bool

func (b bursts) without(gone func(spot) bool) bursts {
	b = maps.Clone(b)
	maps.DeleteFunc(b, func(at spot, _ bool) bool { return gone(at) })
	return b
}

func readBursts(t *testing.T, db *DB) bursts {
	found := bursts{}
	for ls, samples := range readAll(t, db) {
		i, err := strconv.Atoi(string(series.Labels(ls).Get("i")))
		require.NoError(t, err)
		for at, bits := range samples {
			require.Equal(t, math.Float64bits(valueAt(spot{i, at})), bits)
			first := floor(at, windowWidth) + burstStep
			found[spot{i, first}] = true
			require.NotZero(t, samples[first])
			require.NotZero(t, samples[first+(burstSamples-1)*burstStep])
		}
	}
	return found
}

// countWithDuplicates counts samples, raw or in windows, as often as they are stored.
func countWithDuplicates(t *testing.T, db *DB) (total int64) {
	found, err := db.selectSeries(t.Context(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64}, true)
	require.NoError(t, err)
	for _, s := range found {
		n, err := floatSamples(s.Chunks)
		require.NoError(t, err)
		total += n
	}
	return total
}

// powerLoss is a disk that must have all bursts of least, and none beyond most.
type powerLoss struct {
	fs          *crashfs.Disk
	least, most bursts
}

// busyStore runs short work in the middle of rewrites, and compares the DB with an oracle. It needs a bubble.
type busyStore struct {
	*running
	t    *testing.T
	disk *crashfs.Disk
	rng  *rand.Rand

	want      bursts
	windows   int64 // that have been used in each half of a day
	policies  uint64
	snapshots map[string]bursts
	// early is from before the rewrite.
	early series.Holdings

	mu struct {
		sync.Mutex
		rng         *rand.Rand
		least, most bursts // nil while the power is safe
		losses      []powerLoss
	}
}

func newBusyStore(t *testing.T, seed uint64) *busyStore {
	time.Sleep(time.Until(time.UnixMilli(midnight + busyAgeDays*dayMillis)))
	s := &busyStore{
		t: t, disk: crashfs.New(), rng: rand.New(rand.NewPCG(seed, 1)),
		want: bursts{}, snapshots: map[string]bursts{},
	}
	s.mu.rng = rand.New(rand.NewPCG(seed, 2))

	opts := busyOptions(t)
	s.running = run(t, errorfs.Wrap(s.disk, errorfs.InjectorFunc(s.beforeOperation)), opts)
	s.flushLate()
	return s
}

func busyOptions(t *testing.T) Options {
	return Options{Tiers: fiveMinutes(century), MaxExemplars: -1, Events: Events{
		Background: func(what string, err error) {
			if what != "open store" { // A power loss may tear the last record of the manifest.
				t.Errorf("%s: %v", what, err)
			}
		},
		Damaged: func(i integrity.Damage) { t.Errorf("part %s counts as damaged: %v", i.Part, i.Err) },
	}}
}

// beforeOperation loses the power before a sample of the disk's writes, or before all with -thorough.
func (s *busyStore) beforeOperation(op errorfs.Op) error {
	const oneIn = 60
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.most == nil || op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
		return nil
	}
	if *thorough || s.mu.rng.IntN(oneIn) == 0 {
		fs := s.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * s.mu.rng.IntN(3), RNG: s.mu.rng})
		s.mu.losses = append(s.mu.losses, powerLoss{fs, s.mu.least, s.mu.most})
	}
	return nil
}

// armPowerLosses ends the setup.
func (s *busyStore) armPowerLosses() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.least, s.mu.most = s.want, s.want
}

func (s *busyStore) expectAfterPowerLoss(least, most bursts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.most != nil {
		s.mu.least, s.mu.most = least, most
	}
}

// expect makes a set the oracle, and compares the DB with it.
func (s *busyStore) expect(want bursts) {
	s.want = want
	s.expectAfterPowerLoss(want, want)
	require.Equal(s.t, want, readBursts(s.t, s.DB))
}

// add stores new bursts of all series, in each half of each day.
func (s *busyStore) add(store func(times []int64)) {
	var times []int64
	after := maps.Clone(s.want)
	for half := range int64(2 * busyDays) {
		first := midnight + half*dayMillis/2 + s.windows*windowWidth + burstStep
		for n := range int64(burstSamples) {
			times = append(times, first+n*burstStep)
		}
		for i := range busySeries {
			after[spot{i, first}] = true
		}
	}
	s.windows++

	s.expectAfterPowerLoss(s.want, after)
	store(times)
	s.expect(after)
}

// remove runs an operation that removes exactly some bursts.
func (s *busyStore) remove(gone func(spot) bool, do func() error) {
	after := s.want.without(gone)
	s.expectAfterPowerLoss(after, s.want)
	require.NoError(s.t, do())
	s.expect(after)
}

// removeParts runs an operation that removes whole parts, which end by maxt. What it removes must stay away.
func (s *busyStore) removeParts(maxt int64, do func()) {
	least := s.want.without(func(at spot) bool { return at.t <= maxt })
	s.expectAfterPowerLoss(least, s.want)
	do()

	left := readBursts(s.t, s.DB)
	requireBetween(s.t, least, left, s.want)
	s.expect(left)
}

func requireBetween(t *testing.T, least, have, most bursts) {
	t.Helper()
	require.Empty(t, least.without(func(at spot) bool { return have[at] }), "these are lost")
	require.Empty(t, have.without(func(at spot) bool { return most[at] }), "these are back")
}

func (s *busyStore) writeLate() {
	s.add(func(times []int64) {
		f := row(nil, 0, 0)
		for i, ref := range define(s.t, s.DB, busySeries) {
			for _, at := range times {
				f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, at), append(f.Values, valueAt(spot{i, at}))
			}
		}
		put(s.t, s.DB, f)
	})
}

func (s *busyStore) flushLate() {
	s.writeLate()
	require.NoError(s.t, s.Flush(s.t.Context()))
}

// burstSeries returns all series with a chunk for each burst.
func burstSeries(times []int64) (all []chunk.Series) {
	for i := range busySeries {
		ls := series.Labels(key(strconv.Itoa(i)))
		one := chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
		for burst := range slices.Chunk(times, burstSamples) {
			var values []float64
			for _, at := range burst {
				values = append(values, valueAt(spot{i, at}))
			}
			c, _ := chunk.EncodeFloats(nil, burst, values)
			one.Chunks = append(one.Chunks, c)
		}
		all = append(all, one)
	}
	slices.SortFunc(all, chunk.CompareSeries)
	return all
}

func (s *busyStore) importRaw() {
	s.add(func(times []int64) {
		_, err := s.Import(s.t.Context(), chunk.SetOf(burstSeries(times)))
		require.NoError(s.t, err)
	})
}

func (s *busyStore) backfill() {
	s.add(func(times []int64) {
		_, err := s.Backfill(s.t.Context(), burstSeries(times), nil)
		require.NoError(s.t, err)
	})
}

// deleteSome deletes the hours around the end of the first day from a series.
func (s *busyStore) deleteSome() {
	const mint, maxt = midnight + 11*hour, midnight + dayMillis + 11*hour
	i := s.rng.IntN(busySeries)
	s.remove(func(at spot) bool { return at.series == i && mint <= at.t && at.t <= maxt }, func() error {
		return s.Delete(s.t.Context(), mint, maxt, equal("i", strconv.Itoa(i)))
	})
}

func (s *busyStore) expireSome() { s.expireSeries(s.rng.IntN(busySeries)) }

// expireSeries expires the first day of a series by a rule, which it then retires.
func (s *busyStore) expireSeries(i int) {
	s.policies++
	policy := expiry.Policy{Number: s.policies, Rules: expiry.Rules{keepFor(1, "i", strconv.Itoa(i))}, Today: midnight + 2*dayMillis}
	s.remove(func(at spot) bool { return at.series == i && at.t < midnight+dayMillis }, func() error {
		return s.Expire(s.t.Context(), expiry.History{policy})
	})
	require.NoError(s.t, s.Expire(s.t.Context(), nil))
}

func (s *busyStore) holdings() series.Holdings {
	require.NoError(s.t, s.Flush(s.t.Context()))
	h, err := s.Holdings(s.t.Context())
	require.NoError(s.t, err)
	return h
}

// dropFrom drops half of the shards that are held.
func (s *busyStore) dropFrom(h series.Holdings) {
	held, shards := slices.Collect(h.Shards.All()), &series.ShardSet{Bits: h.Shards.Bits}
	for _, n := range s.rng.Perm(len(held))[:len(held)/2] {
		shards.Add(held[n])
	}
	s.remove(func(at spot) bool { return shards.Has(series.Labels(key(strconv.Itoa(at.series))).Fingerprint()) }, func() error {
		return s.DropShards(s.t.Context(), shards, h.Before)
	})
}

func (s *busyStore) dropSome() { s.dropFrom(s.holdings()) }

// retainWith does the scheduled short work under another retention, with a trusted clock.
func (s *busyStore) retainWith(r Retention) {
	s.maintenance.Lock()
	defer s.maintenance.Unlock()
	defer s.retention.Store(s.retention.Swap(&r))
	s.clockWatch = clockWatch{db: s.DB, seen: time.Now(), since: time.Now().Add(-trial)}
	s.maintainShort(s.t.Context(), time.Now())
}

// ageOutFirstDay shortens the retention until the day on which the first part ends is dropped.
func (s *busyStore) ageOutFirstDay() {
	end := floor(s.parts.snapshot()[0].Meta().MaxT, dayMillis) + dayMillis
	age := time.Since(time.UnixMilli(end))
	s.removeParts(end, func() { s.retainWith(Retention{Raw: time.Hour, Tiers: fiveMinutes(age)}) })
}

func (s *busyStore) exceedSize() {
	s.removeParts(math.MaxInt64, func() { s.retainWith(Retention{Raw: century, Bytes: s.Extent().Bytes - 1}) })
}

func (s *busyStore) quarantinePartAt(i int) {
	m := s.parts.snapshot()[i].Meta()
	s.removeParts(m.MaxT, func() {
		require.NoError(s.t, s.SetAside(m.Part.String()))
		require.NoError(s.t, s.DropAside(s.t.Context(), m.Part.String()))
	})
}

func (s *busyStore) snapshot() {
	name, err := s.Snapshot(s.t.Context(), false, nil)
	require.NoError(s.t, err)
	s.snapshots[name] = s.want
}

// verify compares the DB, its snapshots and the disks of all power losses with the oracle.
func (s *busyStore) verify() {
	s.expect(s.want)
	s.expectAfterPowerLoss(nil, nil)
	losses := append(s.mu.losses, powerLoss{s.disk.CrashClone(vfs.CrashCloneCfg{}), s.want, s.want})

	require.Empty(s.t, buildFiles(s.t, s.DB))
	cleanUp(s.t, s.DB)
	s.expect(s.want)
	s.stop()

	for _, loss := range losses {
		again := run(s.t, loss.fs, busyOptions(s.t))
		have := readBursts(s.t, again.DB)
		requireBetween(s.t, loss.least, have, loss.most)
		require.EqualValues(s.t, burstSamples*len(have), countWithDuplicates(s.t, again.DB), "inputs and result both count")
		require.NoError(s.t, again.Seal(s.t.Context()))
		require.Equal(s.t, have, readBursts(s.t, again.DB))
		again.stop()
	}
	for name, want := range s.snapshots {
		db, err := Open(s.path(snapshotsDir, name), Options{FS: s.disk})
		require.NoError(s.t, err)
		have := readBursts(s.t, db)
		require.NoError(s.t, db.Close())
		require.Equal(s.t, want, have)
	}
}

// cleanUp removes tombstones, dropped shards and retired rules, which must not bring back what they hid.
func cleanUp(t *testing.T, db *DB) {
	require.NoError(t, db.CleanTombstones(t.Context()))
	sweepAll(t, db)
	require.NoError(t, db.withRewriting(t.Context(), db.reclaimer.forgetDropped))
}

// rewriteKind is a way to make the DB rewrite its first part.
type rewriteKind struct {
	name    string
	prepare func(*busyStore)
	run     func(context.Context, *DB) error
}

func (s *busyStore) sealed() *busyStore {
	require.NoError(s.t, s.Seal(s.t.Context()))
	return s
}

func (s *busyStore) downsampleDays() {
	for day := midnight; day < midnight+busyDays*dayMillis; day += dayMillis {
		require.NoError(s.t, runJob(s.t.Context(), s.DB, downsampleJob{start: day, end: day + dayMillis, width: windowWidth, samples: true}))
	}
}

var rewriteKinds = []rewriteKind{
	{"seal", func(*busyStore) {}, func(ctx context.Context, db *DB) error { return db.Seal(ctx) }},
	{"downsampling", func(*busyStore) {}, func(ctx context.Context, db *DB) error { return db.Downsample(ctx) }},
	{"monthly merge", (*busyStore).downsampleDays, func(ctx context.Context, db *DB) error { return db.Downsample(ctx) }},
	{"merge of a moved month", func(s *busyStore) {
		require.NoError(s.t, s.Downsample(s.t.Context()))
		s.dropSome()
		s.backfill()
	}, func(ctx context.Context, db *DB) error { return db.Downsample(ctx) }},
	{"clean", func(s *busyStore) { s.sealed().deleteSome() }, func(ctx context.Context, db *DB) error { return db.CleanTombstones(ctx) }},
	{"reclaim", func(s *busyStore) { s.sealed().dropSome() }, func(ctx context.Context, db *DB) error {
		return db.withRewriting(ctx, func() error { return db.reclaimer.runDue(ctx, time.Now()) })
	}},
	{"sweep", func(s *busyStore) { s.sealed().expireSome() }, func(ctx context.Context, db *DB) error {
		return db.withRewriting(ctx, func() error { return db.sweeper.runDue(ctx, time.Now()) })
	}},
}

// shortWork is something that happens during a rewrite, and the reason for which that abandons it, if any.
type shortWork struct {
	name     string
	run      func(*busyStore)
	abandons abandonReason
}

var shortWorks = []shortWork{
	{name: "late samples", run: (*busyStore).writeLate},
	{name: "flush", run: (*busyStore).flushLate},
	{name: "import", run: (*busyStore).importRaw},
	{name: "backfill", run: (*busyStore).backfill},
	{name: "snapshot", run: (*busyStore).snapshot},
	{name: "deletion and later samples", run: func(s *busyStore) {
		s.deleteSome()
		s.flushLate()
	}},
	{name: "retired rule", run: (*busyStore).expireSome},
	{name: "shards that come back", run: func(s *busyStore) {
		s.dropSome()
		s.importRaw()
	}},
	{name: "retention", run: (*busyStore).ageOutFirstDay, abandons: inputRemoved},
	{name: "size limit", run: (*busyStore).exceedSize, abandons: inputRemoved},
	{name: "quarantine", run: func(s *busyStore) { s.quarantinePartAt(0) }, abandons: inputRemoved},
}

// stepsOf returns how often the first rewrite of a kind checks for an interruption. The last time is for the last row of its index.
func stepsOf(t *testing.T, kind rewriteKind, seed uint64) (steps int) {
	bubble.Test(t, func(t *testing.T) {
		s := newBusyStore(t, seed)
		kind.prepare(s)
		first := s.parts.snapshot()[0]
		ctx := pauseRewrites(t, s.DB, func(int) func() {
			if s.parts.contains(first) {
				steps++
			}
			return nil
		})
		require.NoError(t, kind.run(ctx, s.DB))
	})
	require.Greater(t, steps, busySeries)
	return steps
}

// Each kind of short work happens during each kind of rewrite: at its first series, halfway, or at the last row of its index.
func TestCrashOfRewritesBesideShortWork(t *testing.T) {
	testenv.NoRace(t)
	testenv.Slow(t)
	const seed = 1
	earlyDrop := shortWork{name: "drop of earlier holdings", run: func(s *busyStore) { s.dropFrom(s.early) }, abandons: shardsDropped}

	for k, kind := range rewriteKinds {
		last := stepsOf(t, kind, seed)
		for w, work := range append(slices.Clone(shortWorks), earlyDrop) {
			steps := []int{1, last / 2, last}
			if !*thorough {
				steps = []int{steps[(k+w)%len(steps)]}
			}
			for _, step := range steps {
				t.Run(fmt.Sprintf("%s/%s/step=%d", kind.name, work.name, step), func(t *testing.T) {
					bubble.Test(t, func(t *testing.T) {
						s := newBusyStore(t, seed)
						kind.prepare(s)
						s.early = s.holdings()
						s.armPowerLosses()

						ctx := pauseAt(t, s.DB, step, func() { work.run(s) })
						require.NoError(t, kind.run(ctx, s.DB))
						ctx.requireOutcome(work.abandons)
						s.verify()
					})
				})
			}
		}
	}
}

// Random short work happens at random steps of a sequence of random rewrites.
func TestCrashOfRandomRewritesBesideShortWork(t *testing.T) {
	testenv.NoRace(t)
	testenv.Slow(t)
	const rounds, worksPerRound, meanSteps = 5, 3, 15
	seeds := uint64(4)
	if *thorough {
		seeds = 12
	}

	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, rng := newBusyStore(t, seed), rand.New(rand.NewPCG(seed, 3))
				s.armPowerLosses()
				total := 0
				for range rounds {
					kind, limit := rewriteKinds[rng.IntN(len(rewriteKinds))], total+worksPerRound
					s.flushLate()
					kind.prepare(s)

					ctx := pauseRewrites(t, s.DB, func(int) func() {
						if total == limit || rng.IntN(meanSteps) > 0 {
							return nil
						}
						total++
						work := shortWorks[rng.IntN(len(shortWorks))]
						t.Logf("%s during %s", work.name, kind.name)
						return func() { work.run(s) }
					})
					require.NoError(t, kind.run(ctx, s.DB))
					ctx.wait()
					s.expect(s.want)
				}
				require.Positive(t, total)
				s.verify()
			})
		})
	}
}
