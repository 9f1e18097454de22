package config

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/querier"
)

// Barograph is everything of our own in the configuration file. Zero values stand for the defaults
// named at each field; those of limits and query are set by the packages that keep to them. Where a
// flag sets the same thing, the flag wins if it is given.
type Barograph struct {
	Limits     Limits           `yaml:"limits,omitempty"`
	HA         HA               `yaml:"ha,omitempty"`
	Retention  RetentionSection `yaml:"retention"`
	Query      Query            `yaml:"query,omitempty"`
	SelfScrape SelfScrape       `yaml:"self_scrape"`
	Push       Push             `yaml:"push"`
	Scrape     Scrape           `yaml:"scrape,omitempty"`
	Web        Web              `yaml:"web"`
	UI         UI               `yaml:"ui,omitempty"`
	Problems   Problems         `yaml:"problems,omitempty"`
	// BlockedQueries are rejected. A reload changes them.
	BlockedQueries []querier.Block `yaml:"blocked_queries,omitempty"`
	// RegionLabel names the region of each series in answers over several regions; default region. A reload changes it.
	RegionLabel string `yaml:"region_label,omitempty"`
	// Regions are other regions that this node may ask. A reload changes them.
	Regions Section `yaml:"regions,omitempty"`
	// GlobalRules are rule files that are evaluated over all regions. A reload changes them.
	GlobalRules []GlobalRules `yaml:"global_rules,omitempty"`
	// Follow makes this cluster the copy of a region. Whether it is one is read at start; a reload changes the rest.
	Follow Section `yaml:"follow,omitempty"`
	// Backup makes the cluster back itself up continuously. Use File.Backup, which tells whether it is given.
	Backup Backup `yaml:"backup,omitempty"`
	// RemoteWrite says whether the top-level key remote_write takes effect. A reload changes it.
	RemoteWrite RemoteWrite `yaml:"remote_write,omitempty"`
	// Notifications can stop all alerts and notifications. A reload changes it.
	Notifications Notifications `yaml:"notifications,omitempty"`
	// Access turns access control on. A reload changes it. File.Users has the result.
	Access *access.Settings `yaml:"access,omitempty"`
}

// Notifications is barograph.notifications.
type Notifications struct {
	// Enabled is true by default. If it is false, the node sends nothing to receivers or to outside Alertmanagers.
	Enabled *bool `yaml:"enabled,omitempty"`
}

// Off reports whether all sending is turned off.
func (n Notifications) Off() bool { return n.Enabled != nil && !*n.Enabled }

// Problems is barograph.problems. A reload changes it.
type Problems struct {
	// Mute has the IDs of problems that the operator has accepted.
	Mute []string `yaml:"mute,omitempty"`
}

