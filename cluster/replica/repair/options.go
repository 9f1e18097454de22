package repair

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Repairer. Self, Dir and the interfaces are required.
type Options struct {
	Self    placement.NodeID
	Cluster Cluster
	Store   Store
	Hints   Hints
	Replica Replica

	// Throttle limits the rate of copies; by default this Repairer has its own.
	Throttle *throttle.Throttle

	// Dir is the node's data directory; FS is its file system, by default the operating system's.
	Dir string
	FS  vfs.FS
	// ExpectsFile is set if an earlier start has written the file, so that a missing one has been lost.
	ExpectsFile bool

	Logger     *slog.Logger          // nil drops it
	Registerer prometheus.Registerer // nil drops it

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Cluster reaches the other nodes. peers.Peers describes the methods.
type Cluster interface {
	Placement() *placement.Placement
	Changed() <-chan struct{}
	Alive(placement.NodeID) bool
	Call(ctx context.Context, to placement.NodeID, method string, request []byte) ([]byte, error)
}

// Store is this node's storage, which repair only reads.
type Store interface {
	// KeptFrom returns the time before which this node has no samples because of its retention.
	KeptFrom(now time.Time) int64
	// Folding returns the time range in which a day may have been downsampled on some replicas but not on others. A day counts if
	// it ends in that range.
	Folding(now time.Time) series.Span
	// Extents returns the time ranges in which this node stores the selected shards together.
	Extents(context.Context, series.Selector) ([]series.Extent, error)
	// MergedBefore returns the time before which the retention has months merged.
	MergedBefore(now time.Time) int64
	// Active returns the number of active series.
	Active() int
	Digests(context.Context, series.DigestQuery) ([]series.Digest, error)
}

// Hints knows which hints have been discarded.
type Hints interface {
	// Reporters returns the nodes that have discarded hints for this one. This node may be one of them.
	Reporters() []placement.NodeID
	// Lost returns the hints for another node that this one has discarded, if any.
	Lost(placement.NodeID) (placement.HintLoss, bool)
	// Repaired records that the other node has repaired that loss.
	Repaired(placement.NodeID, placement.HintLoss) error
}

// Replica makes the changes that a Repairer decides on, and knows what stands in their way.
type Replica interface {
	// Fetch copies the samples of a time range that another node has and this one lacks, and returns their number when they are on
	// disk. It calls take before each further piece.
	Fetch(ctx context.Context, from placement.NodeID, r TimeRange, take Take) (samples int64, err error)
	// Quarantine takes a corrupt part out of use, unless it is already. It is called before its gap is repaired.
	Quarantine(part string) error
	// DropParts deletes the corrupt parts of a gap that is repaired. It is called before the gap is deleted from the file.
	DropParts(ctx context.Context, parts []string) error
	// Deleting reports whether this node has yet to carry out a deletion.
	Deleting() bool
	// Incomplete returns the nodes that are known to lack samples of a time range.
	Incomplete(series.Span) []placement.NodeID
	// Unrecoverable is called if acknowledged samples up to maxt may be on no replica of some shards. Their gap stays until it
	// returns nil.
	Unrecoverable(ctx context.Context, shards *series.ShardSet, maxt int64) error
}

// Take counts bytes to copy, and waits until the rate limit allows them.
type Take func(bytes int) error

// TimeRange is a time range of some shards that is copied at once. Mint and Maxt are inclusive, in milliseconds.
type TimeRange struct {
	Shards     *series.ShardSet
	Mint, Maxt int64
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Throttle == nil {
		o.Throttle = throttle.New(0)
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for an invalid option.
func (o *Options) Validate() error {
	switch {
	case o.Self == placement.NodeID{}:
		return errors.New("the node ID is missing")
	case o.Dir == "":
		return errors.New("the data directory is missing")
	case o.Cluster == nil || o.Store == nil || o.Hints == nil || o.Replica == nil:
		return errors.New("an interface is missing")
	}
	return nil
}
