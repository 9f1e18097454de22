package ingest

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func randomKey(rng *rand.Rand) Key { return Key{rng.Uint64(), rng.Uint64()} }

func put(c *cache, k Key, ref series.Ref, epoch uint32) int {
	return c.insert([]series.Ref{ref}, nil, []Run{{Key: k}}, []uint32{0}, epoch)
}

func get(c *cache, k Key, epoch uint32) series.Ref {
	refs := make([]series.Ref, 1)
	c.lookup(refs, nil, []Run{{Key: k}}, epoch)
	return refs[0]
}

// checkCache checks the links between pages, the index and the counters.
func checkCache(t *testing.T, c *cache) {
	t.Helper()
	keys, indexed, linked := 0, 0, 0
	for prev, number := uint32(0), c.mu.pages[0].next; number != 0; prev, number = number, c.mu.pages[number].next {
		p := c.mu.pages[number]
		require.Equal(t, prev, p.prev)
		require.Positive(t, p.n)
		for i := range p.n {
			s := &p.slots[i]
			if place, ok := c.find(Key{Hi: s.hi, Lo: uint64(s.lo)}); !ok || place != positionOf(number, i) || c.mu.used[number].Load() < s.used {
				t.Fatalf("entry %d of page %d is at %d (%t), and used at %d", i, number, place, ok, s.used)
			}
		}
		for i := p.n; i < pageKeys; i++ {
			if p.slots[i] != (slot{}) {
				t.Fatalf("slot %d of page %d is not free", i, number)
			}
		}
		keys += p.n
		linked++
	}
	for i := range c.mu.index {
		indexed += c.mu.index[i].used
	}
	require.Equal(t, []int{keys, keys}, []int{c.mu.keys, indexed})
	require.Equal(t, len(c.mu.pages), 1+linked+len(c.mu.free))
}

// memory returns the number of keys for which the cache has room at the moment.
func (c *cache) memory() (entries, index int) {
	for i := range c.mu.index {
		index += len(c.mu.index[i].slots)
	}
	return pageKeys * (len(c.mu.pages) - 1 - len(c.mu.free)), index
}

// TestCacheAgainstMap compares with a map; an entry may be missing only if it could be evicted.
func TestCacheAgainstMap(t *testing.T) {
	testenv.NoRace(t)
	rng := rand.New(rand.NewPCG(1, 1))
	c := newCache(1<<20, 10)
	want := map[Key]series.Ref{}
	for range 50_000 {
		k := randomKey(rng)
		k.Lo <<= 62 // Keys that differ in few bits.
		ref := series.Ref(rng.Uint64() | 1)
		want[Key{k.Hi, k.Lo}] = ref
		put(c, k, ref, 1)
	}
	for k, ref := range want {
		if k.Lo != 0 { // The cache only keeps the low 32 bits of Lo, which are all zero: keys with one Hi collide.
			continue
		}
		require.Equal(t, ref, get(c, k, 1))
	}
	require.Zero(t, get(c, randomKey(rng), 1))
	require.Zero(t, get(c, Key{}, 1))
	checkCache(t, c)
}

// Senders in turns repeat their series in their own orders, which sometimes change. Series come and go, and references are
// lost and renewed. A key that is in use is never missing.
func TestCacheWithSendersInTurns(t *testing.T) {
	testenv.NoRace(t)
	rng := rand.New(rand.NewPCG(5, 5))
	c := newCache(1<<20, 5)
	want := map[Key]series.Ref{}
	origins := map[Key]Origin{}
	var senders [3][]Key
	last := series.Ref(0)
	for epoch := uint32(1); epoch < 60; epoch++ {
		c.tidy(epoch)
		for n := range senders {
			keys := &senders[n]
			for i := range *keys { // Some series are replaced.
				if rng.IntN(50) == 0 {
					(*keys)[i] = randomKey(rng)
				}
			}
			for range rng.IntN(200) {
				*keys = append(*keys, randomKey(rng))
			}
			*keys = (*keys)[min(len(*keys), rng.IntN(100)):]
			if rng.IntN(10) == 0 {
				rng.Shuffle(len(*keys), func(i, j int) { (*keys)[i], (*keys)[j] = (*keys)[j], (*keys)[i] })
			}
			runs := make([]Run, len(*keys))
			for i, k := range *keys {
				runs[i].Key = k
			}
			refs, from := make([]series.Ref, len(runs)), make([]Origin, len(runs))
			missing := c.lookup(refs, from, runs, epoch)
			var fresh []uint32
			for i, k := range *keys {
				if refs[i] == 0 {
					if want[k] != 0 {
						t.Fatalf("series %d is missing", want[k])
					}
					last++
					refs[i], from[i] = last, Origin(rng.IntN(2)*(n+1))
					want[k], origins[k] = refs[i], from[i]
					fresh = append(fresh, uint32(i))
				}
				if want[k] != refs[i] || origins[k] != from[i] {
					t.Fatalf("found %d of origin %d, not %d of %d", refs[i], from[i], want[k], origins[k])
				}
			}
			require.Len(t, fresh, missing)
			c.insert(refs, from, runs, fresh, epoch)
			var lost []uint32
			for i := range runs {
				if rng.IntN(100) == 0 {
					lost = append(lost, uint32(i))
					delete(want, runs[i].Key)
				}
			}
			c.forget(refs, runs, lost)
			some := make([]series.Ref, len(runs))
			require.Equal(t, len(lost), c.lookupSome(some, nil, runs, lost, epoch))
		}
		checkCache(t, c)
	}
	require.Less(t, c.len(), len(want), "idle keys were evicted")
}

