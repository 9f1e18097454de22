package sender

import (
	"context"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// StateName is the name of the sender's cursor in the replicated state of a cluster.
const StateName = "remote_write"

// Progress has the committed cursor of the sender, which uses only its number and its checkpoint.
type Progress = feed.State[feed.Checkpointed]

// NewProgress returns an empty Progress.
func NewProgress() *Progress {
	return feed.NewState[feed.Checkpointed](StateName, "cursor of remote write")
}

// Options of a Sender. Those before Promotion are required.
type Options struct {
	// OmittedDeltas is called whenever samples of a series of deltas are left out; may be nil.
	OmittedDeltas func()
	Peers         peers.Peers
	// State has the cursor. It must be registered as StateName.
	State *Progress
	// Dir is the data directory on FS.
	FS  vfs.FS
	Dir string
	// Written reports the times that were written through the WAL since some stamps. It asks the replicas of shards, or all
	// nodes if that is nil.
	Written func(ctx context.Context, since map[placement.NodeID]changes.Stamp, shards *series.ShardSet) (feed.Changed, error)
	Store   feed.Store
	// Poller returns a new reader of this node's newest samples.
	Poller func() feed.Poller
	// Exemplars returns all exemplars of the cluster in a time range, and Metadata the metadata of all metric families.
	Exemplars func(ctx context.Context, mint, maxt int64) ([]frame.ExemplarSeries, error)
	Metadata  func(ctx context.Context) ([]frame.Metadata, error)
	// OutOfOrder returns how many samples have been written to this node behind the last one of their series.
	OutOfOrder func() int64
	// Retention returns how long the cluster keeps raw samples.
	Retention func() time.Duration
	// KeptFrom returns the time before which this node may have dropped samples: for their age, by a retention rule, or to free space.
	KeptFrom func(now time.Time) int64

	// Promotion returns nil unless this cluster has taken over from another site. It may be nil.
	Promotion func() *Promotion
	// Secondary reports whether another active site sends in the place of this one. It may be nil.
	Secondary func() bool
	// Client has the options for all clients. The Sender sets OnAttempt, Grace and Logger.
	Client     client.Options
	Now        func() time.Time      // the cluster's time; default time.Now
	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional

	// Clock says which time has certainly been reached after a jump; nil believes Now.
	Clock *wallclock.Clock
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Promotion == nil {
		o.Promotion = func() *Promotion { return nil }
	}
	if o.Secondary == nil {
		o.Secondary = func() bool { return false }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Entry is an entry of remote_write. It has either a Config, or an Err that says why it can't be used.
type Entry struct {
	// ID is that of the Config. An unusable entry keeps its backlog if it has its ID; otherwise the ID only has to name it.
	ID string
	// Variant is that of the Config. It tells entries apart that have no name and the same URL.
	Variant string
	Config  *client.Config
	Err     error
}
