package replica

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/deletions"
	"github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Manager. All are required.
type Options struct {
	Cluster   *cluster.Cluster
	Store     Store
	Hints     Hints
	Writes    Writes
	Retention Retention
	// Deletions is the replicated list of deletions.
	Deletions *deletions.State
	// LatestLoss records when a loss was last noticed.
	LatestLoss *losses.Latest
	// Damage receives the storage's reports of corrupt parts.
	Damage <-chan integrity.Damage
	// Start says how the node has found its data directory.
	Start Start

	// OnView receives each new View. The calls do not overlap, and the placement never goes back.
	OnView func(View)
	// Expired returns the policies of the retention rules.
	Expired func() expiry.History
	// Excused reports whether a deletion need not wait for a node that is alive.
	Excused func(placement.NodeID) bool

	// MaxAhead is how far in the future timestamps of samples may be.
	MaxAhead time.Duration
	// DropHold is how long shards that have moved away stay on disk.
	DropHold time.Duration
	// Throttle limits the rate at which moves and repair together copy.
	Throttle *throttle.Throttle
	// Shards is the number of shards that the operator has asked for, or 0. MinShardBits is the least that a data directory gets.
	Shards       int
	MinShardBits uint8

	// Dir is the data directory, in FS.
	Dir string
	FS  vfs.FS
	// Clock has the cluster's time.
	Clock      *wallclock.Clock
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// GivenUp is set to the number of shards that wait to be dropped.
	GivenUp prometheus.Gauge
}

// Start describes the data directory at the start of the node.
type Start struct {
	// NewID is set if the node has just got its ID, and Empty if it has no samples.
	NewID, Empty bool
	// ExpectsFiles is set if an earlier start has written the state files, so that a missing one has been lost.
	ExpectsFiles bool
	// WithoutHorizon is set if the last release that ran here kept no record of the days that it dropped.
	WithoutHorizon bool
}

// Store is this node's storage. Package storage describes the methods.
type Store interface {
	repair.Store
	losses.Store

	ShardBits() uint8
	SetShardBits(uint8) error
	OldestRetained() int64

	// Copies from other nodes. Mend returns the number of samples that were missing.
	WaitForMerges(context.Context) error
	Receive(context.Context, chunk.SeriesSet) error
	Mend(context.Context, chunk.SeriesSet, series.Selector) (int64, error)

	// Drops, and the quarantine of corrupt parts.
	Holdings(context.Context) (series.Holdings, error)
	Snapshot(ctx context.Context, skipHead bool, complete func(dir string) error) (name string, err error)
	DropShards(ctx context.Context, shards *series.ShardSet, before uint32) error
	SetAside(part string) error
	DropAside(ctx context.Context, part string) error

	// Numbered deletions.
	Deleted() uint64
	SetDeleted(number uint64) error
	DeleteOnce(ctx context.Context, number uint64, mint, maxt int64, ms ...*labels.Matcher) error
	Correct(ctx context.Context, number uint64, encoded []byte) error
	Expire(context.Context, expiry.History) error
	CleanTombstones(context.Context) error
}

// Hints is the outbox, in which this node keeps the writes that others have missed. Package outbox describes the methods.
type Hints interface {
	losses.Hints

	HasGap(placement.NodeID) bool
	Changes() uint64
	Wake() <-chan struct{}

	Lost(placement.NodeID) (placement.HintLoss, bool)
	Repaired(placement.NodeID, placement.HintLoss) error
	GiveUp(mint, maxt int64) error
}

// Writes is the write path between the nodes. Package replication describes the methods.
type Writes interface {
	SetPlacement(context.Context, *placement.Placement)
	AnnouncePlacement()
	FetchNewerPlacement(context.Context)
	ForgetRemovedNodes()
	PeerStopped() <-chan struct{}

	Heartbeats() []peers.Heartbeat
	RelayedGaps() []placement.Gap
	RelayedChanges() uint64
}

// Retention is the general retention that is in force.
type Retention interface {
	// Longest returns how long samples are kept in any form.
	Longest() time.Duration
	// MaxBytes returns the size limit, or 0.
	MaxBytes() int64
}

// ShardReader reads the samples of other replicas.
type ShardReader interface {
	// Extents returns the time ranges in which the replicas store some shards together, oldest first.
	Extents(ctx context.Context, shards *series.ShardSet, within series.Span) ([]series.Extent, error)
	// Copy reads from any complete replicas, and CopyFrom from one node.
	Copy(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, error)
	CopyFrom(ctx context.Context, node placement.NodeID, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, error)
}
