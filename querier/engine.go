package querier

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/narrow"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

// Engine evaluates queries over the series of all nodes.
type Engine struct {
	opts    Options
	promql  *promql.Engine
	parser  parser.Parser
	view    func() plan.View
	fanout  *fanout.Fanout
	local   leaf.Node
	own     *leaf.Leaf    // the store of this node
	pager   *pager        // the same for copies
	forks   *atomic.Int64 // operands that are being evaluated beside another one of their query
	helpers *eval.Helpers
	watch   *watch
	running *running
	active  *activeFile
	metrics *metrics
	results *cache.Cache // nil if there is no cache
	silence silence      // nodes that did not answer about changes

	scheduler  *scheduler.Scheduler
	memory     *scheduler.Memory
	queries    *scheduler.QueueSet
	lookups    *scheduler.QueueSet // for all other requests of clients that read
	peerReads  *scheduler.QueueSet // for requests of other nodes
	peerMerges *scheduler.QueueSet // for requests of other nodes that read from further nodes

	expensive *expensiveLog
	blocks    *atomic.Pointer[[]Block]

	sliceSizes slicing.Sizes
	// narrowsJoins is set unless Prometheus' engine evaluates the queries just as they are written.
	narrowsJoins bool
	// fixedCores replaces GOMAXPROCS in tests.
	fixedCores int

	onRestart, onSlice func() // may be nil
}

var _ promql.QueryEngine = (*Engine)(nil)

// New returns an Engine over the node's own store and, if Options.Cluster is set, those of other nodes. It logs the
// suspects in Options.ActiveQueries and starts a new file.
func New(store leaf.Store, opts Options) (*Engine, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	e := &Engine{
		opts:   opts,
		view:   opts.view(),
		own:    leaf.New(store).Within(opts.MaxQueryBytes),
		parser: NewParser(opts.Features),

		narrowsJoins: !opts.Plain,
	}
	e.local, e.forks = e.own, new(atomic.Int64)
	e.sliceSizes = slicing.SizesWithin(opts.MaxQueryBytes)
	e.pager = newPager(e.own, &opts)
	e.metrics = newMetrics(opts.Registerer, e)
	if opts.CacheBytes > 0 {
		e.results = cache.New(opts.CacheBytes, opts.Registerer)
	}
	e.watch = newWatch(opts.MaxMemory, e.metrics)
	e.running, e.helpers = newRunning(opts.Logger), &eval.Helpers{}
	e.expensive, e.blocks = new(expensiveLog), new(atomic.Pointer[[]Block])

	e.scheduler = e.newScheduler()
	e.memory = e.scheduler.Memory()
	e.queries = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: opts.MaxQueued, SmallSlots: 1})
	e.lookups = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: opts.MaxQueued})

	// A small query would use up its time on its own node while it waited here for those that other nodes are trying.
	forPeers := scheduler.QueueSetOptions{MaxQueued: opts.shortQueue, SmallSlots: opts.MaxConcurrency}
	e.peerReads, e.peerMerges = e.scheduler.NewQueueSet(forPeers), e.scheduler.NewQueueSet(forPeers)

	if opts.Cluster.Placement != nil {
		e.local = leaf.Holding(e.local, opts.Cluster.holds)
	}
	if opts.Cluster.View != nil {
		e.local = replica{Node: e.local, engine: e}
	}
	e.fanout = fanout.New(fanout.Options{
		Reach: e.reach, CatchUp: opts.Cluster.CatchUp, Unfilled: opts.Unfilled, Missing: opts.Missing, Registerer: opts.Registerer,
	})
	e.promql = promql.NewEngine(promql.EngineOpts{
		Logger:                   opts.Logger,
		MaxSamples:               opts.MaxSamples,
		Timeout:                  opts.Timeout + engineTimeoutMargin,
		LookbackDelta:            opts.LookbackDelta,
		NoStepSubqueryIntervalFn: func(int64) int64 { return e.subqueryStep().Milliseconds() },
		EnableAtModifier:         true,
		EnableNegativeOffset:     true,
		EnablePerStepStats:       opts.has(featurePerStepStats),
		EnableDelayedNameRemoval: opts.has(featureDelayedNames),
		EnableTypeAndUnitLabels:  opts.has(featureTypeUnitLabels),
		UseStartTimestamps:       opts.has(featureStartTimes),
		Parser:                   e.parser,
	})
	active, err := openActiveFile(opts.ActiveQueries, e.queries.Slots(), time.Now())
	if err != nil {
		return nil, err
	}
	e.active = active
	for _, s := range active.suspects {
		opts.Logger.Warn("A query was running when the node crashed",
			"query", s.text, "started", s.started, "crashes", s.crashes)
	}
	return e, nil
}

