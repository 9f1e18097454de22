package storage

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/crashfs"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// bandedStore is a DB with series of several metrics in all shards, beside a model of its samples.
type bandedStore struct {
	*running
	t      *testing.T
	labels []series.Labels
	model  map[string]written
	now    int64
}

// newBandedStore opens a disk from oldDisk(t, "no-bands"), whose sealed part has two samples of each series.
func newBandedStore(t *testing.T, fs vfs.FS) *bandedStore {
	s := &bandedStore{t: t, model: map[string]written{}, now: floor(longAgo, dayMillis)}
	for i := range 600 {
		s.labels = append(s.labels, series.FromStrings("__name__", fmt.Sprint("m", i%5), "i", fmt.Sprint(i)))
	}
	s.nextSamples(nil)
	s.nextSamples(nil)
	s.open(fs)
	return s
}

func (s *bandedStore) open(fs vfs.FS) {
	s.running = run(s.t, fs, Options{Retention: century})
}

// nextSamples adds a sample to the model for each series of some shards, and returns them.
func (s *bandedStore) nextSamples(shards *series.ShardSet) (all []chunk.Series) {
	s.now += 60_000
	for i, ls := range s.labels {
		if !shards.Has(ls.Fingerprint()) {
			continue
		}
		samples := written{s.now: math.Float64bits(float64(i))}
		maps.Copy(samples, s.model[string(ls)])
		s.model[string(ls)] = samples
		c, _ := chunk.EncodeFloats(nil, []int64{s.now}, []float64{float64(i)})
		all = append(all, chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: []chunk.Chunk{c}})
	}
	return chunk.JoinSeries(all)
}

func (s *bandedStore) write() {
	s.nextSamples(nil)
	refs, err := s.Refs(s.t.Context(), nil, s.labels)
	require.NoError(s.t, err)
	f := row(refs, s.now, 0)
	for i := range f.Values {
		f.Values[i] = float64(i)
	}
	put(s.t, s.DB, f)
}

func (s *bandedStore) flush() {
	s.write()
	require.NoError(s.t, s.Flush(s.t.Context()))
}

func (s *bandedStore) receive(shards *series.ShardSet) {
	_, err := s.Receive(s.t.Context(), chunk.SetOf(s.nextSamples(shards)))
	require.NoError(s.t, err)
}

func (s *bandedStore) dropShards(shards *series.ShardSet) {
	drop(s.t, s.DB, shards)
	s.model = without(s.model, shards)
}

func (s *bandedStore) widths() (shards []int) {
	for _, p := range s.parts.snapshot() {
		shards = append(shards, 1<<p.Meta().BandBits)
	}
	return shards
}

// check compares a query, the pages of a copy, a list of values and the holdings with the model.
func (s *bandedStore) check() {
	t, ctx := s.t, s.t.Context()
	require.Equal(t, s.model, readAll(t, s.DB))

	var copied []chunk.Series
	sel := series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64, Bulk: true}
	for from := 0; from < series.Prefixes; {
		sel.Shards = shardRange(0, 256).Between(from, series.Prefixes)
		page, err := s.SelectPage(ctx, sel, 256<<10)
		require.NoError(t, err)
		copied, from = append(copied, page.Series...), page.End
	}
	require.Equal(t, len(s.model), len(copied))
	require.True(t, slices.IsSortedFunc(copied, chunk.CompareSeries))

	held, ofTwoMetrics := &series.ShardSet{Bits: DefaultShardBits}, 0
	for _, one := range copied {
		held.Add(one.Fingerprint.Shard(held.Bits))
		if string(one.Labels.Get("__name__")) < "m2" {
			ofTwoMetrics++
		}
	}
	holdings, err := s.Holdings(ctx)
	require.NoError(t, err)
	require.Equal(t, held, holdings.Shards)

	sel = series.Selector{Maxt: s.now, Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchRegexp, "__name__", "m0|m1")}}
	values, err := s.LabelValues(ctx, "i", sel)
	require.NoError(t, err)
	require.Len(t, values, ofTwoMetrics)

	for _, p := range s.parts.snapshot() {
		require.NoError(t, p.Verify(s.store))
	}
}

func shardRange(first, count int) *series.ShardSet {
	set := &series.ShardSet{Bits: DefaultShardBits}
	for s := first; s < min(first+count, 1<<set.Bits); s++ {
		set.Add(series.Shard(s))
	}
	return set
}

func TestBandsBeginWithTheNextPart(t *testing.T) {
	s := newBandedStore(t, oldDisk(t, "no-bands"))
	maintain(s.DB, s.now+2*dayMillis)
	require.Equal(t, []int{1}, s.widths(), "nothing is rewritten for its order")
	require.Zero(t, s.format.features&withBands)

	s.flush()
	require.NotZero(t, s.format.features&withBands)
	s.receive(shardRange(100, maxNarrowShards))
	s.receive(nil)
	require.Equal(t, []int{1, 8, 8, 32}, s.widths())
	s.check()

	s.dropShards(shardRange(10, 256))
	require.NoError(t, s.Seal(t.Context()))
	require.Equal(t, []int{32}, s.widths(), "a merge never narrows the bands")
	s.check()
}

// Shards leave and return, alone and in runs across bands, between flushes, merges, trims and power losses.
func TestShardsOfBandsComeAndGo(t *testing.T) {
	testenv.NoRace(t)
	seeds := uint64(4)
	if *thorough {
		seeds = 100
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r, disk := rand.New(rand.NewPCG(seed, 5)), oldDisk(t, "no-bands")
			s := newBandedStore(t, disk)

			var moved *series.ShardSet
			for range 25 {
				switch r.IntN(7) {
				case 0:
					s.flush()
				case 1, 2:
					moved = shardRange(r.IntN(256), []int{1, 1, 8, 70}[r.IntN(4)])
					s.dropShards(moved)
				case 3:
					s.receive(moved)
				case 4:
					require.NoError(t, s.Seal(t.Context()))
				case 5:
					s.reclaimer.dueAt = s.reclaimer.dueAt.AddDate(-1, 0, 0)
					maintain(s.DB, s.now+r.Int64N(2)*2*dayMillis)
				case 6:
					disk = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: r.IntN(101), RNG: r})
					s.stop()
					s.open(disk)
				}
				s.check()
			}
		})
	}
}

// Whenever the power fails, the samples are whole, and a part in bands never exists without the mark that keeps 0.6.0 out.
func TestPowerFailsWhileBandsBegin(t *testing.T) {
	testenv.NoRace(t)
	disk, crashes := oldDisk(t, "no-bands"), make(chan *crashfs.Disk, 1000)
	var recording atomic.Bool
	s := newBandedStore(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if recording.Load() && strings.Contains(op.Path, storeDir) && (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData) {
			crashes <- disk.CrashClone(vfs.CrashCloneCfg{})
		}
		return nil
	})))
	s.dropShards(shardRange(int(s.labels[0].Fingerprint().Shard(DefaultShardBits)), 1))
	s.write()

	recording.Store(true)
	require.NoError(t, s.Flush(t.Context()))
	require.NoError(t, s.Seal(t.Context()))
	s.stop()
	close(crashes)

	seen := map[int]bool{}
	for crashed := range crashes {
		s.open(crashed)
		widest := slices.Max(s.widths())
		require.True(t, widest == 1 || s.format.features&withBands != 0)
		require.Equal(t, s.model, readAll(t, s.DB))
		seen[widest] = true
		s.stop()
	}
	require.Equal(t, map[int]bool{1: true, 1 << narrowBandBits: true, 1 << block.MaxBandBits: true}, seen)
}