// Limits are what writers are held to. Each refusal names its limit in an err-barograph-... id and
// is counted. A negative value is no limit, except for bodies and buckets. A reload changes them.
type Limits struct {
	// BodyBytes of one request as it is sent, compressed; default 32MiB, or less of little memory.
	BodyBytes Bytes `yaml:"body_bytes,omitempty"`
	// DecodedBytes of one request when decompressed; default 128MiB, or less of little memory.
	DecodedBytes Bytes `yaml:"decoded_bytes,omitempty"`
	// ImportBytes of one import when decompressed; default 16GiB.
	ImportBytes SizeLimit `yaml:"import_bytes,omitempty"`
	// InFlightBytes of all requests being worked on at once; default an eighth of the memory, of which
	// one request may use at most 512MiB.
	InFlightBytes SizeLimit `yaml:"in_flight_bytes,omitempty"`
	// BodyTime is how long a body may take to arrive, and each piece of an import; default 30s.
	BodyTime Duration `yaml:"body_time,omitempty"`
	// LabelsPerSeries is the most labels of a series; default 128.
	LabelsPerSeries int `yaml:"labels_per_series,omitempty"`
	// LabelNameBytes is the longest name of a label; default 1KiB.
	LabelNameBytes SizeLimit `yaml:"label_name_bytes,omitempty"`
	// LabelValueBytes is the longest value of a label; default 8KiB.
	LabelValueBytes SizeLimit `yaml:"label_value_bytes,omitempty"`
	// HistogramBuckets is the most buckets of a native histogram; default 10000.
	HistogramBuckets int `yaml:"histogram_buckets,omitempty"`
	// ActiveSeries is the most series in memory; by default as many as fit into half the memory.
	ActiveSeries int `yaml:"active_series,omitempty"`
	// NewSeriesPerSecond bounds the rate at which series are created; default 100000.
	NewSeriesPerSecond int `yaml:"new_series_per_second,omitempty"`
	// NewSeriesBurst is how many may come at once after a quiet time; default 2000000.
	NewSeriesBurst int `yaml:"new_series_burst,omitempty"`
	// ExemplarsPerRequest beyond which the rest is dropped; default 20000.
	ExemplarsPerRequest int `yaml:"exemplars_per_request,omitempty"`
	// MetadataPerRequest beyond which the rest is dropped; default 20000.
	MetadataPerRequest int `yaml:"metadata_per_request,omitempty"`
	// MetadataBytes of one metadata beyond which it is dropped; default 8KiB.
	MetadataBytes SizeLimit `yaml:"metadata_bytes,omitempty"`
	// FutureTolerance is how far ahead of this node's clock a sample may be; default 10m, which MaxFuture applies. Read at start.
	FutureTolerance Duration `yaml:"future_tolerance,omitempty"`
}

// Options returns the limits for the package that enforces them.
func (l Limits) Options() limit.Options {
	return limit.Options{
		BodyBytes: int64(l.BodyBytes), DecodedBytes: int64(l.DecodedBytes), ImportBytes: int64(l.ImportBytes),
		InFlightBytes: int64(l.InFlightBytes), BodyTime: time.Duration(l.BodyTime),
		LabelsPerSeries: l.LabelsPerSeries, LabelNameBytes: int(l.LabelNameBytes), LabelValueBytes: int(l.LabelValueBytes),
		HistogramBuckets: l.HistogramBuckets, ActiveSeries: l.ActiveSeries,
		NewSeriesPerSecond: l.NewSeriesPerSecond, NewSeriesBurst: l.NewSeriesBurst,
		ExemplarsPerRequest: l.ExemplarsPerRequest, MetadataPerRequest: l.MetadataPerRequest,
		MetadataBytes: int(l.MetadataBytes),
	}
}

// HA stores one of the replicas of each HA pair of Prometheus servers. A reload changes the times and
// the bounds.
type HA struct {
	// Enabled looks for pairs; default false. In a cluster all nodes should have the same. Read at start.
	Enabled bool `yaml:"enabled,omitempty"`
	// ClusterLabel names the pair; default cluster. Read at start.
	ClusterLabel string `yaml:"cluster_label,omitempty"`
	// ReplicaLabel names the replica and is not stored; default __replica__. Read at start.
	ReplicaLabel string `yaml:"replica_label,omitempty"`
	// Failover is how long the elected replica may be silent before another is elected; default 30s.
	Failover Duration `yaml:"failover,omitempty"`
	// Update is how old what nodes agree on about its last sign of life may get; default 5s.
	Update Duration `yaml:"update,omitempty"`
	// MaxClusters is the most pairs; default 1000.
	MaxClusters int `yaml:"max_clusters,omitempty"`
	// KeepBytes of requests are kept for the case that their replica is elected; default a thirty-second of the memory,
	// at most 256MiB.
	KeepBytes Bytes `yaml:"keep_bytes,omitempty"`
}

// fixed is what a reload does not change.
func (h HA) fixed() HA {
	h.Failover, h.Update, h.MaxClusters, h.KeepBytes = 0, 0, 0, 0
	return h
}

