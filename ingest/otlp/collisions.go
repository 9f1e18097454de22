package otlp

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// Two deltas collide if they have the same labels and end in the same millisecond: the series keeps only one of them. Their keys
// need not be equal, since a key also covers what the translation removes, such as most resource attributes and the order of
// attributes. So collisions are found by a hash of the labels. The colliding deltas of one request are added up (fold.go), which
// a retry repeats with the same result. Between requests that is impossible, since a retry looks the same, so collisions of the
// watched series (see overlaps) are only reported.

// storedDelta identifies a sample of a series of deltas. It is the sum of its labelHash and its timestamp, since maps are faster
// with keys of one word.
type storedDelta uint64

// deltaRun is the run of a delta, with its labelHash. That is 0 until it is known.
type deltaRun struct {
	run    int
	labels uint64
}

// deltaMessage says where in the body the data point with a number is.
type deltaMessage struct {
	point int32
	at    place
}

// foldDeltas adds up the deltas of the request that collide. Call it before the batch is appended. It returns the number of deltas
// that the labelCache did not have.
func (d *decoder) foldDeltas() (cacheMisses int) {
	d.deltas = d.deltas[:0]
	if len(d.deltaMessages) == 0 {
		return 0
	}
	if d.stored == nil {
		d.stored = map[storedDelta]int{}
	}

	// The cache is read in a short loop of its own, so that the CPU can wait for several entries at once.
	cache := d.labelCache()
	for i := range d.batch.Runs {
		// Each data point has exactly one run of these parts, which stands for all its series.
		from := &d.sources[i]
		if (from.part == valuePart || from.part == countPart) && d.metrics[from.of].delta {
			d.deltas = append(d.deltas, deltaRun{run: i, labels: cache.get(d.scopedKey(i))})
		}
	}

	// The Writer builds the same labels again, and counts their warnings then.
	defer d.warnings.restoreCounts(slices.Clone(d.warnings))

	for i := range d.deltas {
		r := &d.deltas[i]
		t, ok := d.storedTime(&d.batch.Runs[r.run])
		if !ok {
			continue
		}
		if r.labels == 0 {
			cacheMisses++
			r.labels, ok = d.labelHash(r.run)
			if !ok {
				continue
			}
			cache.put(d.scopedKey(r.run), r.labels)
		}

		sample := storedDelta(r.labels + uint64(t))
		if earlier, collides := d.stored[sample]; collides {
			d.fold(earlier, r.run)
		} else {
			d.stored[sample] = r.run
		}
	}
	return cacheMisses
}

// findCollisions counts the deltas that collide with one of an earlier request. Call it after the batch was appended.
func (d *decoder) findCollisions() {
	for _, r := range d.deltas {
		if t, ok := d.storedTime(&d.batch.Runs[r.run]); ok && r.labels != 0 && d.overwritesEarlier(r.run, r.labels, t) {
			d.collided(r.run)
		}
	}
}

// scopedKey returns the key of a run in the labelCache. Users with different scopes give the same run different labels.
func (d *decoder) scopedKey(run int) ingest.Key {
	key := d.batch.Runs[run].Key
	return ingest.Key{Hi: key.Hi ^ d.writer, Lo: key.Lo ^ d.writer}
}

// storedTime returns the timestamp of a run's sample, unless it was rejected, folded or deduplicated, or is a stale marker.
func (d *decoder) storedTime(r *ingest.Run) (t int64, ok bool) {
	b := &d.batch
	var s series.Sample
	switch {
	case r.Refused:
		return 0, false
	case r.Floats.Len() > 0:
		s = series.Sample{T: b.Times[r.Floats.From], V: b.Values[r.Floats.From]}
	case r.Histograms.Len() > 0:
		h := &b.Histograms[r.Histograms.From]
		s = series.Sample{T: h.T, H: h.H, FH: h.FH}
	default:
		return 0, false
	}
	return s.T, !s.Stale()
}

