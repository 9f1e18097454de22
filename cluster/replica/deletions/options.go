package deletions

import (
	"context"
	"errors"
	"log/slog"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Deleter. Only Cleanups, Replay and Logger are optional.
type Options struct {
	Self placement.NodeID
	// State is the list; Propose has all nodes apply a command to the state with that name.
	State   *State
	Propose func(ctx context.Context, state string, command []byte) (result []byte, err error)

	// Placement returns the placement in force. Changed returns a channel that is closed when the placement, or what is known of
	// the nodes, has changed since the call.
	Placement func() *placement.Placement
	Changed   func() <-chan struct{}
	Alive     func(placement.NodeID) bool
	// Excused reports whether a request need not wait for a live node, which then catches up like a dead one. Optional.
	Excused func(placement.NodeID) bool
	Leader  func() (id placement.NodeID, known bool)
	// Published returns the number of the last deletion that each node has published; Publish publishes this node's.
	Published func() map[placement.NodeID]uint64
	Publish   func(number uint64) error

	// Done returns the number of the last deletion that this node has carried out. Delete carries out the next one, and saves its
	// number.
	Done   func() uint64
	Delete func(context.Context, Deletion) error
	// Cleanups frees space in the background, so that Delete only saves the number of a cleanup. If it is nil, Delete does both.
	Cleanups *Cleanups
	// Replay recovers the deletions that this node has missed, or lost in a rollback. If it is nil, they are skipped.
	Replay *Replay
	// Drop drops what is on disk of some shards, and saves the number. Of all shards that are on disk, choose returns these.
	Drop func(ctx context.Context, number uint64, choose func(onDisk *series.ShardSet) *series.ShardSet) error
	// GapsChanged is called when Gaps may return others than before.
	GapsChanged func()

	Logger *slog.Logger // nil discards logs

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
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
	case o.Propose == nil || o.Placement == nil || o.Changed == nil || o.Alive == nil || o.Leader == nil || o.Published == nil || o.Publish == nil:
		return errors.New("a function of the cluster is missing")
	case o.Done == nil || o.Delete == nil || o.Drop == nil || o.GapsChanged == nil:
		return errors.New("a function of the node is missing")
	}
	return nil
}
