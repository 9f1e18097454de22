package problems

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/backup"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/gaps"
	"github.com/barograph-db/barograph/cluster/replica/horizon"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/retention"
	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/quota"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Monitor. All are required, unless they say otherwise.
type Options struct {
	Flags *config.Flags
	// FS has the data directory.
	FS vfs.FS
	// ExternalURL is where the node is reached.
	ExternalURL string
	Memory      config.Memory
	Started     time.Time

	// File returns the configuration in force.
	File func() *config.File
	// Standby returns how far the cluster has replicated its region, or nil if it follows none.
	Standby func() *cluster.StandbyStatus
	// Upgrade returns the state of the last upgrade, or nil if it is not known yet.
	Upgrade func() *upgrade.Status
	// ContainerLimit returns the current limit on the memory of the process, or 0 if there is none; may be nil.
	ContainerLimit func() int64

	// These components exist from the start of the node. The others are in Sources.
	Admission interface{ Overloaded() bool }
	Discovery Discovery
	HTTP      interface{ RefusedConnections() float64 }
	Limits    Limits
	Notifier  Notifier
	QueryLog  interface{ Err() error }
	Retention interface{ Status() retention.Status }
	Storage   interface{ Health() storage.Health }
	Web       interface{ Status() webconfig.Status }
	// Trust is nil on a standalone node.
	Trust *trust.Store
	// RaftPaused is true while the Raft log waits for disk space.
	RaftPaused *atomic.Bool
	// OmittedDeltas counts the series of deltas that the node has left out, by what it has left them out of.
	OmittedDeltas *prometheus.CounterVec

	// Clock has the cluster's time; nil is the machine's clock.
	Clock      *wallclock.Clock
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Sources are the components that a node builds while it starts. Each is nil until then, and stays nil if the node has no use for it.
type Sources struct {
	Member
	// FormerCluster is the name of the cluster that may still count on this node, or nil.
	FormerCluster *string

	Alertmanager   Alertmanager
	Backup         Backup
	Engine         Engine
	Fitness        *fitness.Monitor
	Gateway        Gateway
	Guard          Guard
	Ledger         *ledger.State // is set together with Ruler
	Quotas         Quotas
	Raft           Raft
	Readers        Readers
	Regions        Regions
	RemoteWrite    RemoteWrite
	RetentionRules RetentionRules
	Ruler          Ruler
	Scraper        Scraper
	SeriesMemory   SeriesMemory
	Snapshot       Snapshot
	Store          Store
	Writer         Writer
}

// Member has the components of a cluster node, which are all set at once. It is zero on a standalone node.
type Member struct {
	Cluster  Cluster
	DB       *storage.DB
	Repairer Repairer
	Sharing  Sharing
	Outbox   Outbox
	// MaxHintBytes is the limit of the outbox for each other node.
	MaxHintBytes int64
	// Gaps knows which nodes are silent.
	Gaps *gaps.Tracker
	// Horizon knows which days replicas have dropped.
	Horizon *horizon.Tracker
	// Rescue knows whether a snapshot is overdue.
	Rescue Rescue
	// View returns the query planner's view of the cluster, or nil before there is one.
	View func() *plan.View
}

// from calls a method of a source. It returns the zero value while the node lacks that source.
func from[S comparable, T any](source S, method func(S) T) (value T) {
	var missing S
	if source == missing {
		return value
	}
	return method(source)
}

// What a Monitor reads of each component. A float64 is a counter. No method but Notifier.Check may wait for the network.
type (
	// Alertmanager is the built-in one.
	Alertmanager interface {
		Status() alertmanager.Status
		ClientCertificates() []secretfile.ClientCertificate
	}
	// Backup is this node's part in the backup.
	Backup interface {
		Health() backup.Health
		LastError() string
		Votes() backup.Votes
	}
	// Cluster is the cluster as this node sees it.
	Cluster interface {
		peers.Peers
		AdvertisedHost() string
		Distrusted() []cluster.Distrust
		GossipFaults() gossip.Faults
		Hold() time.Duration
		KeyMismatches() float64
		LastDialError(placement.NodeID) string
		Links() *links.Monitor
		PublishHealth(cluster.NodeHealth) error
		Settings() *vote.Board
		Status() cluster.Status
		ToFill() float64
		Waits() string
	}
	// Discovery has the current errors of service discovery.
	Discovery interface {
		Failures() []discover.Failure
		FileErrors() []discover.FileError
	}
	// Engine evaluates queries.
	Engine interface {
		Congestion() *querier.Congestion
		LimitHits() map[string]float64
	}
	// Gateway keeps pushed groups.
	Gateway interface {
		Overlaps() (n int, example string)
		Refusals() map[string]float64
		Usage() (groups, bytes push.Usage)
	}
	// Guard admits clients.
	Guard interface {
		DeniedWriters() (unknown, forbidden []refused.Client)
		LacksUsers() bool
		Strangers() []refused.Client
	}
	// Limits are the limits on writes.
	Limits interface {
		Options() *limit.Options
		Refusals() map[string]float64
	}
	// Notifier sends alerts to outside Alertmanagers. Check returns the URLs of those that do not respond.
	Notifier interface {
		Check(context.Context) []string
		Deliveries() (sent, failed map[string]float64)
		Unaddressed() float64
	}
	// Outbox keeps the hints for other nodes.
	Outbox interface {
		Bytes(placement.NodeID) int64
		Health() outbox.Health
		Waiting() []placement.NodeID
	}
	// Quotas are the limits of users on their series.
	Quotas interface{ Usage() map[string]quota.Usage }
	// Raft is the node's Raft group.
	Raft interface{ Halted() *consensus.StateError }
	// Readers describes the metrics that relabeling drops although rules read them.
	Readers interface {
		Starved(*relabeling.Rules) []string
	}
	// Regions queries other regions.
	Regions interface{ Down() []string }
	// RemoteWrite sends samples to other systems.
	RemoteWrite interface{ Overview() sender.Overview }
	// Repairer runs anti-entropy repair.
	Repairer interface {
		Backlog() repair.Backlog
		LastPass() (time.Duration, bool)
	}
	// Rescue saves the samples of which this node may have the last copy.
	Rescue interface{ Failure() error }
	// RetentionRules applies retention by selector.
	RetentionRules interface{ Status() retentionrules.Status }
	// Ruler evaluates rules.
	Ruler interface {
		DifferingFiles() []string
		LedgerFull() bool
		MissedIterations() map[string]float64
		Overdue() []rules.Key
		Paused() []rules.Key
		Status() []ruler.GroupStatus
	}
	// Scraper scrapes targets.
	Scraper interface {
		Active() []scrape.Status
		Duplicates() scrape.Duplicates
		Invalid() []*job.InvalidError
		Scrapes() (up, down float64)
	}
	// SeriesMemory limits the memory of series.
	SeriesMemory interface {
		Usage() (series, labels limit.Usage)
	}
	// Sharing divides targets among the nodes.
	Sharing interface{ Drift() *share.Drift }
	// Snapshot is the one on which the node was started. Missing names the shards that it lacks, if any.
	Snapshot interface{ Missing() string }
	// Store is the storage once it is open.
	Store interface {
		Colliding() (series.Labels, bool)
		LostParts() []integrity.LostPart
	}
	// Writer validates and relabels samples.
	Writer interface {
		Rejections() map[string]float64
		Relabeling() *relabeling.Rules
	}
)
