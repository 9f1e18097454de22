package replication

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/admission"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/replication/gather"
	"github.com/barograph-db/barograph/ingest/replication/stream"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Replicator. All are required.
type Options struct {
	Cluster Cluster
	Store   Store
	// Append writes a frame to the Store. It is a function of its own, so that a node can observe or delay that.
	Append gather.Store
	// Code returns the code that a sender gets for an error of the Store.
	Code func(error) stream.Code
	// Fit reports whether a node's disk and connections work.
	Fit func(placement.NodeID) bool

	Admission *admission.Gate
	Limits    *limit.Limiter

	// NewID is set if the node has just got its ID.
	NewID bool
	// MaxAhead is how far in the future timestamps of samples may be.
	MaxAhead time.Duration
	// MaxHintBytes limits the hints for each other node; 0 is the default of package outbox.
	MaxHintBytes int64

	// Dir is the data directory, in FS.
	Dir string
	FS  vfs.FS
	// Clock has the cluster's time.
	Clock      *wallclock.Clock
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Cluster reaches the other nodes, and has the placement.
type Cluster interface {
	peers.Peers

	// Ahead returns a node that has announced a newer placement than this one's.
	Ahead() (node placement.NodeID, ok bool)
	// CatchUp fetches the placement of an epoch, or a later one, from a node that has it.
	CatchUp(ctx context.Context, from placement.NodeID, epoch uint64) error
	// Follow saves and publishes that this node rejects the writes that a placement excludes.
	Follow(*placement.Placement) error
	// PeerLogger returns the logger for failures of other nodes.
	PeerLogger() *slog.Logger
}

// Store is this node's storage.
type Store interface {
	ingest.Store
	AppendLabels(dst series.Labels, ref series.Ref) (_ series.Labels, ok bool)
}

// Replicas knows the state of the replicas on this node and on others.
type Replicas interface {
	// Joined returns a channel that is closed when this node has its place in the cluster.
	Joined() <-chan struct{}
	// Silent reports whether a node has sent no heartbeat for a moment.
	Silent(placement.NodeID) bool
	// AcceptsHints reports whether hints may be delivered to a node now.
	AcceptsHints(placement.NodeID) bool
}
