package series

import (
	"cmp"
	"iter"
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/base/tasks"
)

// Fingerprint is xxHash64 of the canonical label bytes of a series.
type Fingerprint uint64

// Shard is one of a power-of-two number of ranges of the fingerprint space.
type Shard uint16

// Fingerprints returns the first and the last fingerprint of the shard among 1<<bits shards.
func (s Shard) Fingerprints(bits uint8) (first, last Fingerprint) {
	first = Fingerprint(uint64(s) << (64 - bits)) // A shift by 64 gives 0.
	return first, first | ^Fingerprint(0)>>bits
}

// Ref is the number of a series in one head. The low 32 bits are the series' index, the high 32 bits the head's generation
// when the reference was created. The generation grows whenever series are removed, so that an outdated reference is
// detected and rejected instead of referring to another series. Zero means no series.
type Ref uint64

// MakeRef combines an index and a generation, which begins at 1.
func MakeRef(index, generation uint32) Ref { return Ref(generation)<<32 | Ref(index) }

// Index returns the series' index in the head.
func (r Ref) Index() uint32 { return uint32(r) }

// Generation returns the generation of the head when the reference was created.
func (r Ref) Generation() uint32 { return uint32(r >> 32) }

// Shard returns the shard of a fingerprint among 1<<bits shards.
func (f Fingerprint) Shard(bits uint8) Shard {
	if bits == 0 {
		return 0
	}
	return Shard(f >> (64 - bits))
}

// Kind is the type of a sample.
type Kind uint8

// The kinds of samples.
const (
	Float Kind = iota
	Histogram
	FloatHistogram
)

// Sample is a sample of any kind. It is general but slow; hot paths use columns.
type Sample struct {
	T  int64 // milliseconds since the epoch
	ST int64 // start timestamp in milliseconds; 0 is unknown
	// One of the following is set, depending on the kind: H for Histogram, FH for FloatHistogram, V for Float.
	V  float64
	H  *histogram.Histogram
	FH *histogram.FloatHistogram
}

// Kind returns the kind of the sample.
func (s Sample) Kind() Kind {
	switch {
	case s.H != nil:
		return Histogram
	case s.FH != nil:
		return FloatHistogram
	}
	return Float
}

// Stale reports whether the sample is a stale marker.
func (s Sample) Stale() bool {
	switch s.Kind() {
	case Histogram:
		return value.IsStaleNaN(s.H.Sum)
	case FloatHistogram:
		return value.IsStaleNaN(s.FH.Sum)
	}
	return value.IsStaleNaN(s.V)
}

// Better reports whether the float value a wins over b at the same timestamp: a value wins over a stale marker, otherwise
// the larger bits win.
func Better(a, b float64) bool {
	if sa, sb := value.IsStaleNaN(a), value.IsStaleNaN(b); sa != sb {
		return sb
	}
	return math.Float64bits(a) > math.Float64bits(b)
}

// Selector selects the series that match all Matchers, and their samples in [Mint, Maxt].
type Selector struct {
	// Mint and Maxt are inclusive, in milliseconds.
	Mint, Maxt int64
	Matchers   []*labels.Matcher
	// Shards to read; nil means all.
	Shards *ShardSet
	// Days allows windows of a day (UTC) in place of others: the caller looks at whole days only.
	Days bool
	// Counters limits Days to parts whose windows of a day have the values before all counter resets of the selected series.
	Counters bool
	// Latest allows leaving out all samples of a series but its last one in the range.
	Latest bool
	// Raw allows chunk.Raw, which is quick to return and to read, but only by this process.
	Raw bool
	// Summaries allows summaries in place of samples, which only this process can read.
	Summaries Summaries
	// Bulk marks a selection of a copy, which is not repeated and passes chunks on as they are. Its series are not cached, and
	// Take counts neither the index nor decoded timestamps.
	Bulk bool
	// ReadAhead is set if selections of the following fingerprints will come next. It is not sent to other nodes.
	ReadAhead *ReadAhead
	// Workers share the work of a large selection. It may be nil, and is not sent to other nodes.
	Workers tasks.Pool
	// SkipChunks returns only labels.
	SkipChunks bool
	// Limit is the maximum number of series; 0 means no limit. Which series are returned is unspecified.
	Limit int
	// Take is called before memory is allocated for a result (labels and chunks), and may stop the selection with an error;
	// nil means no limit. It may be called concurrently. Long loops call it with 0 from time to time, without holding a
	// lock.
	Take func(bytes int64) error
}