// What is looked up in the order in which it was added needs no search.
func TestCacheFollowsTheOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(6, 6))
	c := newCache(1<<20, 5)
	runs, refs, which := make([]Run, 1000), make([]series.Ref, 1000), make([]uint32, 1000)
	for i := range runs {
		runs[i].Key, refs[i], which[i] = randomKey(rng), series.Ref(i+1), uint32(i)
	}
	c.insert(refs, nil, runs, which, 1)
	require.Zero(t, c.lookup(refs, nil, runs, 1))
	c.mu.index = keyIndex{}
	require.Zero(t, c.lookup(refs, nil, runs, 1))
	require.Equal(t, series.Ref(1000), refs[999])
}

func TestCacheForgetsTheIdleAndKeepsItsBound(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	c := newCache(64*100, 5)
	var steady []Key
	for range 1000 {
		steady = append(steady, randomKey(rng))
		put(c, steady[len(steady)-1], 7, 0)
	}
	evicted := 0
	for epoch := uint32(1); epoch < 200; epoch++ { // Churn: each key is used once.
		for range 300 {
			evicted += put(c, randomKey(rng), 9, epoch)
		}
		for _, k := range steady {
			require.Equal(t, series.Ref(7), get(c, k, epoch))
		}
	}
	require.Positive(t, evicted)
	require.LessOrEqual(t, c.len(), 64*100)
	entries, index := c.memory()
	require.LessOrEqual(t, entries, 3*64*100)
	require.LessOrEqual(t, index, 64*512)
	checkCache(t, c)
}

// Idle series leave the cache and free their memory, even if no new ones arrive.
func TestCacheLetsGoOfWhatIsIdle(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	c := newCache(1<<20, 60)
	var steady []Key
	for i := range 50_000 {
		k := randomKey(rng)
		put(c, k, 7, 0)
		if i%10 == 0 {
			steady = append(steady, k)
		}
	}
	evicted := 0
	for epoch := uint32(1); epoch <= 60+2*tidyPart; epoch++ {
		for _, k := range steady {
			require.Equal(t, series.Ref(7), get(c, k, epoch))
		}
		evicted += c.tidy(epoch)
		require.Zero(t, c.tidy(epoch), "a second call evicts nothing")
	}
	require.Equal(t, 45_000, evicted)
	require.Equal(t, len(steady), c.len())
	entries, index := c.memory()
	require.LessOrEqual(t, entries, 2*len(steady)+pageKeys)
	require.LessOrEqual(t, index, 8*len(steady)+numTables*firstSlots)
	checkCache(t, c)
}

func TestCacheAtItsBoundDropsTheLeastRecent(t *testing.T) {
	testenv.NoRace(t)
	rng := rand.New(rand.NewPCG(3, 3))
	c := newCache(64*16, 1000)
	var last []Key
	for i := range 20_000 {
		k := randomKey(rng)
		put(c, k, series.Ref(i+1), uint32(i/100))
		last = append(last, k)
	}
	require.LessOrEqual(t, c.len(), 64*16)
	for i, k := range last[len(last)-100:] {
		require.Equal(t, series.Ref(len(last)-100+i+1), get(c, k, 200))
	}
	checkCache(t, c)
}

// If a sender has more series than there is room for, most of those that fit are found in each round.
func TestCacheAtItsBoundIsStillOfUse(t *testing.T) {
	testenv.NoRace(t)
	rng := rand.New(rand.NewPCG(7, 7))
	c := newCache(20*pageKeys, 1000)
	keys := make([]Key, 25*pageKeys)
	for i := range keys {
		keys[i] = randomKey(rng)
	}
	hits := 0
	for round := range 20 {
		for _, k := range keys {
			if get(c, k, 1) != 0 {
				hits++
			} else {
				put(c, k, 7, 1)
			}
		}
		require.LessOrEqual(t, c.len(), 20*pageKeys, round)
	}
	require.Greater(t, hits, len(keys)*20/3)
	checkCache(t, c)
}

