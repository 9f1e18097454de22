package share

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Node is a node that shares work.
type Node struct {
	ID placement.NodeID
	// Weight is its share relative to the other nodes; 0 counts as 1.
	Weight uint32
	// Zone is its failure domain, and may be empty.
	Zone string
}

// Owner returns the node that owns a key; ok is false if there are no nodes.
func Owner(key uint64, nodes []Node) (id placement.NodeID, ok bool) {
	var best claim
	for _, n := range nodes {
		if c := claimOf(key, n); id == (placement.NodeID{}) || c.before(best) {
			best, id = c, n.ID
		}
	}
	return id, len(nodes) > 0
}

// claim determines how strongly a node claims a key.
type claim struct {
	hash   uint64
	weight uint32
	id     placement.NodeID
}

func claimOf(key uint64, n Node) claim {
	var b [8 + len(n.ID)]byte
	binary.LittleEndian.PutUint64(b[:], key)
	copy(b[8:], n.ID[:])
	return claim{xxhash.Sum64(b[:]), max(1, n.Weight), n.ID}
}

// before compares claims by -log2(hash/2^64)/weight. This is an exponentially distributed variable with the weight as its
// rate, so each node has the smallest value with a probability proportional to its weight. With equal weights the larger
// hash has the smaller value, and no logarithm is needed.
func (c claim) before(o claim) bool {
	if c.weight != o.weight {
		// Factors of 30 and 32 bits.
		if a, b := distance(c.hash)*uint64(o.weight), distance(o.hash)*uint64(c.weight); a != b {
			return a < b
		}
	}
	if c.hash != o.hash {
		return c.hash > o.hash
	}
	return c.id.Compare(o.id) < 0
}

// fraction is the number of fractional bits of a logarithm.
const fraction = 24

// distance returns 64 - log2(hash), in units of 2^-fraction. It uses only integers, since floating-point functions differ
// between processors. It never increases with the hash.
func distance(hash uint64) uint64 {
	hash = max(1, hash)
	n := bits.Len64(hash) - 1
	m := hash << (63 - n) // In [1, 2), with 63 fractional bits.
	log := uint64(n)
	for range fraction {
		hi, lo := bits.Mul64(m, m) // 62 fractional bits.
		log <<= 1
		if hi>>63 == 1 {
			log |= 1
			m = hi
		} else {
			m = hi<<1 | lo>>63
		}
	}
	return 64<<fraction - log
}

// byRank sorts nodes by a hash, so that all nodes have the same order.
func byRank(nodes []Node) []Node {
	return slices.SortedFunc(slices.Values(nodes), func(a, b Node) int {
		if claimOf(rankKey, a).before(claimOf(rankKey, b)) {
			return -1
		}
		return 1
	})
}

// rankKey is arbitrary.
const rankKey = 0
