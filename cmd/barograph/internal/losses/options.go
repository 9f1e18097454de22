package losses

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/storage"
)

// Options of a Detector. All are required.
type Options struct {
	Peers peers.Peers
	// IsNew is set if this node has just got its ID.
	IsNew bool

	DB       *storage.DB
	Outbox   *outbox.Outbox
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