// Settings returns what a reload may change.
func (h HA) Settings() dedup.Settings {
	return dedup.Settings{
		Failover: time.Duration(h.Failover), Update: time.Duration(h.Update),
		MaxClusters: h.MaxClusters, KeepBytes: int64(h.KeepBytes),
	}
}

// Options returns the options of package dedup, except for Propose.
func (h HA) Options() dedup.Options {
	return dedup.Options{ClusterLabel: h.ClusterLabel, ReplicaLabel: h.ReplicaLabel, Settings: h.Settings()}
}

// Retention says how long samples are kept.
type Retention struct {
	// Time is the age at which raw samples are dropped, or folded into windows; default 30d. --storage.retention wins.
	Time Duration `yaml:"time"`
	// Tiers is how long windows are kept. Without it days are dropped, and windows that exist stay. --storage.retention wins.
	Tiers Tiers `yaml:"tiers,omitempty"`
	// Size of the data on disk above which the oldest is dropped; 0 is no limit.
	// --storage.retention-size wins.
	Size Bytes `yaml:"size,omitempty"`
	// Percentage of the disk takes the place of Size. Only storage.tsdb.retention can set it.
	Percentage float64 `yaml:"-"`
}

// Query is what queries are held to. For a limit, a negative value is none. They are read at start.
type Query struct {
	// Timeout ends a query, the wait for its turn included; default 2m. --query.timeout wins.
	Timeout Duration `yaml:"timeout,omitempty"`
	// MaxSamples is the most samples a query may hold at a time; default 50000000, or as many as fit max_query_bytes.
	// --query.max-samples wins.
	MaxSamples int `yaml:"max_samples,omitempty"`
	// MaxConcurrency is the most queries that run at one time; default twice the cores, and at least
	// 4. --query.max-concurrency wins.
	MaxConcurrency int `yaml:"max_concurrency,omitempty"`
	// MaxQueued is the most queries that wait for their turn; more are refused. Default a quarter of the connection
	// limit, and at least 200.
	MaxQueued int `yaml:"max_queued,omitempty"`
	// LookbackDelta is how far back an instant selector looks for a sample; default 5m.
	// --query.lookback-delta wins.
	LookbackDelta Duration `yaml:"lookback_delta,omitempty"`
	// MaxSeries is the most series a query's selectors may match together. The default is 1000000 on each
	// node that reads or aggregates them, and for each slice of a range query.
	MaxSeries int `yaml:"max_series,omitempty"`
	// MaxQueryBytes is the most memory a query may hold, or a request for series or labels; default
	// half of max_bytes.
	MaxQueryBytes SizeLimit `yaml:"max_query_bytes,omitempty"`
	// MaxBytes is the same for all of them together; default a quarter of the memory.
	MaxBytes SizeLimit `yaml:"max_bytes,omitempty"`
	// MaxMemory is how much memory may be in use in the whole process before the query that holds most
	// is ended; default four fifths of the memory.
	MaxMemory SizeLimit `yaml:"max_memory,omitempty"`
	// CacheBytes is how much memory results of range queries may take that are kept for the next time
	// they are asked for, 0 for none; for the default, see Memory.LimitQueries.
	// --query.cache-bytes wins.
	CacheBytes OptionalBytes `yaml:"cache_bytes,omitempty"`
	// MaxLength of a query's text in bytes; default 1MiB.
	MaxLength SizeLimit `yaml:"max_length,omitempty"`
	// MaxDepth of an expression; default 1000.
	MaxDepth int `yaml:"max_depth,omitempty"`
	// MaxRegexLength of all regular expressions of a query together; default 256KiB.
	MaxRegexLength SizeLimit `yaml:"max_regex_length,omitempty"`
	// MaxRegexSize is the most instructions a query's regular expressions may compile to; default 10000.
	MaxRegexSize int `yaml:"max_regex_size,omitempty"`
	// MaxPoints is the most steps of a range query; default 11000, as in Prometheus.
	MaxPoints int `yaml:"max_points,omitempty"`
	// MaxSubquerySteps is the most steps the subqueries of a query may be evaluated at; default 1000000.
	MaxSubquerySteps int `yaml:"max_subquery_steps,omitempty"`
	// MaxSubqueryPoints is the most points of subqueries visited for one series; default 1000000000.
	MaxSubqueryPoints int `yaml:"max_subquery_points,omitempty"`
}

