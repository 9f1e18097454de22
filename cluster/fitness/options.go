package fitness

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/peers"
)

const (
	// StalledAfter is how long a write or a sync may take before the node is unfit.
	StalledAfter = 20 * time.Second
	// DefaultExitAfter is the default of the setting behind Options.ExitAfter.
	DefaultExitAfter = time.Minute
)

// Options of a Monitor. All but ExitAfter and Registerer are required.
type Options struct {
	// Disk has the data directory Dir.
	Disk *Disk
	Dir  string
	// Full reports whether the disk is full. It must not block.
	Full func() bool
	// ExitAfter is the length of a stall after which the node exits, if its cluster can do without it. 0 is never.
	ExitAfter time.Duration
	// Exit ends the process without waiting for the disk.
	Exit func(cause error)

	Registerer prometheus.Registerer
}

// Cluster is the cluster of a node. All fields are required.
type Cluster struct {
	Peers peers.Peers
	Raft  Raft
	// Yielding is links.Monitor.Yielding.
	Yielding func(links.Sparing) (yields, isFailing bool)
}

// Raft is a node's member of the Raft group.
type Raft interface {
	Servers() []consensus.Server
	TransferLeadership(ctx context.Context, to consensus.Server) error
	SetStalled(stalled bool)
}
