package feed

import (
	"encoding/hex"
	"fmt"
	"math/bits"

	"github.com/barograph-db/barograph/storage/series"
)

// PartitionBits is the number of a fingerprint's highest bits that select the partition of a series.
const PartitionBits = 8

// Partitions is a set of the partitions into which all series are divided.
type Partitions [4]uint64

// TimeRange selects the samples of some partitions in a range of time.
type TimeRange struct {
	series.Span
	Partitions Partitions
}

// AllPartitions has all partitions.
func AllPartitions() Partitions { return Partitions{^uint64(0), ^uint64(0), ^uint64(0), ^uint64(0)} }

// OnePartition returns the set with a single partition.
func OnePartition(part series.Shard) (p Partitions) {
	p[part/64] = 1 << (part % 64)
	return p
}

// PartitionsOf returns a set of shards, of which there are 1<<PartitionBits, as partitions.
func PartitionsOf(shards *series.ShardSet) (p Partitions) {
	for s := range shards.All() {
		p[s/64] |= 1 << (s % 64)
	}
	return p
}

// Shards returns the partitions as shards.
func (p Partitions) Shards() *series.ShardSet {
	set := &series.ShardSet{Bits: PartitionBits}
	for i, word := range p {
		for ; word != 0; word &= word - 1 {
			set.Add(series.Shard(i*64 + bits.TrailingZeros64(word)))
		}
	}
	return set
}

// Len returns the number of partitions in the set.
func (p Partitions) Len() (n int) {
	for _, word := range p {
		n += bits.OnesCount64(word)
	}
	return n
}

// Empty reports whether the set has no partition.
func (p Partitions) Empty() bool { return p == Partitions{} }

// With returns the partitions of both sets.
func (p Partitions) With(o Partitions) Partitions {
	for i := range p {
		p[i] |= o[i]
	}
	return p
}

// Without returns the partitions that are not in o.
func (p Partitions) Without(o Partitions) Partitions {
	for i := range p {
		p[i] &^= o[i]
	}
	return p
}

// And returns the partitions that are in both sets.
func (p Partitions) And(o Partitions) Partitions {
	for i := range p {
		p[i] &= o[i]
	}
	return p
}

// First returns the first n partitions of the set.
func (p Partitions) First(n int) (first Partitions) {
	for i, word := range p {
		for ; word != 0 && n > 0; word &= word - 1 {
			first[i] |= word & -word
			n--
		}
	}
	return first
}

const allPartitions = "all"

// MarshalText returns "all", or the partitions in hexadecimal, the first one being the highest bit.
func (p Partitions) MarshalText() ([]byte, error) {
	if p == AllPartitions() {
		return []byte(allPartitions), nil
	}
	var b [1 << PartitionBits / 8]byte
	for s := range p.Shards().All() {
		b[s/8] |= 0x80 >> (s % 8)
	}
	return hex.AppendEncode(nil, b[:]), nil
}

// UnmarshalText reads what MarshalText returns.
func (p *Partitions) UnmarshalText(text []byte) error {
	if string(text) == allPartitions {
		*p = AllPartitions()
		return nil
	}
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != 1<<PartitionBits/8 {
		return fmt.Errorf("malformed partitions %q", text)
	}
	*p = Partitions{}
	for s := range 1 << PartitionBits {
		if b[s/8]&(0x80>>(s%8)) != 0 {
			p[s/64] |= 1 << (s % 64)
		}
	}
	return nil
}
