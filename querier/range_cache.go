package querier

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/annotations"
	"github.com/prometheus/prometheus/util/stats"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/cache"
	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// cachedRange is a range query whose steps may be cached.
type cachedRange struct {
	engine    *Engine
	text      string
	opts      QueryOptions
	execution *execution
	key       cache.Key
	want      cache.Steps
	entry     *cache.Entry // the cached entry; it has no steps if there was none
	view      plan.View
	read      *fanout.Origins // the nodes that computed steps were read from
}

// withCache evaluates a range query, and uses the cache if it can.
func (e *Engine) withCache(ctx context.Context, text string, w Window, opts QueryOptions) (*Result, error) {
	a := &cachedRange{engine: e, text: text, opts: opts, execution: e.executionOf(ctx)}
	bypassed := opts.NoCache || opts.NoPushDown || opts.Explain || opts.PerStepStats
	if !bypassed && a.place(w, scope.Of(ctx)) {
		if err := e.awaitEqual(ctx, a.execution, a.key, a.want); err != nil {
			return nil, err
		}
		if a.open(ctx) {
			return a.run(ctx)
		}
		a.execution.endFlight(false)
	}

	a.count(cache.Uncacheable)
	return e.compute(ctx, text, w, opts)
}

// count counts how the cache has served the query, unless an earlier attempt was counted.
func (a *cachedRange) count(outcome cache.Outcome) {
	if a.execution.attempts == 1 {
		a.engine.results.Count(outcome)
	}
}

// place sets the key and the steps, and reports whether they can be cached.
func (a *cachedRange) place(w Window, s *scope.Scope) (ok bool) {
	a.key, a.want, ok = a.engine.numberSteps(w, a.opts)
	a.key.Text, a.key.Scope = a.text, s.Key()
	return ok
}

// open gets the cached entry, and reports whether the query can use the cache.
func (a *cachedRange) open(ctx context.Context) bool {
	if a.entry = a.engine.results.Get(a.key); a.entry != nil {
		return true
	}
	ctx, account := a.engine.Account(ctx) // The account of the request would still hold this while the query waits.
	defer account.Close()
	expr, err := a.engine.ParseExpr(ctx, a.text)
	if err != nil || a.engine.mayMixNames(expr) {
		return false
	}
	reach, ok := cache.Analyse(expr, cache.Durations{Lookback: a.key.Lookback, SubqueryStep: a.key.SubqueryStep})
	a.entry = &cache.Entry{Reach: reach, Reads: selectors.Reads(expr)}
	return ok
}

// run uses the cached steps that are still valid, and computes the others.
func (a *cachedRange) run(ctx context.Context) (*Result, error) {
	e := a.engine
	if a.execution.firstRead() {
		e.opts.OnRead(ctx, a.entry.Reads)
	}
	a.view = e.view()
	now, changed, ok := e.checkChanges(changes.ForMetrics(ctx, metricsOf(a.entry.Reads)), a.view, a.entry.Stamps)
	if !ok {
		a.count(cache.Unknown)
		a.execution.endFlight(false)
		return a.compute(ctx, a.want)
	}
	if a.entry.Stamps.View != now.View {
		changed = []series.Span{series.Always()}
	}

	// Cached steps were complete. Those that no longer are must be computed again, to get their coverage.
	for _, m := range e.fanout.Known(series.Always()).Missing {
		changed = append(slices.Clip(changed), m.Span)
	}

	entry, gone := a.entry.Current(&a.key, changed, now)
	ctx, a.read = fanout.Track(ctx)
	missing := entry.Missing(a.want)
	computed := int64(0)
	for _, steps := range missing {
		computed += steps.Len()
	}
	if a.execution.attempts == 1 {
		e.results.CountSteps(a.want.Len()-computed, computed, gone)
	}
	switch computed {
	case 0:
		a.count(cache.Hit)
	case a.want.Len():
		a.count(cache.Miss)
		return a.first(ctx, entry)
	default:
		a.count(cache.Partial)
	}
	return a.rest(ctx, entry, missing)
}

// metricsOf returns the metrics that a query reads, or nil if a selector does not name them.
func metricsOf(reads []selectors.Read) (metrics []changes.Metric) {
	for _, r := range reads {
		if r.Metric == "" {
			return nil
		}
		metrics = append(metrics, changes.MetricOf(r.Metric))
	}
	return metrics
}

