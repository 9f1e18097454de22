package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/rules"
)

// maxWaiting limits the samples that wait to be written; the samples of a single rule may exceed it.
const maxWaiting = 5000

// queue adds a result to those that wait to be written.
func (e *evaluation) queue(ctx context.Context, res result) {
	e.waiting = append(e.waiting, res)
	if len(res.samples) == 0 {
		return
	}

	for _, w := range outputs(e.group.Owner, res.rule) {
		e.waitingNames[w.metric] = true
	}
	e.waitingSamples += len(res.samples)
	if e.waitingSamples > maxWaiting {
		e.write(ctx)
	}
}

// write writes the waiting samples: all at once, or, if some are rejected, rule by rule.
func (e *evaluation) write(ctx context.Context) {
	waiting := e.waiting
	e.endReplaced(ctx, waiting)

	all := make([]Sample, 0, e.waitingSamples)
	e.waiting, e.waitingSamples = nil, 0
	clear(e.waitingNames)
	for i := range waiting {
		all = append(all, waiting[i].samples...)
	}
	together := len(waiting) > 1 && e.attempt(ctx, func(ctx context.Context) error { return e.append(ctx, all) }) == nil
	for i := range waiting {
		res := &waiting[i]
		if !together {
			if err := e.writeOne(ctx, res); err != nil {
				e.failed(ctx, res.index, err)
				e.retryReplacements(res.rule)
				e.acceptAlerts(res.rule, res.alerts, res.found)
				continue
			}
		}
		e.acceptWritten(res)
	}
}

// writeOne writes the samples of one rule. Alerts are sent whether their samples can be written or not. They wait for
// retries, so that a failover leaves no hole in ALERTS, but not if the rule's previous samples could not be written either.
func (e *evaluation) writeOne(ctx context.Context, res *result) error {
	id, until := res.rule.ID, e.retryDeadline
	inPartialOutage := e.coverage.backlog && e.opts.Writable != nil && !e.opts.Writable()
	if e.before.unwritten[id] || inPartialOutage {
		until = time.Time{}
	}
	err := e.retry(ctx, until, func(ctx context.Context) error { return e.append(ctx, res.samples) })
	e.writeFailed = e.writeFailed || isTemporary(err)
	if isTemporary(err) && slices.ContainsFunc(e.group.Rules, func(r rules.Rule) bool { return r.Kind == rules.Alerting }) {
		e.after.unwritten[id] = true
	}
	return err
}

func (e *evaluation) append(ctx context.Context, samples []Sample) error {
	if len(samples) == 0 {
		return nil
	}
	return e.opts.Append(ctx, samples)
}

// acceptWritten accepts the result of a rule after it was written.
func (e *evaluation) acceptWritten(res *result) {
	id := res.rule.ID
	e.out.Rules[res.index].Series = len(res.series.all)
	e.samples += len(res.series.all)
	e.after.series[id] = res.series
	if len(res.samples) == 0 && e.before.unwritten[id] { // There is nothing new to tell whether writes work.
		e.after.unwritten[id] = true
	}
	e.acceptAlerts(res.rule, res.alerts, res.found)
}
