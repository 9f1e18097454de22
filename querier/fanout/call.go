package fanout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// maxTries is the most attempts at one part.
const maxTries = 8

// Outcome is the result of one part of a plan.
type Outcome[T any] struct {
	Part plan.Part
	// Values has one value, or several if several nodes answered in place of one.
	Values []T
	Err    error

	try *try[T] // the attempt that answered; nil if everything is missing and that is allowed, or see delegated
}

// fanoutCall sends one request to the nodes of a plan.
type fanoutCall[T any] struct {
	fanout *Fanout
	plan   *plan.Plan
	sel    series.Selector
	method method
	do     request[T]
	mark   func(T, plan.Node) T // adds the node to a value; may be nil
	drop   func(T)              // releases a value that is not used
	whole  bool                 // Only nodes with all samples of a series can answer.
	once   bool                 // Nothing may be read from two nodes.
	slots  chan struct{}

	newest newest
	// overdue is when the other parts of a spread plan have taken far longer than the first that ended; nil until one has.
	overdue atomic.Pointer[time.Time]
}

// overdueFactor allows for replicas with twice the bands, and with cold caches.
const overdueFactor = 8

// isOverdue reports whether a part is hedged even without credit. Long requests use that up, and a replica that hangs would then
// hold up a query that does not need it.
func (a *fanoutCall[T]) isOverdue() bool {
	since := a.overdue.Load()
	return since != nil && time.Now().After(*since)
}

// all asks for every part, and returns the outcomes in the order of the parts.
func (a *fanoutCall[T]) all(ctx context.Context) ([]Outcome[T], error) {
	if err := a.fanout.admit(ctx, a.plan); err != nil {
		return nil, err
	}
	a.slots, a.newest = make(chan struct{}, maxAtOnce), newest{turn: make(chan struct{}, 1), plan: a.plan}
	out := make([]Outcome[T], len(a.plan.Parts))
	var parts sync.WaitGroup
	began := time.Now()
	for i, part := range a.plan.Parts {
		parts.Go(func() {
			out[i] = a.part(ctx, part)
			if a.plan.IsSpread {
				a.overdue.CompareAndSwap(nil, new(began.Add(overdueFactor*time.Since(began))))
			}
		})
	}
	parts.Wait()
	answered, err := settle(out)
	if err != nil {
		for _, o := range answered {
			a.discard(o.try, o.Values)
		}
		return nil, err
	}
	return answered, nil
}

func (a *fanoutCall[T]) discard(t *try[T], values []T) {
	for _, v := range values {
		// This may run after the query has ended, so a panic can only be logged.
		_ = panics.Do(t.ctx, func() error {
			a.drop(v)
			return nil
		})
	}
	t.end()
}

// part asks for a part until it has a response, or no node is left to ask.
func (a *fanoutCall[T]) part(ctx context.Context, part plan.Part) (outcome Outcome[T]) {
	outcome.Part = part
	defer panics.Recover(ctx, &outcome.Err)

	if len(part.Sources) > 0 {
		return a.delegated(ctx, part)
	}
	r := &race[T]{fanoutCall: a, part: part, results: make(chan result[T], maxTries)}
	defer r.stop()
	timer := stoppedTimer()
	defer timer.Stop()
	r.launch(ctx, a.plan, []plan.Part{part}, false)
	asked := r.tries[0].asked
	if part.Node == a.plan.Self {
		asked = nil // No other node is faster than this one.
	}
	for {
		select {
		case <-asked:
			asked = nil
			timer.Reset(a.fanout.delays.of(a.method))
		case <-timer.C:
			if r.hedge(ctx) {
				return Outcome[T]{Part: part, Err: ErrDivided}
			}
			timer.Reset(a.fanout.opts.MaxHedge) // The other node may be slow too.
		case res := <-r.results:
			tries := len(r.tries)
			if o, done := r.settle(ctx, res); done {
				return o
			}
			if len(r.tries) > tries { // Other nodes replace the one that failed, and may be slow too.
				timer.Stop()
				asked = r.tries[tries].asked
			} else if res.try.hedge {
				timer.Reset(0) // The node that was hedged is still slow, and there may be other replicas.
			}
		}
	}
}

