package api

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/querier/usage"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Engine is the part of *querier.Engine that the handlers use. It rejects texts that are too long or too deeply nested
// before it parses them.
type Engine interface {
	Instant(ctx context.Context, expr string, t time.Time, opts querier.QueryOptions) (*querier.Result, error)
	Range(ctx context.Context, expr string, w querier.Window, opts querier.QueryOptions) (*querier.Result, error)

	ParseExpr(ctx context.Context, text string) (parser.Expr, error)
	ParseSelector(ctx context.Context, text string) ([]*labels.Matcher, error)
	NewMatcher(ctx context.Context, t labels.MatchType, name, value string) (*labels.Matcher, error)
	RegexLimits() series.RegexLimits

	Account(ctx context.Context) (context.Context, *querier.Account)
	Turn(ctx context.Context) (_ context.Context, done func(), err error)
	NewQueue(slots int) querier.Queue

	Queryable() promstorage.Queryable
	Select(ctx context.Context, req querier.SelectRequest) (*querier.Selection, error)
	Export(ctx context.Context, req querier.ExportRequest) ([]byte, error)
	Newest(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) (int64, bool, error)
	Exemplars(ctx context.Context, mint, maxt int64, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error)
	Metadata(ctx context.Context) ([]frame.Metadata, error)
	Cardinality(ctx context.Context, c querier.Counted) (*cardinality.Counts, error)
}

// Options of an API. Only Engine is required.
type Options struct {
	// OmittedDeltas is called for each series of deltas that "federation" or "remote_read" leaves out; may be nil.
	OmittedDeltas func(from string)
	Engine        Engine

	Store         Store
	Admin         Admin
	Status        Status
	Targets       Targets
	Rules         Rules
	Alertmanagers func() (active, dropped []string)
	// RulesStopped returns an error while no rules are evaluated, so that their states are outdated. It may be nil.
	RulesStopped func() error
	// SentLabels returns a function that gives the labels of an alert as Alertmanager gets them, or none if the alert is dropped.
	// It is called once per request, and may be nil.
	SentLabels func() func(labels.Labels) labels.Labels
	// Regions returns the named regions for one request, which may leave some out if incomplete answers are allowed. It
	// returns nil if no other regions are configured; then the parameter region has no effect. May be nil.
	Regions func(names string, incomplete bool) (Regions, error)
	// Running returns the queries of all nodes, the longest first, and an error that names nodes which did not answer.
	Running func(context.Context) ([]RunningQuery, error)
	// Expensive is the same for the results of querier.Engine.Expensive, in any order.
	Expensive func(ctx context.Context, users []string) ([]querier.Expensive, error)

	// OnRead is called with what a request reads, except for the queries that the Engine reports itself; may be nil.
	OnRead func(context.Context, []selectors.Read)
	// Usage reports which metrics are read, for the context's user; may be nil.
	Usage func(context.Context, usage.Request) (*usage.Report, error)

	// ExternalLabels are added to federated and remotely read series; nil is none.
	ExternalLabels func() labels.Labels
	// Ready says whether queries can be answered yet; nil means always.
	Ready func() bool

	// LookbackDelta is how far back federation looks for the last sample of a series; default 5 min. It should be the
	// same as the engine's.
	LookbackDelta time.Duration

	// MaxSelectors bounds the match[] parameters of one request, and the selectors of one exemplar
	// query; default 1000.
	MaxSelectors int
	// MaxReadBytes bounds a remote-read request after decompression; default 32 MiB, as in Prometheus.
	MaxReadBytes int
	// MaxReadSelectors bounds the queries and their matchers in one remote-read request; default
	// 10,000.
	MaxReadSelectors int
	// MaxReadSamples bounds an unstreamed remote-read answer, which is built in memory; default 50
	// million, as Prometheus.
	MaxReadSamples int
	// MaxReadFrameBytes is the size at which a streamed series is split into frames; default 1 MiB, as in Prometheus.
	MaxReadFrameBytes int
	// MaxReads is how many remote reads and exports run at once; default 10, as in Prometheus. Others wait.
	MaxReads int

	Logger     *slog.Logger
	Registerer prometheus.Registerer

	// Clock has the cluster's time; nil is the machine's clock.
	Clock *wallclock.Clock
}

// Store has statistics of the storage. Each function may be nil.
type Store struct {
	// Stats returns the numbers of the head, or of the heads of all nodes. Each ranking has the limit largest items.
	Stats     func(ctx context.Context, limit int) (TSDBStats, error)
	Blocks    func(ctx context.Context) ([]Block, error)
	WALReplay func() (WALReplay, error)
}

// Admin has the functions of the admin API. All requests are rejected unless Enabled is true. A nil function is
// answered with 404.
type Admin struct {
	Enabled         bool
	Delete          func(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error
	CleanTombstones func(ctx context.Context) error
	// Snapshot returns the name of the directory it made.
	Snapshot func(ctx context.Context, skipHead bool) (string, error)
	Flush    func(ctx context.Context) error
	Seal     func(ctx context.Context) error
	// Downsample downsamples all days that are due. With rewrite, it first converts what earlier releases could not downsample.
	Downsample func(ctx context.Context, rewrite bool) error
	// EndQuery cancels a query on any node, and reports whether it was found.
	EndQuery func(ctx context.Context, id string) (bool, error)
	// Shutdown ends when the node begins to stop, which cancels the actions in progress; by default never.
	Shutdown context.Context
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	o.LookbackDelta = cmp.Or(o.LookbackDelta, 5*time.Minute)
	o.MaxSelectors = cmp.Or(o.MaxSelectors, 1000)
	o.MaxReadBytes = cmp.Or(o.MaxReadBytes, 32<<20)
	o.MaxReadSelectors = cmp.Or(o.MaxReadSelectors, 10_000)
	o.MaxReadSamples = cmp.Or(o.MaxReadSamples, 50_000_000)
	o.MaxReadFrameBytes = cmp.Or(o.MaxReadFrameBytes, 1<<20)
	o.MaxReads = cmp.Or(o.MaxReads, 10)
	if o.Admin.Shutdown == nil {
		o.Admin.Shutdown = context.Background()
	}
	if o.ExternalLabels == nil {
		o.ExternalLabels = labels.EmptyLabels
	}
	if o.OnRead == nil {
		o.OnRead = func(context.Context, []selectors.Read) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error if an option is invalid.
func (o *Options) Validate() error {
	switch {
	case o.Engine == nil:
		return errors.New("no engine is given")
	case o.LookbackDelta < 0, o.MaxSelectors < 0, o.MaxReadBytes < 0, o.MaxReadSelectors < 0,
		o.MaxReadSamples < 0, o.MaxReadFrameBytes < 0, o.MaxReads < 0:
		return errors.New("a limit of the query API is negative")
	}
	return nil
}
