package backup

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/backup/bucket"
	"github.com/barograph-db/barograph/ingest/catalog"
	"github.com/barograph-db/barograph/ingest/follow"
	"github.com/barograph-db/barograph/ingest/follow/source"
	"github.com/barograph-db/barograph/storage/series"
)

// StateName is the name of the backup's cursor in the replicated state of a cluster.
const StateName = "backup"

// Changes reports what has changed in a cluster. It is a *source.Source.
type Changes interface {
	Report(ctx context.Context, cursor []byte) (source.Report, error)
	First(ctx context.Context) int64
}

// Options of a Backup. All but the last three are required.
type Options struct {
	Peers peers.Peers
	// State has the cursor. It must be registered as StateName.
	State *follow.State
	// ClusterID returns the ID under which the cluster writes. Name and Region describe the cluster to its operators.
	ClusterID    func() string
	Name, Region string

	Changes   Changes
	Store     source.Store
	Deletions *source.Deletions
	Catalog   func(context.Context) (*catalog.Catalog, error)
	// Retention is how long the cluster keeps samples.
	Retention follow.Retention
	// KeptFrom returns the time before which this node may have dropped samples, for their age or to free space.
	KeptFrom func(now time.Time) int64
	// Slowdown returns the factor by which consolidation and comparisons should be slower now; nil means 1.
	Slowdown func() int

	Now        func() time.Time      // the cluster's time; default time.Now
	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Settings say where and how often backups are written. They may change while a Backup runs.
type Settings struct {
	Bucket bucket.Config
	// Interval is the time between rounds, and Keep how far back a restore can go.
	Interval, Keep time.Duration
	// RegexLimits are those of queries. They apply to the matchers of each deletion.
	RegexLimits series.RegexLimits
}