// ShardSet is a set of shards among 1<<Bits.
type ShardSet struct {
	Bits uint8
	set  [1 << 16 / 64]uint64
}

// Add adds a shard to the set.
func (s *ShardSet) Add(shard Shard) { s.set[shard/64] |= 1 << (shard % 64) }

// Has reports whether the shard of f is in the set; a nil set has all shards.
func (s *ShardSet) Has(f Fingerprint) bool {
	if s == nil {
		return true
	}
	shard := f.Shard(s.Bits)
	return s.Contains(shard)
}

// Contains reports whether the shard is in the set, which must not be nil.
func (s *ShardSet) Contains(shard Shard) bool { return s.set[shard/64]&(1<<(shard%64)) != 0 }

// All yields the shards of the set in order. The set must not be nil.
func (s *ShardSet) All() iter.Seq[Shard] {
	return func(yield func(Shard) bool) {
		for i, word := range s.set {
			for ; word != 0; word &= word - 1 {
				if !yield(Shard(i*64 + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

// Len returns the number of shards in the set, which must not be nil.
func (s *ShardSet) Len() int {
	n := 0
	for _, word := range s.set {
		n += bits.OnesCount64(word)
	}
	return n
}

// Within returns the shards among 1<<to whose series are all in the set. The set must not be nil.
func (s *ShardSet) Within(to uint8) *ShardSet {
	out := &ShardSet{Bits: to}
	for n := range 1 << to {
		first, last := Shard(n).Fingerprints(to)
		whole := true
		for m := int(first.Shard(s.Bits)); whole && m <= int(last.Shard(s.Bits)); m++ {
			whole = s.Contains(Shard(m))
		}
		if whole {
			out.Add(Shard(n))
		}
	}
	return out
}

// Overlapping returns the shards among 1<<to that have any series of the set. The set must not be nil.
func (s *ShardSet) Overlapping(to uint8) *ShardSet {
	out := &ShardSet{Bits: to}
	for shard := range s.All() {
		first, last := shard.Fingerprints(s.Bits)
		for n := int(first.Shard(to)); n <= int(last.Shard(to)); n++ {
			out.Add(Shard(n))
		}
	}
	return out
}

// Intersect returns the series that are in both sets, with the larger of their numbers of bits. The sets must not be nil.
func (s *ShardSet) Intersect(other *ShardSet) *ShardSet {
	to := max(s.Bits, other.Bits)
	out, with := s.Overlapping(to), other.Overlapping(to)
	for i := range out.set {
		out.set[i] &= with.set[i]
	}
	return out
}

// Without returns the shards that are not in seen, nil if there are none, and adds them to seen. Both sets must have the
// same number of bits.
func (s *ShardSet) Without(seen *ShardSet) *ShardSet {
	out, some := &ShardSet{Bits: s.Bits}, false
	for i := range s.set {
		out.set[i] = s.set[i] &^ seen.set[i]
		seen.set[i] |= s.set[i]
		some = some || out.set[i] != 0
	}
	if !some {
		return nil
	}
	return out
}

// Compare compares series by (fingerprint, label bytes).
func Compare(af Fingerprint, a Labels, bf Fingerprint, b Labels) int {
	if c := cmp.Compare(af, bf); c != 0 {
		return c
	}
	return CompareBytes(a, b)
}

// HistogramBytes returns about the memory of the sample's histogram, or 0 for a float.
func (s Sample) HistogramBytes() int {
	const structBytes, word = 176, 8 // A bucket, a span and a bound each take a word.
	switch {
	case s.H != nil:
		h := s.H
		return structBytes + word*(len(h.PositiveSpans)+len(h.NegativeSpans)+len(h.PositiveBuckets)+len(h.NegativeBuckets)+len(h.CustomValues))
	case s.FH != nil:
		return s.FH.Size()
	}
	return 0
}
