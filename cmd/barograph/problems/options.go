package problems

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/replica/gaps"
	"github.com/barograph-db/barograph/cluster/replica/horizon"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/cluster/replica/rescue"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// Options of a Monitor. All are required.
type Options struct {
	Flags *config.Flags
	// FS has the data directory.
	FS vfs.FS
	// Registry has the node's metrics.
	Registry *Registry
	// ExternalURL is where the node is reached.
	ExternalURL string
	Memory      config.Memory
	Started     time.Time

	// File returns the configuration in force.
	File func() *config.File
	// Retention returns the state of the general retention.
	Retention func() retention.Status
	// Standby returns how far the cluster has replicated its region, or nil if it follows none.
	Standby func() *cluster.StandbyStatus
	// Upgrade returns the state of the last upgrade, or nil if it is not known yet.
	Upgrade func() *upgrade.Status
	// TargetFileErrors returns the files of targets that can't be read.
	TargetFileErrors func() []discover.FileError
	// CheckAlertmanagers returns the URLs of those that do not respond.
	CheckAlertmanagers func(context.Context) []string

	Logger *slog.Logger

	// ContainerLimit returns the current limit on the memory of the process, or 0 if there is none; may be nil.
	ContainerLimit func() int64

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Member has the parts of a cluster node that a Monitor reads.
type Member struct {
	Cluster  *cluster.Cluster
	DB       *storage.DB
	Repairer *repair.Repairer
	Sharing  *share.Sharing
	Outbox   *outbox.Outbox
	// MaxHintBytes is the limit of the outbox for each other node.
	MaxHintBytes int64
	// Gaps knows which nodes are silent.
	Gaps *gaps.Tracker
	// Horizon knows which days replicas have dropped.
	Horizon *horizon.Tracker
	// Rescue knows whether a snapshot is overdue.
	Rescue *rescue.Guard
	// View returns the query planner's view of the cluster, or nil before there is one.
	View func() *plan.View
}

// Phase is a phase of a node's life.
type Phase int32

// The phases, in their order.
const (
	Starting Phase = iota
	Serving
	Stopping
)