// Options returns the limits for the package that enforces them.
func (q Query) Options() querier.Options {
	return querier.Options{
		Timeout: time.Duration(q.Timeout), LookbackDelta: time.Duration(q.LookbackDelta),
		MaxConcurrency: q.MaxConcurrency, MaxQueued: q.MaxQueued, MaxSamples: q.MaxSamples, MaxSeries: q.MaxSeries,
		MaxQueryBytes: int64(q.MaxQueryBytes), MaxBytes: int64(q.MaxBytes), MaxMemory: int64(q.MaxMemory), CacheBytes: q.CacheBytes.limit(), MaxLength: int(q.MaxLength), MaxDepth: q.MaxDepth,
		MaxRegexLength: int(q.MaxRegexLength), MaxRegexSize: q.MaxRegexSize, MaxPoints: q.MaxPoints,
		MaxSubquerySteps: q.MaxSubquerySteps, MaxSubqueryPoints: q.MaxSubqueryPoints,
	}
}

// SelfScrape steers how the node stores its own metrics.
type SelfScrape struct {
	// Enabled stores the node's own metrics; default true.
	Enabled *bool `yaml:"enabled"`
	// Interval between two scrapes; default global.scrape_interval where the file sets it, else 15s.
	Interval Duration `yaml:"interval"`
}

// Push steers what becomes of pushed series. A reload changes all of it.
type Push struct {
	// Interval after which a group that nobody pushes is stored again, each time; default global.scrape_interval, at most 2m, since a
	// series ends for queries that has no sample for 5m.
	Interval Duration `yaml:"interval"`
	// TTL ends groups that were not pushed for long, by the names of their jobs; default none.
	TTL []PushTTL `yaml:"ttl,omitempty"`
	// UTF8Names takes any characters in names of metrics and labels; default false.
	UTF8Names bool `yaml:"utf8_names,omitempty"`
	// MaxGroups bounds the groups; default 100000.
	MaxGroups int `yaml:"max_groups,omitempty"`
	// MaxSeries bounds the series of one group; default 100000.
	MaxSeries int `yaml:"max_series,omitempty"`
	// MaxBytes bounds the lists of the series of all groups; default 64MiB.
	MaxBytes Bytes `yaml:"max_bytes,omitempty"`
}

// Scrape steers how a cluster scrapes. A reload changes it.
type Scrape struct {
	// Nodes is how many nodes discover and scrape targets, for the sake of what discovery asks, as Kubernetes' API; 0, the default, is all.
	// All nodes are to have the same.
	Nodes int `yaml:"nodes,omitempty"`
}

// PushTTL is how long groups of some jobs last without a push.
type PushTTL struct {
	// Job is a pattern of the whole name.
	Job string `yaml:"job"`
	// TTL is the time.
	TTL Duration `yaml:"ttl"`
}

// Settings returns the settings for package push.
func (p Push) Settings() push.Settings {
	s := push.Settings{
		Interval: time.Duration(p.Interval), UTF8Names: p.UTF8Names, MaxGroups: p.MaxGroups, MaxSeries: p.MaxSeries, MaxBytes: int(p.MaxBytes),
	}
	for _, t := range p.TTL {
		s.TTLs = append(s.TTLs, push.TTL{Job: t.Job, After: time.Duration(t.TTL)})
	}
	return s
}

// maxPushInterval is the longest default: a group is silent for up to twice as long.
const maxPushInterval = Duration(2 * time.Minute)

