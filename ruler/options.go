package ruler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/scope"
)

// Sample is a sample written by a rule.
type Sample struct {
	Labels    labels.Labels
	At        int64 // Unix milliseconds
	Value     float64
	Histogram *histogram.FloatHistogram // nil for a float
}

// Notice is an alert for Alertmanager, without external labels.
type Notice struct {
	Labels, Annotations labels.Labels
	StartsAt, EndsAt    int64 // Unix milliseconds
	// These are the arguments for Link.
	Expr, LinkID string
	AllRegions   bool
}

// Queries reads samples for rules. Times are in Unix milliseconds. If the group has an owner, the context has that user, and each
// method must enforce its scope.
type Queries interface {
	// Query evaluates an expression in this cluster. It must return an error if the result would be incomplete.
	Query(ctx context.Context, expr string, at int64) (promql.Vector, error)
	// QueryGlobal is Query for global groups: it reads all regions. Its error is a MissingRegionError if the result would lack
	// one that it must have.
	QueryGlobal(ctx context.Context, expr string, at int64, q GlobalQuery) (promql.Vector, error)
	// Last returns the last sample from mint to maxt of each series that has these labels, even if it is a stale marker.
	Last(ctx context.Context, with labels.Labels, mint, maxt int64) ([]Sample, error)
	// HasLabel reports whether a recent series of a metric has a label. The metric "" stands for all metrics.
	HasLabel(ctx context.Context, metric, label string) (bool, error)
}

// Limits makes rules share the node's memory and query slots with other requests. The accounts belong to the user in the context,
// and their temporary errors are of type TemporaryError.
type Limits interface {
	// UploadAccount opens an account for the upload of a group, until release is called.
	UploadAccount(ctx context.Context) (_ rules.Account, release func())
	// AlertAccount opens the account for the labels and annotations of one evaluation or backtest.
	AlertAccount(ctx context.Context, backtest bool) alert.Account
	// MarkCheap returns the context for the queries and the memory of a group whose last evaluation was cheap.
	MarkCheap(ctx context.Context) context.Context
}

// Cluster connects a Ruler to the other nodes. A standalone node is a cluster of one.
type Cluster interface {
	// Members returns the nodes of the cluster.
	Members() []assign.Member
	// Changed returns a channel that is closed when a node may have died, returned or become the leader since the call.
	Changed() <-chan struct{}
	// Propose applies a command to the ledgers of all nodes through Raft, and returns its result. After an error the command
	// may still be committed.
	Propose(ctx context.Context, command []byte) (result []byte, err error)
	// Arrivals returns the other nodes' reports about samples with timestamps in (from, to], and whether all nodes have responded.
	Arrivals(ctx context.Context, from, to int64) (others []arrival.Report, all bool)
	// LossAnnounced reports whether a notification has been sent about the samples that this cluster has lost.
	LossAnnounced() bool
}

// Sites reports on other clusters that evaluate the same rules, or used to.
type Sites interface {
	// Paired reports whether this cluster is one of two active sites. The result must not change.
	Paired() bool
	// OtherSite returns the state of the other active site. It is called only if this cluster is paired.
	OtherSite() OtherSite
	// MergedUntil returns when the last former primary resigned whose samples have been merged, in Unix milliseconds, or 0 if there
	// is none.
	MergedUntil() int64
}

