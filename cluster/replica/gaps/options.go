package gaps

import (
	"errors"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Tracker. The functions, Self and Dir have no default.
type Options struct {
	Self placement.NodeID
	// Placement returns the placement in force, or nil before there is one.
	Placement func() *placement.Placement
	// Heartbeats returns the latest heartbeat of each connection with another node. If a node has several, the one that counts
	// comes last.
	Heartbeats func() []peers.Heartbeat
	// Fenced reports whether no write to these shards can be acknowledged any more with a placement from before the epoch.
	Fenced func(epoch uint64, shards []series.Shard) bool
	// Lost takes over a gap that only repair can close, and returns when that is on disk. After an error it is called again.
	Lost func(series.Span) error
	// MaxAhead is how far in the future timestamps of samples may be.
	MaxAhead time.Duration
	// Created is set when the node starts for the first time. It lacks no older samples then.
	Created bool

	// Dir is the node's data directory; FS is its file system, by default the operating system's.
	Dir string
	FS  vfs.FS

	Logger *slog.Logger // nil discards logs

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Self == placement.NodeID{}:
		return errors.New("the node ID is missing")
	case o.Dir == "":
		return errors.New("the data directory is missing")
	case o.Placement == nil || o.Heartbeats == nil || o.Fenced == nil || o.Lost == nil:
		return errors.New("a function is missing")
	}
	return nil
}
