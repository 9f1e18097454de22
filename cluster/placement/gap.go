package placement

import "github.com/barograph-db/barograph/storage/series"

// Gap is a range of time in which a node lacks samples, or still has deleted ones.
type Gap struct {
	Node NodeID
	// Shards that are affected; nil means all.
	Shards *series.ShardSet
	// Span ends at math.MaxInt64 while the gap is open.
	series.Span
	Kind GapKind
}

// GapKind is the reason for a gap.
type GapKind uint8

const (
	// Missed means that the node may lack samples that other replicas acknowledged.
	Missed GapKind = iota
	// LostAcknowledged means that the node may also lack samples that it acknowledged itself, so that it does not count towards a
	// quorum.
	LostAcknowledged
	// HasDeleted means that the node lacks nothing, but still has deleted samples. It is read only if the other replicas are not
	// enough.
	HasDeleted
	// Expired means that the retention of the node has dropped or skipped samples, which no repair will bring back.
	Expired
	// MayHaveExpired means that the node has no samples of that time, and no record of whether it ever had. Other replicas are
	// preferred, but if none has samples either, nothing counts as missing.
	MayHaveExpired
	// Unconfirmed means that a writer which is away may hold hints of any age for the node. It is planned like Missed, but if no
	// other replica can help, the node is read with a warning.
	Unconfirmed
)

// Loss says that all replicas of some shards may lack samples from before a time, in Unix ms. It is zero if none do.
type Loss struct {
	Shards *series.ShardSet
	Before int64
}

// HintLoss describes the hints for one node that another has discarded, so that only repair can deliver their samples.
type HintLoss struct {
	// From and To are inclusive, in milliseconds.
	From, To int64
	// Number changes with each loss, and is random after a restart.
	Number uint64
}