// Options of a Ruler. Self, Queries, Append, Ledger, Cluster and Notify have no default.
type Options struct {
	// Self is this node's name among the members of the cluster.
	Self string

	// Queries evaluates the expressions of rules, and reads their earlier results.
	Queries Queries
	// Append writes samples, within the scope of the user in ctx. It returns an error if any of them is rejected.
	Append func(ctx context.Context, samples []Sample) error
	// Notify queues alerts for the Alertmanagers. It must not block.
	Notify func([]Notice)
	// Limits is applied to evaluations, backtests and uploads. By default there are no limits.
	Limits Limits

	// User returns the current user of a group's owner, or false if there is none that may run rules. By default all groups with an
	// owner are paused.
	User func(owner string) (*scope.User, bool)
	// Uploaded is called with the name of a valid group that a client has sent, before it is stored. It may be nil.
	Uploaded func(ctx context.Context, name string)

	// Cluster reaches the other nodes, and Ledger is the state that its proposals change.
	Cluster Cluster
	Ledger  *ledger.State
	// Log records the samples that arrive at this node; nil if none do.
	Log *arrival.Log
	// Rollout is nil on a single node, whose files always take effect.
	Rollout Rollout
	// Writable reports whether all shards have enough working replicas for a write. It is nil on a single node.
	Writable func() bool

	// Sites reports on other sites. By default there are none.
	Sites Sites
	// Takeover is set if this cluster has taken over from another one, whose alerts it continues.
	Takeover Takeover

	// ExternalURL is available in templates.
	ExternalURL *url.URL

	// Resend is the interval at which alerts are repeated; default 1 minute.
	Resend time.Duration
	// CatchUp is how late a missed evaluation is still made up for; default 1 hour.
	CatchUp time.Duration
	// Grace is how long to wait for samples after an outage, and how long alerts whose series are missing are held; default 5
	// minutes, which is the lookback of queries. A backlog that keeps advancing extends both, unless GraceIsLimit is set.
	Grace        time.Duration
	GraceIsLimit bool
	// Timeout of a rule's evaluation; default 2 minutes, as for queries.
	Timeout time.Duration
	// RetryTimeout is how long temporary errors of an evaluation are retried; default 1 minute.
	RetryTimeout time.Duration
	// Concurrency is the number of local groups evaluated concurrently, and separately that of global ones; default 16.
	Concurrency int
	// MaxAlerts limits the result of an alerting rule, in addition to the limit of its group; default 100,000.
	MaxAlerts int
	// MaxRecordedBytes limits the memory for the series of all recording rules on this node. By default there is no limit.
	MaxRecordedBytes int64
	// Templates limits the expansion of labels and annotations.
	Templates alert.TemplateLimits

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // nil leaves metrics unregistered

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// TemporaryError is an error of a query, a write or an account after which the operation is retried.
type TemporaryError struct{ Err error }

func (e *TemporaryError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *TemporaryError) Unwrap() error { return e.Err }

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	for _, d := range []struct {
		v   *time.Duration
		def time.Duration
	}{
		{&o.Resend, time.Minute},
		{&o.CatchUp, time.Hour},
		{&o.Grace, 5 * time.Minute},
		{&o.Timeout, 2 * time.Minute},
		{&o.RetryTimeout, time.Minute},
	} {
		if *d.v == 0 {
			*d.v = d.def
		}
	}
	if o.Log == nil {
		o.Log = arrival.NewLog(o.Clock.Now().UnixMilli(), 2*o.Grace, o.CatchUp)
	}
	if o.Limits == nil {
		o.Limits = noLimits{}
	}
	if o.Sites == nil {
		o.Sites = singleSite{}
	}
	if o.User == nil {
		o.User = func(string) (*scope.User, bool) { return nil, false }
	}
	if o.Concurrency == 0 {
		o.Concurrency = 16
	}
	if o.MaxAlerts == 0 {
		o.MaxAlerts = 100_000
	}
	if o.MaxRecordedBytes == 0 {
		o.MaxRecordedBytes = math.MaxInt64
	}
	if o.ExternalURL == nil {
		o.ExternalURL = &url.URL{}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Registerer == nil {
		o.Registerer = prometheus.NewRegistry()
	}
}

// noLimits is the default of Options.Limits, and its own account for uploads.
type noLimits struct{}

func (l noLimits) UploadAccount(context.Context) (rules.Account, func()) { return l, func() {} }
func (noLimits) AlertAccount(context.Context, bool) alert.Account        { return nil }
func (noLimits) MarkCheap(ctx context.Context) context.Context           { return ctx }
func (noLimits) Take(int64) error                                        { return nil }
func (noLimits) CheckExpr(string) error                                  { return nil }

// singleSite is the default of Options.Sites.
type singleSite struct{}

func (singleSite) Paired() bool         { return false }
func (singleSite) OtherSite() OtherSite { return OtherSite{} }
func (singleSite) MergedUntil() int64   { return 0 }

// Validate returns an error for invalid options.
func (o *Options) Validate() error {
	switch {
	case o.Self == "":
		return errors.New("the node has no name")
	case o.Queries == nil || o.Append == nil || o.Cluster == nil || o.Notify == nil || o.Ledger == nil:
		return errors.New("a required function is missing")
	case o.Resend < 0 || o.CatchUp < 0 || o.Grace < 0 || o.Timeout < 0 || o.RetryTimeout < 0:
		return errors.New("times must not be negative")
	case o.Concurrency < 1 || o.MaxAlerts < 1 || o.MaxRecordedBytes < 1:
		return errors.New("limits must be positive")
	}
	return nil
}

// Settings can be changed by a reload.
type Settings struct {
	// Rules has the options for parsing rules, and the defaults of groups.
	Rules rules.Options
	// Files are this node's rule files.
	Files []rules.Source
	// ExternalLabels are available in templates.
	ExternalLabels labels.Labels
	// RegionLabel is the label that global queries add to series.
	RegionLabel string
}

// Validate returns an error if the files together are too large for a Raft proposal.
func (s Settings) Validate() error {
	named := settings{Settings: s, digest: digest(s.Files)}
	command := filesCommand(strings.Repeat("-", maxNamespace), &named).Encode()
	if len(command) > MaxCommand {
		return fmt.Errorf("all rule files together take %d bytes when encoded; the limit is %d", len(command), MaxCommand)
	}
	_, err := ledger.DecodeResult(ledger.New().Apply(command), 0)
	return err
}