// Web bounds the HTTP server. These are read at start; a reload does not change them.
type Web struct {
	// MaxConnections is the most open connections of all listeners; the ones above it are closed at
	// once. Default 16384, and never more than half of the files the process may open.
	MaxConnections int `yaml:"max_connections"`
	// HeaderTimeout bounds the time to read a request's header; default 10s.
	HeaderTimeout Duration `yaml:"header_timeout"`
	// BodyTimeout bounds the time to read a request's body; default 30s. Writes have their own:
	// limits.body_time.
	BodyTimeout Duration `yaml:"body_timeout"`
	// IdleTimeout closes a connection between two requests; default 5m.
	IdleTimeout Duration `yaml:"idle_timeout"`
	// DrainTimeout bounds the time that requests get to end in when the node stops; default 10s.
	DrainTimeout Duration `yaml:"drain_timeout"`
}

// Limits returns the settings as package server takes them.
func (w Web) Limits() server.Limits {
	return server.Limits{
		MaxConnections: w.MaxConnections,
		HeaderTimeout:  time.Duration(w.HeaderTimeout),
		BodyTimeout:    time.Duration(w.BodyTimeout),
		IdleTimeout:    time.Duration(w.IdleTimeout),
		DrainTimeout:   time.Duration(w.DrainTimeout),
	}
}

// ensureDefaults replaces the zero values that the node itself acts upon. scrapeInterval is the one that the file sets, or 0.
func (b *Barograph) ensureDefaults(scrapeInterval Duration) {
	b.Retention.Time = cmp.Or(b.Retention.Time, DefaultRetention)

	enabled := true
	b.SelfScrape.Enabled = cmp.Or(b.SelfScrape.Enabled, &enabled)
	b.SelfScrape.Interval = cmp.Or(b.SelfScrape.Interval, scrapeInterval)
	b.SelfScrape.Interval = cmp.Or(b.SelfScrape.Interval, Duration(15*time.Second))

	b.Push.Interval = cmp.Or(b.Push.Interval, min(scrapeInterval, maxPushInterval))
	b.Push.Interval = cmp.Or(b.Push.Interval, Duration(time.Minute))

	w := &b.Web
	w.MaxConnections = cmp.Or(w.MaxConnections, 16384)
	w.HeaderTimeout = cmp.Or(w.HeaderTimeout, Duration(10*time.Second))
	w.BodyTimeout = cmp.Or(w.BodyTimeout, Duration(30*time.Second))
	w.IdleTimeout = cmp.Or(w.IdleTimeout, Duration(5*time.Minute))
	w.DrainTimeout = cmp.Or(w.DrainTimeout, Duration(10*time.Second))
}

// Validate returns an error for each invalid key.
func (b *Barograph) Validate() error {
	limits, queries := b.Limits.Options(), b.Query.Options()
	limits.EnsureDefaults()
	queries.EnsureDefaults()
	var errs []error
	if err := limits.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("barograph.limits: %w", err))
	}
	if err := queries.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("barograph.%w", err))
	}
	for i, block := range b.BlockedQueries {
		if err := block.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("barograph.blocked_queries, entry %d: %w", i+1, err))
		}
	}
	pairs := b.HA.Options()
	pairs.EnsureDefaults()
	if err := pairs.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("barograph.ha: %w", err))
	}
	pushes := b.Push.Settings()
	pushes.EnsureDefaults()
	if err := pushes.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("barograph.push.%w", err))
	}
	if err := b.Retention.Tiers.validate(b.Retention.Time); err != nil {
		errs = append(errs, fmt.Errorf("barograph.retention.tiers: %w", err))
	}
	errs = append(errs, validateGlobalRules(b.GlobalRules), b.UI.validate())
	if b.Scrape.Nodes < 0 {
		errs = append(errs, errors.New("barograph.scrape.nodes must not be negative"))
	}
	if b.Web.MaxConnections < 0 {
		errs = append(errs, errors.New("barograph.web.max_connections must not be negative"))
	}
	if b.SelfScrape.Interval < Duration(time.Second) {
		errs = append(errs, errors.New("barograph.self_scrape.interval must be at least 1s"))
	}
	return errors.Join(errs...)
}
