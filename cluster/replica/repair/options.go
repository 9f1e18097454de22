package repair

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Repairer. The functions, Self and Dir are required.
type Options struct {
	Self placement.NodeID
	// Placement returns the present placement, or nil before there is one. Changed returns a channel that is closed
	// when the placement, or anything known about the nodes, has changed since the call.
	Placement func() *placement.Placement
	Changed   func() <-chan struct{}
	Alive     func(placement.NodeID) bool
	// Reporters returns the nodes that report that they have discarded samples for this one. This node may be one of
	// them.
	Reporters func() []placement.NodeID
	// KeptFrom returns the time before which this node has no samples because of its retention.
	KeptFrom func(now time.Time) int64
	// Downsampling returns the time range in which a day may have been downsampled on some replicas but not on others. A day
	// counts if it ends in that range. The function may be nil.
	Downsampling func(now time.Time) series.Span
	// Extents returns the time ranges in which this node stores the selected shards together. MergedBefore returns the time
	// before which the retention has months merged. Both may be nil.
	Extents      func(context.Context, series.Selector) ([]series.Extent, error)
	MergedBefore func(now time.Time) int64
	// ActiveSeries returns the number of this node's active series.
	ActiveSeries func() int
	// Digests computes digests of this node's samples.
	Digests func(context.Context, DigestRequest) ([]series.Digest, error)
	// Call sends a request to another node, and returns the response.
	Call func(ctx context.Context, to placement.NodeID, method string, req []byte) ([]byte, error)
	// Lost returns which samples for another node this node has discarded, if any. Repaired is called when the other
	// node has repaired the loss.
	Lost     func(placement.NodeID) (placement.HintLoss, bool)
	Repaired func(placement.NodeID, placement.HintLoss) error
	// Fetch copies the samples of a time range that another node has and this one lacks, and returns their number when
	// they are on disk. It calls take before each further piece.
	Fetch func(ctx context.Context, from placement.NodeID, s TimeRange, take Take) (samples int64, err error)
	// Quarantine takes a corrupt part out of use, unless it is already. It is called before its gap is repaired, and may be nil.
	Quarantine func(part string) error
	// Closed is called when a gap with corrupt parts is repaired, before the gap is deleted from the file.
	Closed func(context.Context, Gap) error
	// Deleting reports whether this node has yet to carry out a deletion. It may be nil.
	Deleting func() bool
	// Lacking returns the nodes that are known to lack samples of a time range. It may be nil.
	Lacking func(series.Span) []placement.NodeID
	// Unrecoverable is called if acknowledged samples up to maxt may be on no replica of some shards. Their gap stays until it
	// returns nil. It may be nil.
	Unrecoverable func(ctx context.Context, shards *series.ShardSet, maxt int64) error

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

// Take counts bytes to copy, and waits until the rate limit allows them.
type Take func(bytes int) error

// TimeRange is a time range of some shards that is copied at once. Mint and Maxt are inclusive, in milliseconds.
type TimeRange struct {
	Shards     *series.ShardSet
	Mint, Maxt int64
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Downsampling == nil {
		o.Downsampling = func(time.Time) series.Span { return series.Span{Maxt: -1} }
	}
	if o.Extents == nil {
		o.Extents = func(context.Context, series.Selector) ([]series.Extent, error) { return nil, nil }
	}
	if o.MergedBefore == nil {
		o.MergedBefore = func(time.Time) int64 { return math.MinInt64 }
	}
	if o.Quarantine == nil {
		o.Quarantine = func(string) error { return nil }
	}
	if o.Deleting == nil {
		o.Deleting = func() bool { return false }
	}
	if o.Lacking == nil {
		o.Lacking = func(series.Span) []placement.NodeID { return nil }
	}
	if o.Unrecoverable == nil {
		o.Unrecoverable = func(context.Context, *series.ShardSet, int64) error { return nil }
	}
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
	case o.Placement == nil || o.Changed == nil || o.Alive == nil || o.Reporters == nil || o.KeptFrom == nil || o.ActiveSeries == nil:
		return errors.New("a function that reads the cluster's state is missing")
	case o.Digests == nil || o.Call == nil || o.Lost == nil || o.Repaired == nil || o.Fetch == nil || o.Closed == nil:
		return errors.New("a function that carries out repairs is missing")
	}
	return nil
}
