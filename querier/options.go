package querier

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of an Engine. The zero value works. For limits, 0 is the default, and negative values mean no limit.
type Options struct {
	// Features are names from Prometheus' --enable-feature that affect queries (see Features). Other names are ignored,
	// since the node has only one list.
	Features []string
	// Plain evaluates everything with Prometheus' engine, and nothing with package eval. The results are the same.
	Plain bool
	// LookbackDelta is how old the latest sample of a series may be. Default 5m.
	LookbackDelta time.Duration
	// SubqueryStep returns the step of subqueries without one, like Prometheus' evaluation_interval. It is called for
	// each query, since a reload may change it. Default 1m.
	SubqueryStep func() time.Duration

	// Cluster connects the Engine with other nodes. The zero value is for a single node.
	Cluster Cluster

	// Timeout of a query, including its time in the queue. Default 2m.
	Timeout time.Duration
	// MaxConcurrency is how many queries run at the same time. The default is twice the number of cores, and at least
	// 4: more would not be faster, and would delay writes.
	MaxConcurrency int
	// RuleConcurrency is how many rule groups the node evaluates at the same time. Their queries don't count towards
	// MaxConcurrency. If it is 0, rules have as many slots as clients, and no memory is reserved for them.
	RuleConcurrency int `yaml:"-"`
	// MaxQueued is how many queries wait in the queue; more are rejected. The default is a quarter of MaxConnections, and at least 200.
	// For rules and for other nodes, which can ask another replica, it is 200.
	MaxQueued  int
	shortQueue int `yaml:"-"` // MaxQueued for rules and other nodes
	// MaxConnections is the limit of the HTTP server.
	MaxConnections int `yaml:"-"`

	// MaxSamples is how many samples a query may hold at the same time. Default 50,000,000, or as many as fit into
	// MaxQueryBytes.
	// The default does not count the values that an aggregation has consumed.
	MaxSamples   int
	skipConsumed bool // MaxSamples is the default
	// MaxSeries is how many series the selectors of a query may match together. The default is 1,000,000 on each node: series that
	// other nodes aggregate count only there.
	MaxSeries     int
	seriesPerNode bool // MaxSeries is the default
	// MaxQueryBytes is how much memory a query, or another request that reads, may use for its text, labels, chunks and
	// results. Default 1 GiB.
	MaxQueryBytes int64
	// MaxBytes is the same limit for all requests of the node together. Default 2 GiB.
	MaxBytes int64
	// MaxMemory is how much memory the whole process may use before the query that holds most is cancelled. Default: no
	// limit.
	MaxMemory int64
	// CopyBytes is the memory in which this node reads its samples for all moves, repairs and readers of the change feed
	// together. They wait for it, and the limits of queries do not apply to them. Default 256 MiB.
	// It is derived from the node's memory, and has no key.
	CopyBytes int64 `yaml:"-"`

	// MaxLength is the maximum length of a query in bytes. Default 1 MiB.
	MaxLength int
	// MaxDepth is the maximum depth of an expression's syntax tree. Brackets, unary operators and chains of operators
	// make it deeper, and its evaluation is recursive. Default 1000.
	MaxDepth int
	// MaxRegexLength is the maximum length of all regular expressions of a query together, in bytes. Default 256 KiB.
	MaxRegexLength int
	// MaxRegexSize is the maximum number of instructions to which the regular expressions of a query compile; a piece
	// of plain text counts as one. Matching a value takes at most this number times the value's length. Default 10,000.
	MaxRegexSize int
	// MaxPoints is the maximum number of steps of a range query. Default 11,000, like Prometheus.
	MaxPoints int
	// MaxSubquerySteps is the maximum number of steps that all subqueries of a query evaluate together. Default
	// 1,000,000.
	MaxSubquerySteps int
	// MaxSubqueryPoints is how many points of a subquery may be read per series: the steps in its range, multiplied by
	// how often the range is evaluated. Default 1,000,000,000.
	MaxSubqueryPoints int

	// CacheBytes is the size of the cache for results of range queries; see package cache. By default, and if negative,
	// there is no cache.
	CacheBytes int64

	// ActiveQueries is a file with the running queries, so that the next start knows which ones may have crashed the
	// node. Empty disables it.
	ActiveQueries string

	// OnQuery is called when a query of Instant or Range has ended, with its context, and delays its result. Optional.
	OnQuery func(context.Context, Finished)
	// OnRead is called with what a query of Instant or Range reads, when it arrives, unless it is one of a rule. Optional.
	OnRead func(context.Context, []selectors.Read)
	// ExpiryStamp returns a number that changes when samples disappear without being reported as changed. Optional.
	ExpiryStamp func() uint64
	// Unfilled returns the time ranges that an active site has yet to copy from the other one, or all time if it does not know them.
	// Requests that read them have the cause coverage.Copying. Optional.
	Unfilled func() []series.Span
	// Missing returns what reads lack for other reasons that Cluster.View does not show. Every read calls it. Optional.
	Missing func() []coverage.Missing

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Cluster connects an Engine with other nodes.
type Cluster struct {
	Self placement.NodeID
	// View returns the state of the cluster. It is called for each selection. Self in it is this node.
	View func() plan.View
	// Reach returns the interface to another node, or an error if the node can't be reached.
	Reach func(plan.Node) (leaf.Node, error)
	// CatchUp fetches the placement of an epoch, or a later one, from a node that knows it, within a time limit. It
	// returns the new state of the cluster. Optional.
	CatchUp func(ctx context.Context, from plan.Node, epoch uint64) (plan.View, error)
	// Placement returns the latest placement that this node knows, or nil before there is one. Other nodes are refused what this
	// one does not hold by it. Without the function they are refused nothing.
	Placement func() *placement.Placement
	// Fit reports whether a node may be given a share of a large aggregation that others could answer. Default: none is.
	Fit func(placement.NodeID) bool
	// RegionLabel is set if the nodes are regions, and is the label that names them.
	RegionLabel string
}

// view returns Cluster.View, or that of a single node.
func (o *Options) view() func() plan.View {
	if o.Cluster.View != nil {
		return o.Cluster.View
	}
	alone := plan.Single(plan.Node{Name: "this node"})
	return func() plan.View { return alone }
}

// Names of Prometheus' features that change how queries are parsed or evaluated.
const (
	featureFunctions      = "promql-experimental-functions"
	featureFill           = "promql-binop-fill-modifiers"
	featureUTF8Names      = "promql-unquoted-utf8-names"
	featurePerStepStats   = "promql-per-step-stats"
	featureDelayedNames   = "promql-delayed-name-removal"
	featureStartTimes     = "use-start-timestamps"
	featureTypeUnitLabels = "type-and-unit-labels"
)

// Features returns the names of the features that an Engine supports. Duration expressions and extended range selectors
// are always on, as in Prometheus.
func Features() []string {
	return []string{
		featureFunctions, featureFill, featureUTF8Names, featurePerStepStats, featureDelayedNames,
		featureStartTimes, featureTypeUnitLabels,
	}
}

// has reports whether a feature is on. An entry may have several names, like the flag.
func (o *Options) has(feature string) bool {
	return slices.ContainsFunc(o.Features, func(list string) bool {
		return slices.Contains(strings.Split(list, ","), feature)
	})
}

const defaultMaxQueued = 200

// unlimited replaces negative limits.
const unlimited = 1 << 62

func limitDefault[T int | int64](v *T, def T) {
	switch {
	case *v == 0:
		*v = def
	case *v < 0:
		*v = unlimited
	}
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.OnRead == nil {
		o.OnRead = func(context.Context, []selectors.Read) {}
	}
	if o.ExpiryStamp == nil {
		o.ExpiryStamp = func() uint64 { return 0 }
	}
	if o.Unfilled == nil {
		o.Unfilled = func() []series.Span { return nil }
	}
	limitDefault(&o.MaxQueryBytes, 1<<30)
	limitDefault(&o.MaxBytes, 2<<30)
	limitDefault(&o.CopyBytes, 256<<20)
	o.skipConsumed = o.skipConsumed || o.MaxSamples == 0
	limitDefault(&o.MaxSamples, int(min(o.MaxQueryBytes/pointBytes, 50_000_000)))
	o.seriesPerNode = o.seriesPerNode || o.MaxSeries == 0
	limitDefault(&o.MaxSeries, 1_000_000)
	limitDefault(&o.MaxLength, 1<<20)
	limitDefault(&o.MaxDepth, 1000)
	limitDefault(&o.MaxRegexLength, series.DefaultRegexLength)
	limitDefault(&o.MaxRegexSize, series.DefaultRegexSize)
	limitDefault(&o.MaxPoints, 11_000)
	limitDefault(&o.MaxSubquerySteps, 1_000_000)
	limitDefault(&o.MaxSubqueryPoints, 1_000_000_000)
	if o.MaxConcurrency == 0 {
		o.MaxConcurrency = min(max(2*runtime.GOMAXPROCS(0), 4), maxSlots)
	}
	o.shortQueue = cmp.Or(o.shortQueue, o.MaxQueued, defaultMaxQueued)
	if o.MaxQueued == 0 {
		o.MaxQueued = max(o.MaxConnections/4, defaultMaxQueued)
	}
	if o.LookbackDelta == 0 {
		o.LookbackDelta = 5 * time.Minute
	}
	if o.Timeout == 0 {
		o.Timeout = 2 * time.Minute
	}
	if o.SubqueryStep == nil {
		o.SubqueryStep = func() time.Duration { return time.Minute }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for an invalid option.
func (o *Options) Validate() error {
	var errs []error
	check := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New(text))
		}
	}
	check(o.LookbackDelta > 0, "query.lookback_delta must be positive")
	check(o.Timeout > 0, "query.timeout must be positive")
	check(o.MaxConcurrency > 0, "query.max_concurrency must be positive")
	check(o.MaxConcurrency <= maxSlots, "query.max_concurrency must be at most 4096")
	check((o.Cluster.View == nil) == (o.Cluster.Reach == nil), "the engine's cluster must have a view and a way to reach nodes")
	check(o.MaxQueued >= 0, "query.max_queued must not be negative")
	return errors.Join(errs...)
}

// limitName is the name of a limit in the configuration and in error IDs.
type limitName string

const (
	limitLength      limitName = "max_length"
	limitDepth       limitName = "max_depth"
	limitRegexLength limitName = "max_regex_length"
	limitRegexSize   limitName = "max_regex_size"
	limitPoints      limitName = "max_points"
	limitSteps       limitName = "max_subquery_steps"
	limitVisits      limitName = "max_subquery_points"
	limitSamples     limitName = "max_samples"
	limitSeries      limitName = "max_series"
	limitQueryBytes  limitName = "max_query_bytes"
	limitMemory      limitName = "max_memory"
	limitTimeout     limitName = "timeout"

	limitQueued = limitName(scheduler.LimitQueued)
	limitBytes  = limitName(scheduler.LimitBytes)
)

func (l limitName) key() string { return "query." + string(l) }

func (l limitName) id() string {
	return "err-barograph-query-" + strings.ReplaceAll(string(l), "_", "-")
}
