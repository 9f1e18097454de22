package backup

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

// StateName is the name of the backup's cursor in the replicated state of a cluster.
const StateName = "backup"

// State has the committed cursor of the backup.
type State = feed.State[feed.Checkpointed]

// NewState returns an empty State.
func NewState() *State {
	return feed.NewState[feed.Checkpointed](StateName, "cursor of the backup")
}

// Options of a Backup. All but the last five are required.
type Options struct {
	Peers peers.Peers
	// Board exchanges the settings of the nodes; nil makes one of its own.
	Board *vote.Board
	// State has the cursor. It must be registered as StateName.
	State *State
	// ClusterID returns the ID under which the cluster writes. Name and Region describe the cluster to its operators.
	ClusterID    func() string
	Name, Region string
	// Followed returns archive.Manifest.Followed. It may be nil.
	Followed func() []string
	// Drill returns archive.Manifest.Drill. It may be nil.
	Drill func() bool

	Changes *feed.Reporter
	Store   feed.Store
	Catalog func(context.Context) (*catalog.Catalog, error)
	// Retention returns how long the cluster keeps samples.
	Retention func() feed.Retention
	// KeptFrom returns the time before which this node may have dropped samples, for their age or to free space.
	KeptFrom func(now time.Time) int64
	// Expired returns the policies of retention by selector; nil means none.
	Expired func() expiry.History
	// Corrections returns the recent ones; nil means none.
	Corrections func() []feed.Correction
	// Deleting reports whether some node is carrying out a deletion; nil means never.
	Deleting func() bool
	// Slowdown returns the factor by which consolidation and comparisons should be slower now; nil means 1.
	Slowdown func() int

	Now        func() time.Time      // the cluster's time; default time.Now
	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional

	// Clock says which time has certainly been reached after a jump; nil believes Now after an hour.
	Clock *wallclock.Clock
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Board == nil {
		o.Board = vote.NewBoard(o.Peers)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Corrections == nil {
		o.Corrections = func() []feed.Correction { return nil }
	}
	if o.Deleting == nil {
		o.Deleting = func() bool { return false }
	}
	if o.Expired == nil {
		o.Expired = func() expiry.History { return nil }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Settings say where and how often backups are written. They may change while a Backup runs.
type Settings struct {
	Bucket bucket.Config
	// Interval is the time between rounds, and Keep how far back a restore can go. A Keep of zero leaves the value in force.
	Interval, Keep time.Duration
	// RegexLimits are those of queries. They apply to the matchers of each deletion.
	RegexLimits series.RegexLimits
}
