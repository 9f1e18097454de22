package series

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Digest is a checksum over samples, to compare the samples of two nodes. Digests of disjoint samples can be added in any
// order.
type Digest struct {
	// Sum is the sum of the hashes of series, each over its fingerprint and samples. It wraps around.
	Sum uint64
	// Samples is the number of samples.
	Samples uint64
}

// Add adds the digest of other samples.
func (d *Digest) Add(o Digest) {
	d.Sum += o.Sum
	d.Samples += o.Samples
}

// Digester computes the digest of a series' samples. It does not depend on their encoding: samples for which CompareValues
// returns 0 have the same digest. Call Begin before anything else.
type Digester struct {
	words   []byte
	samples uint64
	scratch []byte
}

// Begin resets the digester for a series.
func (d *Digester) Begin(f Fingerprint) {
	d.words = binary.LittleEndian.AppendUint64(d.words[:0], uint64(f))
	d.samples = 0
}

// Floats adds samples without start timestamps, in time order.
func (d *Digester) Floats(ts []int64, vs []float64) {
	at := len(d.words)
	d.words = slices.Grow(d.words, 16*len(ts))[:at+16*len(ts)]
	words := d.words[at:]
	for i, v := range vs[:len(ts)] {
		binary.LittleEndian.PutUint64(words[16*i:], uint64(ts[i]))
		binary.LittleEndian.PutUint64(words[16*i+8:], math.Float64bits(v))
	}
	d.samples += uint64(len(ts))
}

// Add adds a sample of any kind, later than the previous ones.
func (d *Digester) Add(s Sample) {
	word := math.Float64bits(s.V)
	if s.Kind() != Float || s.ST != 0 {
		d.scratch = s.appendValue(d.scratch[:0])
		word = xxhash.Sum64(d.scratch)
	}
	d.words = binary.LittleEndian.AppendUint64(d.words, uint64(s.T))
	d.words = binary.LittleEndian.AppendUint64(d.words, word)
	d.samples++
}

// Digest returns the digest of the samples added since Begin. Without samples it is the zero Digest.
func (d *Digester) Digest() Digest {
	if d.samples == 0 {
		return Digest{}
	}
	return Digest{Sum: xxhash.Sum64(d.words), Samples: d.samples}
}

// appendValue appends an encoding of the sample without its time. It is equal if CompareValues returns 0.
func (s Sample) appendValue(b []byte) []byte {
	b = appendWord(append(b, byte(s.Kind())), uint64(s.ST))
	switch {
	case s.Kind() == Float:
		return appendWord(b, math.Float64bits(s.V))
	case s.Stale():
		return b // Only the marker counts.
	case s.H != nil:
		return append(b, histogramBytes(s.H)...)
	}
	return append(b, floatHistogramBytes(s.FH)...)
}

// DigestQuery requests digests of some shards for a time range.
type DigestQuery struct {
	Shards *ShardSet
	// Mint and Maxt are inclusive, in milliseconds.
	Mint, Maxt int64
	// Slot is the length of the slots that the range is divided into, beginning at Mint, in milliseconds.
	Slot int64
}

// Slots returns the number of slots; the last one may be shorter.
func (q *DigestQuery) Slots() int {
	if q.Mint > q.Maxt {
		return 0
	}
	return int((q.Maxt-q.Mint)/q.Slot) + 1
}
