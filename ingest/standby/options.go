package standby

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a Follower. All but Logger and Registerer are needed.
type Options struct {
	// Region is the name of the region, which its standby has, too.
	Region string
	// ClusterID and Name identify the standby in the status of the region. They are optional.
	ClusterID, Name string
	// Active is set for a Peer of one of two active sites.
	Active bool
	// WantsPushed makes the catalog of an active site include its pushed groups.
	WantsPushed bool
	// State has the cursor, and Propose a command for it.
	State   *State
	Propose feed.Proposer
	// Leads reports whether this node owns the cursor and hands out the tasks.
	Leads func() bool
	// Target is called on the leader, before each round and while it runs, also concurrently. It must not block. If it is nil,
	// Settings.URLs are followed. ErrPaused pauses the follower, and any other error fails the round.
	Target func() (Target, error)
	// Appender writes to the nodes of the standby.
	Appender ingest.Appender
	// Delete deletes samples on all nodes of the standby.
	Delete func(ctx context.Context, d *feed.Deletion) error
	// OwnDeletions returns the deletions of a former primary that its successor has yet to apply. Their samples are not copied.
	// It may be nil.
	OwnDeletions func() []feed.Deletion
	// Store reads what the standby has.
	Store feed.Store
	// LossNoticed returns when this node last noticed that its site has lost samples, in ms, or 0. It may be nil.
	LossNoticed func() int64
	// TooOld is called with the description of a site that is refused because of its release. It may be nil.
	TooOld func(peer string)
	// Import stores the samples of some blocks as the region has stored them, on all nodes of the standby that are to have them.
	Import func(ctx context.Context, of feed.TimeRange, blocks [][]byte) error
	// Groups returns a catalog with the rule groups and pushed groups of the standby.
	Groups func() *catalog.Catalog
	// Mirror stores the groups of a catalog on all nodes of the standby, and with prune removes all others.
	Mirror func(ctx context.Context, c *catalog.Catalog, prune bool) error
	// Retention returns how long the standby keeps samples.
	Retention func() feed.Retention
	// RegexLimits apply to the matchers of the region's deletions. Zero values stand for the defaults.
	RegexLimits series.RegexLimits

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional

	// cluster is set by Cluster.Configure. Without it, the leader carries out all tasks.
	cluster *Cluster

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// ErrPaused is returned by Options.Target while the standby must not follow anybody.
var ErrPaused = errors.New("replication is paused")

// Target says whom a standby follows at the moment, and how.
type Target struct {
	// URLs are those of Settings.URLs that belong to the primary.
	URLs []string
	// Hurry makes the standby poll every second, and compare without pauses. Settings.Rate still applies.
	Hurry bool
	// Takeover adds source.TakeoverHeader to all requests.
	Takeover bool
}

// Settings say what is followed. They may change while a Follower runs.
type Settings struct {
	// URLs of nodes of the region, each of which answers for all. The next one is asked if one does not respond.
	URLs []string
	// Client for all of them.
	Client *http.Client
	// Every is the time between two requests for changes.
	Every time.Duration
	// Rate limits how many bytes a second of older samples all nodes together receive.
	Rate int64
}
