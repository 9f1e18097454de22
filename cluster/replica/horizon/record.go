package horizon

import (
	"math"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	// checkedVersion is that of the file if it wraps the record with a checksum.
	recordVersion, checkedVersion = 1, 2
	// none is the horizon of a replica that is whole.
	none = math.MinInt64
)

// record is what a node saves. It is a value: the bitmaps are never changed.
type record struct {
	Version int `json:"version"`
	// Before is the horizon of all the node's replicas, in Unix ms.
	Before int64 `json:"before"`
	// Unrecorded is the time before which an earlier release may have dropped samples; 0 if there is none.
	Unrecorded int64 `json:"unrecorded,omitempty"`
	// Copied is the horizon of the replicas that were not whole when they were copied to the node.
	Copied cut `json:"copied,omitzero"`
	// Loss has the losses that are not acknowledged, and Acknowledged is the epoch of the last one that is.
	Loss         loss   `json:"loss,omitzero"`
	Acknowledged uint64 `json:"acknowledged,omitempty"`
}

// announcement is what a node publishes.
type announcement struct {
	record
	// Oldest is the time of its oldest sample; math.MaxInt64 if it has none.
	Oldest int64 `json:"oldest"`
}

// cut is a horizon of some shards.
type cut struct {
	Shards bitmap `json:"shards"`
	Before int64  `json:"before"`
}

// loss says that shards may lack samples from before the removal of a node.
type loss struct {
	cut
	// Epoch is that of the placement without the node; 0 if there is no loss.
	Epoch uint64 `json:"epoch"`
}

// horizon returns the horizon of the node's replica of a shard.
func (r *record) horizon(s series.Shard) int64 {
	if r.Copied.Shards.has(s) {
		return max(r.Before, r.Copied.Before)
	}
	return r.Before
}

// mergeLoss adds what another node knows of losses.
func (r *record) mergeLoss(other loss, acknowledged uint64) {
	r.Acknowledged = max(r.Acknowledged, acknowledged)
	if r.Loss.Epoch <= r.Acknowledged {
		r.Loss = loss{}
	}
	if other.Epoch <= r.Acknowledged {
		return
	}

	r.Loss.Shards = r.Loss.Shards.union(other.Shards)
	switch {
	case other.Epoch > r.Loss.Epoch:
		r.Loss.Epoch, r.Loss.Before = other.Epoch, other.Before
	case other.Epoch == r.Loss.Epoch: // A node that was down has noticed it late.
		r.Loss.Before = min(r.Loss.Before, other.Before)
	}
}

// bitmap has bit s%8 of byte s/8 for shard s.
type bitmap []byte

func bitmapOf(shards ...series.Shard) (b bitmap) {
	for _, s := range shards {
		for len(b) <= int(s/8) {
			b = append(b, 0)
		}
		b[s/8] |= 1 << (s % 8)
	}
	return b
}

func (b bitmap) has(s series.Shard) bool { return int(s/8) < len(b) && b[s/8]&(1<<(s%8)) != 0 }

func (b bitmap) union(other bitmap) bitmap {
	both := make(bitmap, max(len(b), len(other)))
	copy(both, b)
	for i := range other {
		both[i] |= other[i]
	}
	return both
}

func (b bitmap) set(bits uint8) *series.ShardSet {
	set := &series.ShardSet{Bits: bits}
	for s := range 1 << bits {
		if b.has(series.Shard(s)) {
			set.Add(series.Shard(s))
		}
	}
	return set
}