// compute evaluates some steps.
func (a *cachedRange) compute(ctx context.Context, steps cache.Steps) (*Result, error) {
	return a.engine.compute(ctx, a.text, windowOf(&a.key, steps), a.opts)
}

// first computes all steps, and caches a copy.
func (a *cachedRange) first(ctx context.Context, entry *cache.Entry) (*Result, error) {
	res, err := a.compute(ctx, a.want)
	if err != nil {
		return nil, err
	}
	if resultBytes(res.Value)/2 <= a.engine.results.Most() { // Columns need half the memory of points.
		a.keep(ctx, entry, []cache.Computed{result(a.want, res)})
	}
	return res, nil
}

func result(steps cache.Steps, res *Result) cache.Computed {
	matrix, _ := res.Value.(promql.Matrix)
	return cache.Computed{Steps: steps, Matrix: matrix, Notes: res.Warnings}
}

// keep adds computed steps to the cached ones and caches the result, unless something is missing in it. It returns all
// steps.
func (a *cachedRange) keep(ctx context.Context, entry *cache.Entry, computed []cache.Computed) *cache.Entry {
	stamps, worthwhile := a.stamps(entry, computed)
	entry = entry.With(&a.key, a.want, computed...)
	entry.Stamps = stamps
	tiedToRange := slices.ContainsFunc(computed, func(c cache.Computed) bool { return describesAllSteps(c.Notes) })
	covered := coverage.Cache.Check(coverage.Of(ctx)) == nil
	if worthwhile && !tiedToRange && covered {
		a.engine.results.Put(a.key, entry)
	}
	return entry
}

// stamps returns the stamps of an entry to which computed steps are added: each node that any of its steps were read
// from, with a stamp from before they were read. If a node's stamp is unknown, the next query finds that everything has
// changed, and gets one.
//
// A node that answers a hedge or a retry has to be checked like any other. So that a long-lived entry does not collect
// all nodes that way, a refresh is not worth caching if it adds such a node. The next refresh computes its steps again.
func (a *cachedRange) stamps(entry *cache.Entry, computed []cache.Computed) (_ cache.Stamps, worthwhile bool) {
	checked := entry.Stamps.Nodes
	nodes, standIn := a.read.Stamps()
	added := false
	for id := range nodes {
		if stamp, ok := checked[id]; ok {
			nodes[id] = stamp
		} else {
			added = true
		}
	}
	if entry.Steps() > 0 || !a.view.Upgraded() {
		maps.Copy(nodes, checked)
	} else if stamp, ok := checked[a.view.Self.ID]; ok {
		nodes[a.view.Self.ID] = stamp
	}
	refresh := !slices.ContainsFunc(computed, func(c cache.Computed) bool { return c.Steps == a.want })
	return cache.Stamps{View: entry.Stamps.View, Nodes: nodes}, !refresh || !standIn || !added
}

// describesAllSteps reports whether an annotation mentions a number of steps, or an interval of deltas that only some of them may
// have. It would be wrong for a result that has other steps, or is combined from parts. The common info about
// monotonicity has such a number too, which the cache leaves out.
func describesAllSteps(notes annotations.Annotations) bool {
	for _, n := range notes {
		if deltas.IsRangeInfo(n.Error()) || errors.Is(n, annotations.StartTimeOverlapWarning) {
			return true
		}
	}
	return false
}

// rest computes the missing steps, and combines the result.
func (a *cachedRange) rest(ctx context.Context, entry *cache.Entry, missing []cache.Steps) (_ *Result, err error) {
	account := a.engine.account(ctx)
	var parts []*Result
	defer func() {
		for _, p := range parts {
			p.Close()
		}
		if err != nil {
			account.Close()
		}
	}()
	var computed []cache.Computed
	for _, steps := range missing {
		part, err := a.compute(ctx, steps)
		if err != nil {
			return nil, err
		}
		parts, computed = append(parts, part), append(computed, result(steps, part))
		if err := account.Take(resultBytes(part.Value), "an intermediate result"); err != nil {
			return nil, err
		}
	}
	entry = a.keep(ctx, entry, computed)
	matrix, notes, err := entry.Matrix(&a.key, a.want, func(n int64) error {
		return account.Take(n, "its result")
	})
	if err != nil {
		return nil, err
	}
	if err := account.settle(resultBytes(matrix), "its result"); err != nil {
		return nil, err
	}
	return &Result{Value: matrix, Warnings: notes, Stats: sumStats(parts), close: account.Close}, nil
}

