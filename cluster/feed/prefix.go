package feed

import "github.com/barograph-db/barograph/storage/series"

// Prefix is the first series.PrefixBits bits of a fingerprint. It marks where a reader continues within a partition, which may
// have hundreds of megabytes in a month.
type Prefix uint16

// LastPrefix is the highest Prefix.
const LastPrefix Prefix = series.Prefixes - 1

// PrefixOf returns the prefix of a fingerprint.
func PrefixOf(fp series.Fingerprint) Prefix { return Prefix(fp.Shard(series.PrefixBits)) }

// Partition returns the partition in which the prefix lies.
func (p Prefix) Partition() series.Shard {
	return series.Shard(p >> (series.PrefixBits - PartitionBits))
}

// Passed returns the partitions that end before the prefix.
func (p Prefix) Passed() Partitions { return AllPartitions().First(int(p.Partition())) }