// cores returns how many workers may evaluate one query.
func (e *Engine) cores() int { return cmp.Or(e.fixedCores, runtime.GOMAXPROCS(0)) }

// reach returns the interface to a node. For this node, that is a direct call.
func (e *Engine) reach(n plan.Node) (leaf.Node, error) {
	if e.isSelf(n) {
		return e.local, nil
	}
	return e.opts.Cluster.Reach(n)
}

func (e *Engine) isSelf(n plan.Node) bool {
	return e.opts.Cluster.Reach == nil || n.ID == e.opts.Cluster.Self
}

// Close closes the record of running queries. None should be running.
func (e *Engine) Close() error {
	e.watch.close()
	return errors.Join(e.active.close(), e.promql.Close())
}

// QueryOptions of one query. The zero value is the engine's own options.
type QueryOptions struct {
	// Policy says which samples the result may lack. The default is the policy of the context's read; without one, it may lack none.
	Policy coverage.Policy
	// LookbackDelta replaces the engine's; 0 does not.
	LookbackDelta time.Duration
	// Timeout replaces the engine's if it is shorter; 0 does not.
	Timeout time.Duration
	// PerStepStats asks for statistics of each step, as stats=all does.
	PerStepStats bool
	// Explain asks for an explanation.
	Explain bool
	// Plan asks for a plan of the query instead of its result, which is empty.
	Plan bool
	// UseStartTimestamps replaces the engine's feature; nil does not.
	UseStartTimestamps *bool
	// NoCache does not use the cache of results.
	NoCache bool
	// NoPushDown fetches series instead of partial results. It implies NoCache.
	NoPushDown bool
	// Limit is how many series the result may have; 0 means no limit. Result.Total has the number without the limit.
	Limit int
	// Table allows a Table in place of a promql.Vector.
	Table bool
}

// Window has the times of a range query.
type Window struct {
	Start, End time.Time
	Step       time.Duration
}

// Result of a query. The value stays valid until Close.
type Result struct {
	Value parser.Value
	// Coverage says what the value lacks.
	Coverage coverage.Coverage
	// Total is how many series the value had before it was limited.
	Total    int
	Warnings annotations.Annotations
	Stats    *stats.Statistics
	// Explanation and Plan are nil unless they were asked for.
	Explanation *explain.Explanation
	Plan        *explain.Plan

	ordered bool // the expression defines the order of the series
	close   func()
}

// Close releases the memory of the value. Until then, it counts towards the node's limit, and the query is listed as running.
func (r *Result) Close() { r.close() }

// Instant evaluates expr at t. KindOf returns the kind of its errors. The caller must close the result.
func (e *Engine) Instant(ctx context.Context, expr string, t time.Time, opts QueryOptions) (*Result, error) {
	build := func(q promstorage.Queryable, qo promql.QueryOpts) (promql.Query, error) {
		return e.NewInstantQuery(ctx, q, qo, expr, t)
	}
	if opts.Plan {
		return e.plan(ctx, opts, build)
	}
	return e.execute(ctx, instant, &subject{text: expr, start: t, end: t}, opts, func(ctx context.Context) (*Result, error) {
		q, err := e.begin(ctx, opts, build)
		if err != nil {
			return nil, err
		}
		return e.evaluate(ctx, q, opts)
	})
}

// Range evaluates expr at each step of the window. KindOf returns the kind of its errors. The caller must close the
// result.
func (e *Engine) Range(ctx context.Context, expr string, w Window, opts QueryOptions) (res *Result, err error) {
	if opts.Plan {
		return e.planRange(ctx, expr, w, opts)
	}
	about := &subject{text: expr, start: w.Start, end: w.End, step: w.Step}
	return e.execute(ctx, ranged, about, opts, func(ctx context.Context) (*Result, error) {
		if e.results != nil {
			return e.withCache(ctx, expr, w, opts)
		}
		return e.compute(ctx, expr, w, opts)
	})
}