// sumStats returns the statistics of all computed parts together.
func sumStats(parts []*Result) *stats.Statistics {
	sum := &stats.Statistics{Timers: stats.NewQueryTimers(), Samples: stats.NewQuerySamples(false)}
	for i, p := range slices.Backward(parts) {
		if i == len(parts)-1 {
			sum = p.Stats
			continue
		}
		addSamples(sum.Samples, p.Stats.Samples)
	}
	return sum
}

const (
	// changesTimeout is how long a node may take to report changes. A healthy node needs much less. Without an answer, the
	// whole query is computed.
	changesTimeout = 500 * time.Millisecond
	// silenceLasts is how long no node is asked after one did not answer. Otherwise queries would wait for that node
	// until it counts as dead or is back.
	silenceLasts = 5 * time.Second
)

// silence has the time until which no node is asked about changes, in Unix nanoseconds.
type silence struct{ until atomic.Int64 }

func (s *silence) begin(now time.Time) { s.until.Store(now.Add(silenceLasts).UnixNano()) }

func (s *silence) lasts(now time.Time) bool { return now.UnixNano() < s.until.Load() }

// checkedNodes returns the nodes that are asked for changes since the stamps of a cache entry: those that its samples
// were read from, and this one, which costs no call.
//
// Until a cluster of release 0.2.0 has begun to forward, all nodes are asked.
func checkedNodes(view plan.View, before cache.Stamps) []plan.Node {
	nodes := view.Nodes()
	if !view.Upgraded() {
		return nodes
	}
	return slices.DeleteFunc(nodes, func(n plan.Node) bool {
		_, read := before.Nodes[n.ID]
		return !read && n.ID != view.Self.ID
	})
}

// checkChanges asks nodes for their present stamp, and which times have changed since the stamps before. It returns false if
// a node does not answer.
func (e *Engine) checkChanges(ctx context.Context, view plan.View, before cache.Stamps) (now cache.Stamps, changed []series.Span, ok bool) {
	if e.silence.lasts(time.Now()) {
		return now, nil, false
	}
	stamp := view.Stamp() + e.opts.ExpiryStamp()
	if before.View != stamp {
		before = cache.Stamps{} // Everything may have changed.
	}
	nodes := checkedNodes(view, before)
	now = cache.Stamps{View: stamp, Nodes: make(map[placement.NodeID]changes.Stamp, len(nodes))}
	if len(nodes) < len(before.Nodes) { // The entry was read from a node that was alive only in another view.
		changed = append(changed, series.Always())
	}
	if len(nodes) == 0 { // This node is not in the placement.
		return now, changed, view.Upgraded()
	}
	answers := make([]changeReport, len(nodes))
	waiting, cancel := context.WithTimeout(leaf.At(ctx, leaf.Planned{Epoch: view.Epoch}), changesTimeout)
	defer cancel()
	var all sync.WaitGroup
	for i, n := range nodes[1:] {
		all.Go(func() { answers[i+1] = e.askChanges(waiting, n, before.Nodes[n.ID]) })
	}
	answers[0] = e.askChanges(waiting, nodes[0], before.Nodes[nodes[0].ID])
	all.Wait()
	for i, a := range answers {
		if a.err != nil {
			if len(nodes) > 1 && ctx.Err() == nil {
				e.silence.begin(time.Now())
			}
			return now, nil, false
		}
		now.Nodes[nodes[i].ID] = a.stamp
		changed = append(changed, a.changed...)
	}
	return now, changed, true
}

// changeReport is the response of a node.
type changeReport struct {
	stamp   changes.Stamp
	changed []series.Span
	err     error
}

func (e *Engine) askChanges(ctx context.Context, n plan.Node, since changes.Stamp) (m changeReport) {
	defer panics.Recover(ctx, &m.err)

	node, err := e.reach(n)
	if err != nil {
		return changeReport{err: err}
	}
	m.stamp, m.changed, m.err = leaf.ChangesOf(ctx, node, since)
	return m
}
