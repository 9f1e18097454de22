package ruler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/promql"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// GlobalQuery says how a rule of a global group reads the regions.
type GlobalQuery struct {
	// Partial allows a result that lacks regions.
	Partial bool
	// Local has the metrics that are read only from this cluster, with their labels as stored. It is sorted and read-only.
	Local []string
}

// MissingRegionError is an error of Queries.QueryGlobal: a region did not respond in time, or is waiting after an outage.
type MissingRegionError struct{ Err error }

func (e *MissingRegionError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *MissingRegionError) Unwrap() error { return e.Err }

func missesRegion(err error) bool {
	_, ok := errors.AsType[*MissingRegionError](err)
	return ok
}

// queryOf returns the function that evaluates the expressions of a group, and the queries in its templates.
func (r *Ruler) queryOf(g *rules.Group) QueryFunc {
	if !g.Mode.IsGlobal() {
		return r.opts.Queries.Query
	}
	return func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
		return r.opts.Queries.QueryGlobal(ctx, expr, at, *r.GlobalQueryOf(g))
	}
}

// regionDeadline returns until when a missing region is asked again. That bridges short interruptions, and ends before the
// next evaluation is due, so that the group does not fall behind while a region is down.
func (e *evaluation) regionDeadline() time.Time {
	return globalDue(e.group, e.queryTime()).Add(e.group.Interval / 2)
}

// globalDue returns when the evaluation of a global group is due that queries at a time.
func globalDue(g *rules.Group, queryTime int64) time.Time {
	return time.UnixMilli(queryTime).Add(max(arrives, g.QueryOffset))
}

// checkRegions returns an error if the rule at an index must fail without a query, because of a missing region.
func (e *evaluation) checkRegions(ctx context.Context, index int) (ledger.Missing, error) {
	if e.group.Mode != rules.Global {
		return "", nil
	}
	e.awaitInputs(ctx, index)
	if metric := e.incompleteInput(index); metric != "" {
		return ledger.MissingInput, fmt.Errorf("the rule was not evaluated, because it reads %.200q, which a global rule could not write while a region was missing", metric)
	}
	if e.missingRegion != nil && time.Now().After(e.retryDeadline) { // Each further rule might wait for the same region.
		return ledger.MissingRegion, e.missingRegion
	}
	return "", nil
}

// wasMissing reports whether a rule fails for lack of a region, as it did at its last evaluation. The log has that only once.
func (e *evaluation) wasMissing(report *ledger.Report, index int) bool {
	if report.Missing == "" {
		return false
	}
	view, _ := e.opts.Ledger.View()
	g := view.Group(e.group.Key)
	if g == nil {
		return false
	}
	last := reportOf(g.Rules, index, report.ID)
	return last != nil && last.Missing != ""
}

// A global rule reads the results of other global rules from this cluster only, so its query succeeds while a region is
// missing. But these results have a gap then, and an alert at the end of a chain would resolve once the gap exceeds its range
// or the lookback. So the failure is passed down the chain, through the reports in the ledger:
//
//	record: a, expr: sum(x)    record: b, expr: a * 2    alert: C, expr: b > 100
//	     MissingRegion ───────────► MissingInput ───────────► MissingInput
//
// A rule waits for the evaluations of its inputs that were due before its own, since they may be about to fail.
// It resumes at the first timestamp for which its inputs have been written again.

// ownedMetric is a metric that groups of an owner write.
type ownedMetric struct{ owner, name string }

// writer is a rule of a global group.
type writer struct {
	group *rules.Group
	index int
}

func (w writer) rule() *rules.Rule { return &w.group.Rules[w.index] }

func (w writer) is(o writer) bool { return w.group.Key == o.group.Key && w.rule().ID == o.rule().ID }

// writers has the rules of all global groups, by the metrics that they write. It is safe for concurrent use.
type writers struct {
	reshaped <-chan struct{} // identifies the groups of the ledger
	settings *settings
	byMetric map[ownedMetric][]writer
	metrics  map[string][]string // by owner

	mu     sync.Mutex
	locals map[string][]string // results of local
}

// globalWriters returns the writers of the current groups.
func (r *Ruler) globalWriters() *writers {
	reshaped, s := r.opts.Ledger.Reshaped(), r.settings.Load()
	if all := r.writers.Load(); all != nil && all.reshaped == reshaped && all.settings == s {
		return all
	}
	all := &writers{reshaped: reshaped, settings: s, byMetric: map[ownedMetric][]writer{}, metrics: map[string][]string{}, locals: map[string][]string{}}
	view, _ := r.opts.Ledger.View()
	for _, g := range view.Groups {
		if !g.Mode.IsGlobal() {
			continue
		}
		p := r.parse(g)
		if p.err != nil {
			continue // It is not evaluated.
		}
		for i := range p.group.Rules {
			for _, out := range outputs(g.Key.Owner, &p.group.Rules[i]) {
				m := ownedMetric{out.owner, out.metric}
				all.byMetric[m] = append(all.byMetric[m], writer{p.group, i})
				all.metrics[m.owner] = append(all.metrics[m.owner], m.name)
			}
		}
	}
	r.writers.Store(all)
	return all
}