// stoppedTimer returns a timer that does not fire until it is reset.
func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

// race runs the attempts at a part; the first answer wins.
type race[T any] struct {
	*fanoutCall[T]
	part    plan.Part
	tries   []*try[T]
	running int
	results chan result[T]
	failed  []plan.Node
	cause   error // of the first that failed
	ended   bool  // The first attempt has ended.
	waited  bool  // The latest attempt was already slow at the last check.
}

// launch starts an attempt: it asks for parts of the plan that replace the whole part together.
func (r *race[T]) launch(ctx context.Context, p *plan.Plan, parts []plan.Part, hedge bool) {
	kind := explain.Planned
	switch {
	case hedge:
		kind = explain.Hedge
	case len(r.tries) > 0:
		kind = explain.Instead
	}
	t := r.begin(ctx, p, r.part, kind)
	t.asked = make(chan struct{})
	t.queued.Store(int32(len(parts)))
	r.tries = append(r.tries, t)
	r.running++
	go func() { r.results <- r.attempt(t, parts) }()
}

// hedge asks other nodes beside one that does not respond. If only several nodes together have all samples, there is
// nothing to hedge with, and it returns true at the second check, to give up. This is what happens while a node dies:
// all others report gaps before they know that it is dead.
func (r *race[T]) hedge(ctx context.Context) (giveUp bool) {
	if r.running > 1 || len(r.tries) == maxTries {
		return false // Other nodes are already being asked.
	}
	if r.ended && r.whole { // Those that replace the node are slow, too. Without them there are only the series.
		waited := r.waited
		r.waited = true
		return waited && r.fanout.delays.allow()
	}
	var slow []plan.Node
	for _, t := range r.tries {
		slow = append(slow, t.awaited()...)
	}
	if slow = slices.DeleteFunc(slow, func(n plan.Node) bool { return n == r.plan.Self }); len(slow) == 0 {
		return false
	}
	p, parts, missing := r.others(r.part, append(slow, r.failed...))
	if len(missing) > 0 || len(parts) == 0 {
		return false
	}
	divided, waited := r.divided(parts), r.waited
	if r.waited = true; divided && !waited {
		return false
	}
	if !r.fanout.delays.allow() && !r.isOverdue() {
		r.fanout.metrics.hedges.WithLabelValues("refused").Inc()
		return false
	}
	if divided {
		return true
	}
	r.fanout.metrics.hedges.WithLabelValues("sent").Inc()
	r.launch(ctx, p, parts, true)
	return false
}

// settle takes the result of an attempt, and returns the part's outcome if it is decided.
func (r *race[T]) settle(ctx context.Context, res result[T]) (o Outcome[T], done bool) {
	r.running--
	r.ended = r.ended || res.try == r.tries[0]
	o.Part = r.part
	switch {
	case res.err == nil:
		if res.try.hedge {
			r.fanout.metrics.hedges.WithLabelValues("won").Inc()
			r.fanout.delays.refund()
		}
		res.try.accept()
		o.Values, o.try = res.values, res.try
		return o, true
	case res.final:
		o.Err = res.err
		return o, true
	}
	r.failed = append(r.failed, r.faulty(ctx, res)...)
	if r.cause == nil {
		r.cause = res.err
	}
	if r.running > 0 {
		return o, false
	}
	p, parts, err := r.replace(ctx, r.part, r.failed, len(r.tries), r.cause)
	if err != nil || len(parts) == 0 {
		o.Err = err
		return o, true
	}
	r.waited = false
	r.launch(ctx, p, parts, false)
	return o, false
}

