package losses

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/integrity"
)

// Options of a Detector. All are required.
type Options struct {
	Peers peers.Peers
	// IsNew is set if this node has just got its ID.
	IsNew bool

	Store    Store
	Hints    Hints
	Repairer *repair.Repairer
	// GapsChanged must make queries respect the gaps of the Repairer and of the Detector. Only Run calls it.
	GapsChanged func()

	// Now returns the cluster's time. LastRun is when the previous process was last known to run, in Unix ms.
	Now     func() time.Time
	LastRun int64
	// MaxAhead is how far in the future timestamps of samples may be.
	MaxAhead time.Duration

	// Dir is the data directory, in FS.
	Dir        string
	FS         vfs.FS
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Store is this node's storage. Package storage describes the methods.
type Store interface {
	Created() bool
	Loss() integrity.Loss
	ForgetLoss() error
	Flush(context.Context) error

	SyncedStamp() changes.Stamp
	StampAdvanced() <-chan struct{}
	Knows(changes.Stamp) bool
}

// Hints is this node's outbox.
type Hints interface {
	// Gaps returns the times for which other nodes lack samples that this one has acknowledged.
	Gaps() []placement.Gap
	// Lose records that nodes lack samples of a time range, for which there are no hints.
	Lose(nodes []placement.NodeID, mint, maxt int64) error
}