// compute evaluates all steps of the window. The limits on their number apply to all slices together.
func (e *Engine) compute(ctx context.Context, expr string, w Window, opts QueryOptions) (*Result, error) {
	q, err := e.begin(ctx, opts, e.ranged(ctx, expr, w))
	if err != nil {
		return nil, err
	}
	if s := e.sliceable(ctx, q, w, opts); s != nil {
		return s.run(ctx, q)
	}
	return e.evaluate(ctx, q, opts)
}

// builder creates a query over series that the engine reads.
type builder func(promstorage.Queryable, promql.QueryOpts) (promql.Query, error)

func (e *Engine) ranged(ctx context.Context, expr string, w Window) builder {
	return func(q promstorage.Queryable, qo promql.QueryOpts) (promql.Query, error) {
		return e.NewRangeQuery(ctx, q, qo, expr, w.Start, w.End, w.Step)
	}
}

// begin prepares a query. The caller must close it.
func (e *Engine) begin(ctx context.Context, opts QueryOptions, build builder) (*query, error) {
	own := &queryable{engine: e, account: e.account(ctx), lookback: opts.LookbackDelta, fetch: opts.NoPushDown}
	if own.lookback <= 0 {
		own.lookback = e.opts.LookbackDelta
	}
	if opts.Explain {
		own.trace = explain.New()
	}
	built, err := build(own, promql.NewPrometheusQueryOpts(opts.PerStepStats, opts.LookbackDelta, opts.UseStartTimestamps))
	if err != nil {
		own.account.Close()
		return nil, err
	}
	q := built.(*query)
	if q.columns != nil {
		q.columns.asTable = opts.Table && opts.Limit == 0
	}
	if err := own.account.Take(q.steps*stepBytes, "the steps of its subqueries"); err != nil {
		q.Close()
		return nil, err
	}
	if err := q.admitExplanation(opts); err != nil {
		q.Close()
		return nil, err
	}
	return q, nil
}

// evaluate evaluates a query, or some of its steps, for the execution in ctx. The query is closed with the result, or after an error.
func (e *Engine) evaluate(ctx context.Context, q *query, opts QueryOptions) (*Result, error) {
	x := e.executionOf(ctx)
	if s, ok := q.Statement().(*parser.EvalStmt); ok && !leaf.IsForRule(ctx) && x.firstRead() {
		e.opts.OnRead(ctx, selectors.Reads(s.Expr))
	}
	res := q.exec(ctx, &x.job)
	explanation := q.source.trace.Finish()
	if explanation != nil {
		explanation.NoPushDown = opts.NoPushDown
	}
	if scope.Of(ctx) != nil {
		explanation.HideNodes()
	}
	if res.Err == nil {
		res.Err = q.source.account.settle(resultBytes(res.Value), "its result")
	}
	if res.Err != nil {
		q.Close()
		return nil, res.Err
	}
	return &Result{
		Value: res.Value, Warnings: res.Warnings, Stats: q.Stats(), Explanation: explanation, ordered: ordered(q.Statement()), close: q.Close,
	}, nil
}

// NewInstantQuery prepares a query over any Queryable, with the engine's limits. With it, Engine implements
// promql.QueryEngine for rules and test scripts. Use Instant for queries over the nodes.
func (e *Engine) NewInstantQuery(ctx context.Context, q promstorage.Queryable, opts promql.QueryOpts,
	expr string, t time.Time,
) (promql.Query, error) {
	return e.prepare(ctx, expr, q, opts, func(q promstorage.Queryable) (promql.Query, error) {
		return e.promql.NewInstantQuery(ctx, q, opts, expr, t)
	})
}

// NewRangeQuery is NewInstantQuery for a range of times.
func (e *Engine) NewRangeQuery(ctx context.Context, q promstorage.Queryable, opts promql.QueryOpts,
	expr string, start, end time.Time, step time.Duration,
) (promql.Query, error) {
	if err := e.checkWindow(Window{start, end, step}); err != nil {
		return nil, err
	}
	return e.prepare(ctx, expr, q, opts, func(q promstorage.Queryable) (promql.Query, error) {
		return e.promql.NewRangeQuery(ctx, q, opts, expr, start, end, step)
	})
}