// replace returns the parts to ask for in place of failed nodes, and their plan. There are none if everything is
// missing and that is allowed.
func (a *fanoutCall[T]) replace(
	ctx context.Context, part plan.Part, failed []plan.Node, tries int, cause error,
) (p *plan.Plan, parts []plan.Part, err error) {
	p, parts, missing := a.others(part, failed)
	if tries >= maxTries {
		parts, missing = nil, []plan.Missing{{Shards: part.Shards, Mint: part.Mint, Maxt: part.Maxt, Cause: coverage.Unreachable}}
	}
	if len(missing) > 0 {
		a.fanout.metrics.missing.Inc()
	}
	if err := reportMissing(ctx, missing, cause); err != nil {
		return nil, nil, err
	}
	if a.divided(parts) {
		return nil, nil, ErrDivided
	}
	if len(parts) > 0 {
		a.fanout.metrics.instead.Inc()
	}
	return p, parts, nil
}

// others returns the parts to ask for without some nodes, and their plan.
func (a *fanoutCall[T]) others(part plan.Part, without []plan.Node) (*plan.Plan, []plan.Part, []plan.Missing) {
	p := a.latest()
	parts, missing := p.Instead(part, without)
	if a.once {
		parts = plan.Once(parts)
	}
	return p, parts, missing
}

// ErrDivided says that a node has failed, and that only several other nodes together have its samples. Partial results
// can't be computed then.
var ErrDivided = errors.New("no other node has a complete replica")

// divided reports whether the request needs complete replicas, and these parts have none.
func (a *fanoutCall[T]) divided(parts []plan.Part) bool {
	return a.whole && slices.ContainsFunc(parts, func(p plan.Part) bool { return !a.plan.Whole(p) })
}

// stop cancels the attempts that lost. Their late answers are discarded.
func (r *race[T]) stop() {
	for _, t := range r.tries {
		if !t.taken {
			t.end()
		}
	}
	if r.running == 0 {
		return
	}
	go func() {
		for range r.running {
			res := <-r.results
			r.discard(res.try, res.values)
		}
	}()
}

// try is an attempt: several nodes are asked at once, and all must answer.
type try[T any] struct {
	ctx    context.Context
	cancel context.CancelFunc
	hedge  bool
	taken  bool
	take   func(int64) error
	epoch  uint64 // of its plan
	// attempt records it for explain.
	attempt *explain.Attempt
	// origins is nil unless the query's result may be cached.
	origins *Origins
	state   attemptState
	// asked is closed once no request of a race is queued for its turn any more. Only from then on can a node be slow.
	asked  chan struct{}
	queued atomic.Int32

	mu struct {
		sync.Mutex
		ended   bool
		refused error
		awaited []plan.Node // once for each part without a response
	}
}

// awaited returns the nodes that have not responded yet.
func (t *try[T]) awaited() []plan.Node {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.mu.awaited)
}

// await records a request to a node. The function that it returns records the response.
func (t *try[T]) await(n plan.Node) (responded func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.awaited = append(t.mu.awaited, n)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		i := slices.Index(t.mu.awaited, n)
		t.mu.awaited = slices.Delete(t.mu.awaited, i, i+1)
	}
}

func (a *fanoutCall[T]) begin(ctx context.Context, p *plan.Plan, part plan.Part, kind explain.Kind) *try[T] {
	t := &try[T]{hedge: kind == explain.Hedge, take: a.sel.Take, epoch: p.Epoch, attempt: explain.ReadOf(ctx).Attempt(part, kind)}
	t.origins, t.state.standIn = originsOf(ctx), kind != explain.Planned
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t
}

// accept records that the responses of the attempt are used.
func (t *try[T]) accept() {
	t.taken = true
	t.attempt.Taken()
	t.origins.accept(&t.state)
}

// end cancels the attempt. It takes no more bytes then: by now the account may belong to another query.
func (t *try[T]) end() {
	t.cancel()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.ended = true
}

// hold is Take for the nodes of the attempt. It remembers a refusal: a limit of the query was reached, so no other node
// helps.
func (t *try[T]) hold(bytes int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.ended {
		return context.Canceled
	}
	err := t.take(bytes)
	if err != nil {
		t.mu.refused = err
	}
	return err
}