func TestForgetSparesTheRenewed(t *testing.T) {
	c := newCache(1000, 10)
	k := Key{1, 2}
	put(c, k, 5, 0)
	runs, which := []Run{{Key: k}}, []uint32{0}
	put(c, k, 6, 0) // Another request has replaced the reference.
	c.forget([]series.Ref{5}, runs, which)
	require.Equal(t, series.Ref(6), get(c, k, 0))
	c.forget([]series.Ref{6}, runs, which)
	require.Zero(t, get(c, k, 0))
	require.Equal(t, 1, c.len())
	put(c, k, 7, 0)
	require.Equal(t, series.Ref(7), get(c, k, 0))
	require.Equal(t, 1, c.len())
}

func TestStartsAreBounded(t *testing.T) {
	s := newStarts(10)
	for i := range series.Ref(100) {
		require.True(t, s.advance(i, 5))
		require.False(t, s.advance(i, 5))
		require.True(t, s.advance(i, 6))
		require.LessOrEqual(t, len(s.mu.newest), 10)
	}
}

// TestHashHalvesDoNotCollide hashes inputs that differ little. Neither half of the keys may collide, and the first
// bits, which choose the table, must be spread evenly.
func TestHashHalvesDoNotCollide(t *testing.T) {
	testenv.NoRace(t)
	h := NewHasher()
	hi, lo := map[uint64]bool{}, map[uint64]bool{}
	tables := [numTables]int{}
	n := 0
	add := func(k Key) {
		hi[k.Hi], lo[k.Lo] = true, true
		tables[k.Hi>>(64-tableBits)]++
		n++
	}
	for i := range 50_000 {
		add(h.Sum(fmt.Appendf(nil, "__name__\x05metric_label%d", i)))
	}
	for size := range 80 { // Lengths and single bits.
		b := make([]byte, size)
		add(h.Sum(b))
		for bit := range size * 8 {
			b[bit/8] ^= 1 << (bit % 8)
			add(h.Sum(b))
			b[bit/8] ^= 1 << (bit % 8)
		}
	}
	var word [8]byte
	for i := range 1000 { // Orders of two symbols.
		binary.LittleEndian.PutUint64(word[:], uint64(i))
		a := h.Sum(word[:])
		for j := range 100 {
			binary.LittleEndian.PutUint64(word[:], uint64(j)<<32)
			b := h.Sum(word[:])
			add(h.Mix(h.Start(), a, b))
		}
	}
	// The order of labels matters.
	require.NotEqual(t, h.Mix(h.Start(), h.Sum([]byte("a")), h.Sum([]byte("b"))), h.Mix(h.Start(), h.Sum([]byte("b")), h.Sum([]byte("a"))))
	require.Equal(t, []int{n, n}, []int{len(hi), len(lo)})
	for _, c := range tables {
		require.InEpsilon(t, n/numTables, c, 0.2)
	}
}

func BenchmarkLookup(b *testing.B) {
	for _, size := range []int{100_000, 1_000_000} {
		for _, random := range []bool{false, true} {
			b.Run(fmt.Sprintf("series=%d/random=%t", size, random), func(b *testing.B) { benchmarkLookup(b, size, random) })
		}
	}
}

func benchmarkLookup(b *testing.B, size int, random bool) {
	rng := rand.New(rand.NewPCG(1, 1))
	c := newCache(8<<20, 10)
	runs, which, refs := make([]Run, size), make([]uint32, size), make([]series.Ref, size)
	for i := range runs {
		runs[i].Key, which[i], refs[i] = randomKey(rng), uint32(i), series.Ref(i+1)
	}
	c.insert(refs, nil, runs, which, 1)
	if random {
		rng.Shuffle(size, func(i, j int) { runs[i], runs[j] = runs[j], runs[i] })
	}
	const per = 2000
	at := 0
	loop(b, per, "series", func() {
		if c.lookup(refs[:per], nil, runs[at:at+per], 1) != 0 {
			b.Fatal("missing")
		}
		if at += per; at+per > size {
			at = 0
		}
	})
}

func BenchmarkSum(b *testing.B) {
	h := NewHasher()
	buf := make([]byte, 1<<16)
	for _, n := range []int{12, 100, 140} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			at := 0
			loop(b, 1, "key", func() {
				h.Sum(buf[at : at+n])
				at = (at + n + 3) % (1 << 15)
			})
		})
	}
	b.Run("any", func(b *testing.B) { // lengths of labels, in an order that can't be predicted
		rng := rand.New(rand.NewPCG(1, 1))
		lengths := make([]int, 1<<14)
		for i := range lengths {
			lengths[i] = 80 + rng.IntN(80)
		}
		at, i := 0, 0
		loop(b, 1, "key", func() {
			n := lengths[i%len(lengths)]
			i++
			h.Sum(buf[at : at+n])
			at = (at + n + 3) % (1 << 15)
		})
	})
}