// overwritesEarlier reports whether the sample of a run collides with one of an earlier request. It returns false if the series
// is not watched.
func (d *decoder) overwritesEarlier(run int, labels uint64, t int64) bool {
	w, fresh := d.overlaps.slot(labels, d.writer, d.period)
	if w == nil {
		return false
	}

	// A retry has the same data point, and also the same resource and scope, whether they become labels or not.
	from := &d.sources[run]
	library := &d.scopes[d.metrics[from.of].scope]
	i, _ := slices.BinarySearchFunc(d.deltaMessages, from.point, func(m deltaMessage, point int32) int { return cmp.Compare(m.point, point) })
	content := d.hash.Mix(d.batch.Runs[run].Key, d.hash.Sum(d.bytes(library.at)), d.hash.Sum(d.bytes(d.deltaMessages[i].at)))
	return w.overwrites(t, content.Hi, fresh)
}

// collided records that a delta is lost.
func (d *decoder) collided(run int) {
	d.collisions++
	if d.collisions == 1 {
		d.collidingRun = run
	}
}

// collisionWarning returns the warning for the sender, or nothing. Unlike other warnings it is in every response, since each
// collision loses data.
func (d *decoder) collisionWarning() string {
	if d.collisions == 0 {
		return ""
	}
	m := &d.metrics[d.sources[d.collidingRun].of]
	return "warning: two deltas of " + d.describeMetric(m) + " have the same labels and end in the same millisecond, so one of them is lost; " +
		"give each process its own service.instance.id, and keep the attributes that tell data points apart"
}

// labelHash returns a hash of the labels of a run, with the extra ones, and those that the user's scope forces. It returns false if they are invalid.
func (d *decoder) labelHash(run int) (hash uint64, ok bool) {
	pairs, err := d.AppendPairs(d.hashed[:0], run)
	if err == nil {
		pairs, err = d.userScope.Force(d.extra.Set(pairs, 0))
	}
	d.hashed = pairs
	if err != nil {
		return 0, false
	}

	for _, p := range pairs {
		hash += d.pairHash(p)
	}
	return hash, true
}

// pairHash hashes a label or an attribute. The sum of such hashes identifies a set of them, whatever their order is. It is a
// product, so that the sum changes if two names swap their values.
func (t *translation) pairHash(p series.Pair) uint64 {
	return (t.hash.Sum(p.Name).Hi | 1) * t.hash.Sum(p.Value).Hi
}

// A labelCache holds 262,144 keys in 4 MiB. Beyond that, labels are built again more often, and the results stay the same.
const (
	labelCacheBits = 16 // of the number of a set
	labelCacheWays = 4  // entries of a set, which fill one line of the CPU's cache
)

// labelCache maps the keys of runs to hashes of their labels, since building labels takes many times as long as decoding a data
// point. It is safe for concurrent use. The zero value is ready.
type labelCache [1 << labelCacheBits][labelCacheWays]struct {
	// check is the hash XORed with half of the key. So an entry that concurrent writers have mixed matches no key.
	check, hash atomic.Uint64
}

// get returns the hash for a key, or 0 if it has none.
func (c *labelCache) get(key ingest.Key) (found uint64) {
	set := &c[key.Hi>>(64-labelCacheBits)]
	for i := range set {
		hash := set[i].hash.Load()
		if set[i].check.Load()^hash == key.Lo {
			found = hash
		}
	}
	return found
}

// put fills an empty entry of the key's set, or else replaces a random one.
func (c *labelCache) put(key ingest.Key, hash uint64) {
	set := &c[key.Hi>>(64-labelCacheBits)]
	way := rand.IntN(labelCacheWays)
	for i := range set {
		if set[i].check.Load() == 0 {
			way = i
			break
		}
	}

	set[way].hash.Store(hash)
	set[way].check.Store(key.Lo ^ hash)
}