// final reports whether asking another node would end the same way.
func (t *try[T]) final(err error) bool {
	var failure *leaf.Failure
	var marked *finalError
	sameElsewhere := errors.As(err, &failure) && !failure.Elsewhere || errors.As(err, &marked) || errors.Is(err, panics.Err)
	if t.ctx.Err() != nil || sameElsewhere {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.refused != nil
}

// Final marks an error that the request itself causes, so that no other node is asked.
func Final(err error) error { return &finalError{err} }

type finalError struct{ err error }

func (e *finalError) Error() string { return e.err.Error() }

func (e *finalError) Unwrap() error { return e.err }

// result is the result of an attempt.
type result[T any] struct {
	try    *try[T]
	values []T
	err    error
	failed []plan.Node
	stale  []refusal       // of nodes with a newer placement; they have not failed
	gaps   []placement.Gap // of nodes that turned out to lack samples; they have not failed either
	final  bool
}

// nodeError adds the node's name to an error.
type nodeError struct {
	node plan.Node
	err  error
}

func (e *nodeError) Error() string { return fmt.Sprintf("node %s: %s", e.node, e.err) }

func (e *nodeError) Unwrap() error { return e.err }

// attempt asks for all of the parts at once.
func (a *fanoutCall[T]) attempt(t *try[T], parts []plan.Part) result[T] {
	res := result[T]{try: t}
	values, errs := make([]T, len(parts)), make([]error, len(parts))
	var all sync.WaitGroup
	for i, part := range parts {
		responded := t.await(part.Node)
		all.Go(func() {
			defer responded()
			values[i], errs[i] = a.one(t, part)
		})
	}
	all.Wait()
	for i, err := range errs {
		if err == nil {
			res.values = append(res.values, values[i])
			continue
		}
		switch epoch, gap := staleAt(err), lackOf(err, parts[i].Node); {
		case epoch > t.epoch:
			res.stale = append(res.stale, refusal{parts[i].Node, epoch})
		case gap != nil && !parts[i].Gaps:
			res.gaps = append(res.gaps, *gap)
		default:
			res.failed = append(res.failed, parts[i].Node)
		}
		if final := t.final(err); res.err == nil || final {
			res.err, res.final = err, final
			if !final {
				res.err = &nodeError{parts[i].Node, err}
			}
		}
	}
	if res.err != nil {
		a.discard(t, res.values)
		res.values = nil
	}
	return res
}

// one asks one node.
func (a *fanoutCall[T]) one(t *try[T], part plan.Part) (value T, err error) {
	select {
	case a.slots <- struct{}{}:
		defer func() { <-a.slots }()
	case <-t.ctx.Done():
		return value, t.ctx.Err()
	}
	if t.queued.Add(-1) == 0 {
		close(t.asked)
	}
	ask := t.attempt.Ask(part)
	defer func() { ask.Answered(err) }()
	defer panics.Recover(t.ctx, &err)

	node, err := a.fanout.opts.Reach(part.Node)
	if err != nil {
		return value, err
	}
	sel := a.sel
	sel.Mint, sel.Maxt, sel.Shards = part.Mint, part.Maxt, part.Shards
	if !a.plan.Whole(part) {
		sel.Summaries = series.Summaries{} // They could not be merged with the samples of other replicas.
	}
	if sel.Take != nil {
		sel.Take = t.hold
	}
	begin := time.Now()
	ctx := t.origins.request(ask.Into(t.ctx), &t.state, part)
	ctx = leaf.At(ctx, leaf.Planned{Epoch: t.epoch, Gaps: part.Gaps, Sources: sourcesOf(part)})
	if value, err = a.do(ctx, node, sel); err != nil {
		return value, err
	}
	if part.Node != a.plan.Self && len(part.Sources) == 0 {
		a.fanout.delays.observe(a.method, time.Since(begin))
	}
	if a.mark != nil {
		value = a.mark(value, part.Node)
	}
	return value, nil
}