// of returns the writers of a metric that count for the groups of an owner: its own, and those without an owner. If the
// rules of other owners counted, a scoped user could change what everybody's rules read.
func (ws *writers) of(owner, metric string) []writer {
	shared := ws.byMetric[ownedMetric{"", metric}]
	if owner == "" {
		return shared
	}
	return slices.Concat(ws.byMetric[ownedMetric{owner, metric}], shared)
}

// local returns the metrics that the global groups of an owner read only from this cluster, in order.
func (ws *writers) local(owner string) []string {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.locals[owner] == nil {
		all := slices.Concat([]string{alert.SeriesName, alert.ForSeriesName}, ws.metrics[""], ws.metrics[owner])
		slices.Sort(all)
		ws.locals[owner] = slices.Compact(all)
	}
	return ws.locals[owner]
}

// inputs returns the metrics that a rule names, and that global rules may write.
func (ws *writers) inputs(w writer) []string { return w.rule().Inputs(ws.local(w.group.Owner)) }

// awaitInputs waits until other groups have committed the earlier evaluations that write the inputs of the rule at an index.
// Other evaluations have the turn meanwhile.
func (e *evaluation) awaitInputs(ctx context.Context, index int) {
	all, groups := e.cluster.globalWriters(), map[*rules.Group]bool{}
	for _, metric := range all.inputs(writer{e.group, index}) {
		for _, w := range all.of(e.group.Owner, metric) {
			groups[w.group] = true
		}
	}
	for g := range groups {
		for g.Key != e.group.Key && ctx.Err() == nil {
			view, changed := e.opts.Ledger.View()
			wait := e.opts.Clock.Until(e.inputDeadline(view.Group(g.Key), g))
			if wait <= 0 {
				break
			}
			e.turn.release()
			timer := time.NewTimer(wait)
			select {
			case <-changed:
			case <-timer.C:
			case <-ctx.Done():
			}
			timer.Stop()
		}
	}
	e.turn.acquire(ctx) // If ctx has ended, the evaluation is discarded.
}

// inputDeadline returns until when to wait for the next evaluation of a group, or zero if it is not an earlier one. So groups
// never wait for each other, and one that is stuck holds up the others only once.
func (e *evaluation) inputDeadline(state *ledger.Group, g *rules.Group) time.Time {
	if state == nil || state.Begun() == 0 {
		return time.Time{}
	}
	queryTime := g.Next(state.Begun()) - g.QueryOffset.Milliseconds()
	due := globalDue(g, queryTime)
	if queryTime > e.queryTime() || !due.Before(globalDue(e.group, e.queryTime())) {
		return time.Time{}
	}
	return due.Add(e.opts.RetryTimeout + stalled)
}

// incompleteInput returns a metric that the rule at an index reads, and that has a gap because of a missing region. It
// returns "" if there is none.
func (e *evaluation) incompleteInput(index int) string {
	view, _ := e.opts.Ledger.View()
	c := chain{evaluation: e, writers: e.cluster.globalWriters(), view: view, reader: writer{e.group, index}}
	for _, metric := range c.writers.inputs(c.reader) {
		if slices.ContainsFunc(c.writers.of(e.group.Owner, metric), c.blocks) {
			return metric
		}
	}
	return ""
}

// chain examines the inputs of one rule, the reader.
type chain struct {
	evaluation *evaluation
	writers    *writers
	view       *ledger.View
	reader     writer
}

// blocks reports whether the reader has to wait for a writer. Rules may read each other's results, and would then wait for
// each other forever. So a writer that waits for the reader counts only while a rule before it still misses a region.
func (c *chain) blocks(input writer) bool {
	if input.is(c.reader) || c.missing(input) == "" {
		return false
	}
	cyclic, seen := false, map[ownedMetric]bool{}
	for next := []writer{input}; len(next) > 0; next = next[1:] {
		w := next[0]
		if w.is(c.reader) {
			cyclic = true
			continue
		}
		switch c.missing(w) {
		case ledger.MissingRegion:
			return true
		case ledger.MissingInput:
			for _, metric := range c.writers.inputs(w) {
				if m := (ownedMetric{w.group.Owner, metric}); !seen[m] {
					seen[m], next = true, append(next, c.writers.of(m.owner, m.name)...)
				}
			}
		}
	}
	return !cyclic
}

// missing returns why a writer has no result for the time that the reader queries, or "" if a region is not the reason.
func (c *chain) missing(w writer) ledger.Missing {
	e, id := c.evaluation, w.rule().ID
	if w.group.Key == e.group.Key {
		if report := reportOf(e.out.Rules, w.index, id); report != nil { // The writer came earlier in this evaluation.
			return report.Missing
		}
	}
	g := c.view.Group(w.group.Key)
	if g == nil || g.Paused {
		return ""
	}
	switch report := reportOf(g.Rules, w.index, id); {
	case report == nil:
		return ""
	case report.Missing == "" && report.Resumed != 0 && e.queryTime() < report.Resumed-w.group.QueryOffset.Milliseconds():
		return ledger.MissingRegion
	default:
		return report.Missing
	}
}

// reportOf returns the report of a rule, or nil. It is at the rule's index, unless the group has just been edited.
func reportOf(reports []ledger.Report, index int, id rules.ID) *ledger.Report {
	if index >= len(reports) || reports[index].ID != id {
		if index = slices.IndexFunc(reports, func(r ledger.Report) bool { return r.ID == id }); index < 0 {
			return nil
		}
	}
	return &reports[index]
}
