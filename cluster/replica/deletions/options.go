package deletions

import (
	"context"
	"errors"
	"log/slog"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Deleter. Self, State, Cluster, Replica and GapsChanged are required.
type Options struct {
	Self placement.NodeID
	// State is the list of deletions.
	State   *State
	Cluster Cluster
	Replica Replica

	// Cleanups frees space in the background, so that Replica.Delete only saves the number of a cleanup. If it is nil, that does both.
	Cleanups Cleanups
	// Replay recovers the deletions that this node has missed, or lost in a rollback. If it is nil, they are skipped.
	Replay *Replay
	// Excused reports whether a request need not wait for a live node, which then catches up like a dead one. Optional.
	Excused func(placement.NodeID) bool
	// GapsChanged is called when Gaps may return others than before.
	GapsChanged func()

	Logger *slog.Logger // nil discards logs

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Cluster replicates the list and the progress of each node. peers.Peers describes the first five methods.
type Cluster interface {
	Placement() *placement.Placement
	Changed() <-chan struct{}
	Alive(placement.NodeID) bool
	Leader() (id placement.NodeID, known bool)
	Propose(ctx context.Context, state string, command []byte) (result []byte, err error)

	// Deleted returns the number of the last deletion that each node has published, and PublishDeleted publishes this node's.
	Deleted() map[placement.NodeID]uint64
	PublishDeleted(number uint64) error
}

// Replica carries out deletions on this node.
type Replica interface {
	// Done returns the number of the last deletion that it has carried out.
	Done() uint64
	// Delete carries out the next one, and saves its number.
	Delete(context.Context, Deletion) error
	// Drop drops those of the shards on disk that choose returns, and saves the number.
	Drop(ctx context.Context, number uint64, choose func(onDisk *series.ShardSet) *series.ShardSet) error
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Self == placement.NodeID{}:
		return errors.New("the node ID is missing")
	case o.State == nil:
		return errors.New("the list of deletions is missing")
	case o.Cluster == nil:
		return errors.New("the cluster is missing")
	case o.Replica == nil || o.GapsChanged == nil:
		return errors.New("the replica is missing")
	}
	return nil
}
