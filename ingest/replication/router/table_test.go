package router

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// A stripe behaves like a map, even if all searches begin at the same slot.
func TestStripeAgainstMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var s stripe
	want := map[uint32]series.Fingerprint{}
	used := map[series.Fingerprint]uint32{}
	for n := range 20000 {
		fp := series.Fingerprint(rng.IntN(4))<<32 | series.Fingerprint(rng.IntN(200)*64)
		index, there := used[fp]
		switch grow := n/5000%2 == 0; {
		case there && (!grow || rng.IntN(4) == 0):
			s.removeLocked(fp, index)
			delete(want, index)
			delete(used, fp)
		case !there && grow:
			index = rng.Uint32N(1 << 20)
			if _, taken := want[index]; taken {
				continue
			}
			s.insertLocked(fp, index)
			want[index], used[fp] = fp, index
		}
		got, ok := s.findLocked(fp, func(i uint32) bool { return want[i] == fp })
		index, there = used[fp]
		require.Equal(t, there, ok)
		if there {
			require.Equal(t, index, got)
		}
	}
	for fp, index := range used {
		s.removeLocked(fp, index)
	}
	require.Zero(t, s.mu.used)
	require.Len(t, s.mu.slots, firstSlots)
}

func label(i int) series.Labels { return series.FromStrings("__name__", "m", "i", fmt.Sprint(i)) }

func find(table *table, fp series.Fingerprint, ls series.Labels, now uint32) series.Ref {
	ref, _ := table.find(fp, ls, now)
	return ref
}

// Label sets of one fingerprint are different series.
func TestCollidingFingerprints(t *testing.T) {
	table := newTable(1000, 60)
	refs := map[series.Ref]int{}
	for i := range 50 {
		require.Zero(t, find(table, 7, label(i), 1))
		ref := table.create(7, label(i), 0, 1)
		require.Equal(t, ref, table.create(7, label(i), 0, 1))
		refs[ref] = i
	}
	require.Len(t, refs, 50)
	for ref, i := range refs {
		require.Equal(t, ref, find(table, 7, label(i), 1))
		require.Equal(t, label(i), table.labels(ref))
	}
}

func create(t testing.TB, table *table, now uint32, from, to int) []series.Ref {
	t.Helper()
	refs := make([]series.Ref, 0, to-from)
	for i := from; i < to; i++ {
		ref := table.create(label(i).Fingerprint(), label(i), 0, now)
		require.NotZero(t, ref)
		refs = append(refs, ref)
	}
	return refs
}

// sweepAll evicts idle series in each epoch of a range.
func sweepAll(table *table, from, to uint32) (gone int) {
	for now := from; now <= to; now++ {
		gone += table.forget(now)
	}
	return gone
}

// A reused index has another generation; returned labels stay valid.
func TestGenerations(t *testing.T) {
	const idle = 60
	table := newTable(2000, idle)
	begin := uint32(1000)
	old := create(t, table, begin, 0, 1000)
	kept := table.labels(old[3])
	table.setLocal(old[3], 77)
	require.Zero(t, table.forget(begin+idle))
	require.Zero(t, table.forget(begin+idle), "a second call in an epoch does nothing")
	for i := 0; i < 1000; i += 2 { // Half of them are used.
		require.Equal(t, old[i], find(table, label(i).Fingerprint(), label(i), begin+idle))
	}
	require.Equal(t, 500, sweepAll(table, begin+idle+1, begin+idle+15))
	require.Equal(t, 500, table.len())
	require.Greater(t, table.bytes.Load(), int64(500*len(label(0))-1))
	for i, ref := range old {
		if i%2 == 0 {
			require.Equal(t, label(i), table.labels(ref))
		} else {
			require.Nil(t, table.labels(ref))
			require.Zero(t, find(table, label(i).Fingerprint(), label(i), begin+idle))
			table.setLocal(ref, 5)
		}
	}
	fresh := create(t, table, begin+idle+15, 5000, 5500)
	indexes := map[uint32]bool{}
	for i, ref := range fresh {
		require.Less(t, ref.Index(), uint32(1000), "a free index is reused")
		require.False(t, indexes[ref.Index()])
		indexes[ref.Index()] = true
		require.Equal(t, label(5000+i), table.labels(ref))
		_, c := table.cell(ref)
		require.Zero(t, c.local.Load())
		stale := series.MakeRef(ref.Index(), 1)
		require.False(t, c.is(stale))
		table.setLocal(stale, 5)
		require.Zero(t, c.local.Load())
	}
	require.Equal(t, label(3), kept)
	// All series are evicted, and their memory is freed.
	require.Equal(t, 1000, sweepAll(table, begin+1000, begin+1015))
	for i := range table.stripes {
		require.Len(t, table.stripes[i].mu.slots, firstSlots)
	}
	for _, p := range *table.pages.Load() {
		require.Nil(t, p.mu.copies)
	}
}

func TestRoomIsBounded(t *testing.T) {
	table := newTable(300, 60)
	create(t, table, 1000, 0, 300)
	require.Zero(t, table.create(1, label(300), 0, 1000))
	require.NotZero(t, table.create(label(7).Fingerprint(), label(7), 0, 1000))
	require.Equal(t, 300, sweepAll(table, 2000, 2015))
	create(t, table, 2015, 300, 600)
	require.Equal(t, 300, table.len())
	require.Len(t, *table.pages.Load(), 2)
}

// The empty label set is a series, too.
func TestNoLabels(t *testing.T) {
	table := newTable(10, 60)
	ref := table.create(series.Labels(nil).Fingerprint(), nil, 0, 1)
	require.Equal(t, ref, find(table, series.Labels(nil).Fingerprint(), nil, 1))
	require.NotNil(t, table.labels(ref))
}

// No series is evicted between its use and a lookup of its labels, and none is confused with another.
func TestUsesAndSweepsAtOnce(t *testing.T) {
	const idle, users, each = 4, 4, 300
	table := newTable(2*users*each, idle) // Series that are being evicted take room, too.
	var clock atomic.Uint32
	clock.Store(1000)
	var wg sync.WaitGroup
	for u := range users {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(u)))
			var refs [each]series.Ref
			for range 10000 {
				i, now := rng.IntN(each), clock.Load()
				set := label(u*1000 + i)
				if refs[i] != 0 {
					_, c := table.cell(refs[i])
					c.use(now)
					fp := series.Fingerprint(c.fp.Load())
					if c.is(refs[i]) {
						if fp != set.Fingerprint() {
							t.Errorf("series %s has the fingerprint of another", set)
						}
						// Unless it has been idle long enough in the meantime.
						if got := table.labels(refs[i]); string(got) != string(set) && clock.Load() < now+idle {
							t.Errorf("series %s has labels %s", set, got)
						}
						continue
					}
				}
				if refs[i] = table.create(set.Fingerprint(), set, 0, now); refs[i] == 0 {
					t.Error("no room")
					return
				}
			}
		})
	}
	wg.Go(func() {
		for range 1000 {
			table.forget(clock.Add(1))
		}
	})
	wg.Wait()
}
