package move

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

// Options of a Mover. Self, Dir and the interfaces are required.
type Options struct {
	Self    placement.NodeID
	Cluster Cluster
	Replica Replica

	// Retention returns how old samples may be to be copied. At least one day is copied, also if it is nil.
	Retention func() time.Duration
	// Throttle limits the rate of copies; by default this Mover has its own.
	Throttle *throttle.Throttle
	// Settle is how long copying waits after Fenced is true; default 12 seconds. That is longer than a write waits for
	// a replica, and longer than it takes until all nodes know which replicas lack samples. So the other replicas have
	// every sample that was acknowledged before, or are known to lack it.
	Settle time.Duration

	// Dir is the node's data directory; FS is its file system, by default the operating system's.
	Dir string
	FS  vfs.FS

	Logger     *slog.Logger          // nil drops it
	Registerer prometheus.Registerer // nil drops it

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Cluster has the placement.
type Cluster interface {
	// Placement returns the present placement, or nil before there is one.
	Placement() *placement.Placement
	// Changed returns a channel that is closed when the placement, or anything known about the nodes, has changed since the call.
	Changed() <-chan struct{}
	// Fenced reports whether no write to these shards can be acknowledged any more with a placement from before the epoch: such a
	// write might miss this node. Once it is true it stays true.
	Fenced(epoch uint64, shards []series.Shard) bool
	// Filled records in the placement that this node's replicas of the shards are complete, except for those whose move was
	// cancelled or started after the epoch. That may happen while it waits for the cluster.
	Filled(ctx context.Context, epoch uint64, shards []series.Shard) error
}

// Replica makes the copies that a Mover decides on.
type Replica interface {
	// Gaps returns the time ranges for which other nodes report that this node lacks samples, which they will deliver or have
	// discarded. Gaps that only this node suspects do not matter here, as long as it still reports them when its replicas are
	// complete.
	Gaps() []Gap
	// Extents returns the time ranges in which the senders store some shards together, oldest first.
	Extents(ctx context.Context, shards *series.ShardSet, within series.Span) ([]series.Extent, error)
	// Copy copies the samples of a time range from other nodes, and returns when they are on disk. It calls take before each further
	// piece.
	Copy(ctx context.Context, r TimeRange, take Take) error
	// Report is called when the progress has changed.
	Report(Progress)
}

// Take counts what is to be copied, and waits until the rate limit allows it.
type Take func(bytes, samples int) error

// Gap is a time range for which this node lacks samples. It ends at math.MaxInt64 while they may still be delivered.
type Gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// TimeRange is a range of time in some shards that is copied at once. Mint and Maxt are inclusive, in milliseconds.
type TimeRange struct {
	// Shards may have more bits than the placement.
	Shards     *series.ShardSet
	Mint, Maxt int64
}

// Progress is the progress of a batch. The zero value means that there is none.
type Progress struct {
	Shards int
	// DaysDone are copied, and DaysLeft are not.
	DaysDone, DaysLeft int
	// Bytes and Samples were copied since the node or the batch started.
	Bytes, Samples int64
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Throttle == nil {
		o.Throttle = throttle.New(0)
	}
	if o.Settle == 0 {
		o.Settle = 12 * time.Second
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
	case o.Cluster == nil || o.Replica == nil:
		return errors.New("an interface is missing")
	case o.Settle < 0:
		return errors.New("the time to settle must not be negative")
	}
	return nil
}

// maxAge returns how old samples may be to be copied.
func (o *Options) maxAge() time.Duration {
	const minimum = 24 * time.Hour
	if o.Retention == nil {
		return minimum
	}
	return max(o.Retention(), minimum)
}