func (e *Engine) prepare(ctx context.Context, expr string, source promstorage.Queryable, opts promql.QueryOpts,
	build func(promstorage.Queryable) (promql.Query, error),
) (promql.Query, error) {
	cost, err := e.scan(expr)
	if err != nil {
		return nil, err
	}
	q := &query{engine: e, text: expr, user: scope.UserOf(ctx)}
	if err := e.active.refuse(q.recorded(), time.Now()); err != nil {
		return nil, err
	}
	if shared, ok := source.(*queryable); ok {
		own := *shared
		own.selectors = knownSelectors{}
		if own.account == nil {
			own.account, q.owner = e.account(ctx), true
		}
		q.source, source = &own, &own
		q.columns = e.columnar(&own, opts, scope.Of(ctx))
		if err := own.account.Take(cost, textName); err != nil {
			own.account.Close()
			return nil, err
		}
	} else {
		source = foreignQueryable{source}
	}
	if q.Query, err = build(source); err != nil {
		q.giveBack()
		return nil, &Error{Kind: BadData, Err: err}
	}
	if q.columns != nil {
		q.columns.query = q.Query
	}
	if q.steps, err = e.checkTree(q.Statement()); err != nil {
		q.Close()
		return nil, err
	}
	if s, ok := q.Statement().(*parser.EvalStmt); ok && q.source != nil && e.narrowsJoins {
		q.narrowed = narrow.Joins(s.Expr, e.narrowOptions())
	}
	return q, nil
}

func (e *Engine) narrowOptions() narrow.Options {
	return narrow.Options{RegionLabel: e.opts.Cluster.RegionLabel, TypeUnit: e.opts.has(featureTypeUnitLabels)}
}

// checkWindow returns an error if a range query has too many points, with the same text as Prometheus.
func (e *Engine) checkWindow(w Window) error {
	switch {
	case w.Step <= 0:
		return badData("zero or negative query resolution step widths are not accepted. Try a positive integer")
	case w.End.Before(w.Start):
		return badData("end timestamp must not be before start time")
	}
	if points := int64(w.End.Sub(w.Start) / w.Step); points > int64(e.opts.MaxPoints) {
		return e.metrics.limited(BadData, limitPoints, int64(e.opts.MaxPoints), "exceeded maximum resolution of %d points per timeseries."+
			" Try decreasing the query resolution (?step=XX)", e.opts.MaxPoints)
	}
	return nil
}

func (e *Engine) subqueryStep() time.Duration { return max(e.opts.SubqueryStep(), time.Millisecond) }

// Apart returns an engine over the same nodes that has its own queues, so that its queries never keep those of e
// waiting. They share memory, metrics and the list of running queries. It has no cache, and must not be closed.
func (e *Engine) Apart() *Engine {
	a := e.share()
	a.queries = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: e.opts.MaxQueued})
	a.lookups = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: e.opts.MaxQueued})
	a.peerReads = e.scheduler.NewQueueSet(scheduler.QueueSetOptions{MaxQueued: e.opts.shortQueue})
	return a
}

// Over returns an engine that shares everything with e, queues included, but reads from other nodes. It has no cache,
// and must not be closed.
func (e *Engine) Over(c Cluster) *Engine {
	o := e.share()
	o.opts.Cluster, o.local = c, nil
	o.view = o.opts.view()
	o.fanout = fanout.New(fanout.Options{Reach: c.Reach, CatchUp: c.CatchUp})
	return o
}

// OnRestart sets a function that is called before a query that has waited for memory starts again. It must be set before the
// first query.
func (e *Engine) OnRestart(f func()) { e.onRestart = f }

// OnSlice sets a function that is called before each slice of a long range query. It must be set before the first query.
func (e *Engine) OnSlice(f func()) { e.onSlice = f }

// Timeout returns Options.Timeout.
func (e *Engine) Timeout() time.Duration { return e.opts.Timeout }

func (e *Engine) share() *Engine {
	return &Engine{
		opts: e.opts, promql: e.promql, parser: e.parser, view: e.view, fanout: e.fanout, local: e.local, helpers: e.helpers,
		scheduler: e.scheduler, memory: e.memory, queries: e.queries, lookups: e.lookups, peerReads: e.peerReads, peerMerges: e.peerMerges,
		watch: e.watch, running: e.running, metrics: e.metrics,
		forks: e.forks, own: e.own, pager: e.pager, sliceSizes: e.sliceSizes, expensive: e.expensive, blocks: e.blocks,
		narrowsJoins: e.narrowsJoins,
		active:       &activeFile{suspects: e.active.suspects}, // The slots of the file are for the queue of the first engine.
	}
}
