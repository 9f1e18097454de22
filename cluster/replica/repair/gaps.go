package repair

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// firstWait and lastWait are the shortest and the longest pause between two attempts to repair a gap.
	firstWait = 2 * time.Second
	lastWait  = 5 * time.Minute
	// gapPause multiplied by the duration of an attempt is the shortest pause after it.
	gapPause = 9
)

// task is a gap to repair: one of this node, or samples that another node has discarded.
type task struct {
	teller   placement.NodeID // the node that reported it; zero for this node's own gaps
	from, to int64
	forgot   bool
}

func taskOf(g Gap) task { return task{from: g.From, to: g.To, forgot: g.Forgot} }

// attempt has the times of the last attempt at a task.
type attempt struct {
	next  time.Time
	count int // of attempts so far
	alive int // the lowest number of living nodes since it began
}

// due returns the gaps to repair now, in order. It forgets attempts at gaps that no longer exist.
func (r *Repairer) due(p *placement.Placement) (tasks []task) {
	for _, g := range r.Gaps() {
		tasks = append(tasks, taskOf(g))
	}
	tellers := r.opts.Hints.Reporters()
	for _, n := range tellers {
		if n == r.opts.Self || r.opts.Cluster.Alive(n) {
			tasks = append(tasks, task{teller: n})
		}
	}

	// A node that has returned may be the one that an attempt has lacked, so the pause ends.
	for t, last := range r.tried {
		alive := r.countAlive(p)
		if !slices.Contains(tasks, t) || alive > last.alive {
			delete(r.tried, t)
			continue
		}
		last.alive = alive
		r.tried[t] = last
	}

	r.mu.Lock()
	r.mu.tellers = len(tellers)
	maps.DeleteFunc(r.mu.blocked, func(t task, _ bool) bool { return r.tried[t].count == 0 })
	r.mu.Unlock()

	if fills(p, r.opts.Self) {
		return nil
	}

	// If samples were deleted and then restored, an outdated store has them only until it carries out the deletion again.
	now := time.Now()
	return slices.DeleteFunc(tasks, func(t task) bool { return now.Before(r.tried[t].next) || t.forgot && r.opts.Replica.Deleting() })
}

func (r *Repairer) countAlive(p *placement.Placement) (alive int) {
	for i := range p.Nodes {
		if r.opts.Cluster.Alive(p.Nodes[i].ID) {
			alive++
		}
	}
	return alive
}

// repairGaps tries to repair the gaps that are due, and returns false if there are none.
func (r *Repairer) repairGaps(ctx context.Context, p *placement.Placement) bool {
	tasks := r.due(p)
	var reported reports
	for i, t := range tasks {
		if t.teller != (placement.NodeID{}) && reported.losses == nil { // This node's own gaps come first.
			reported.losses = r.losses(ctx, tasks[i:])
		}

		begun, alive := time.Now(), r.countAlive(p)
		err := r.repairGap(ctx, t, &reported)
		if err != nil {
			r.failed(ctx, "a gap", err)
		}
		r.mu.Lock()
		r.mu.blocked[t] = errors.Is(err, errNotEnough)
		r.mu.Unlock()

		if ctx.Err() != nil {
			return true
		}
		count := r.tried[t].count + 1
		wait := backoff.Policy{Initial: firstWait, Max: lastWait}.Delay(count)
		r.tried[t] = attempt{time.Now().Add(max(wait, gapPause*time.Since(begun))), count, alive}
	}
	return len(tasks) > 0
}

// reports has the losses that other nodes have reported, and the time ranges that were repaired since. All replicas report
// an import that this node has missed, and one comparison is enough for all of them.
type reports struct {
	losses   map[placement.NodeID]placement.HintLoss
	repaired []series.Span
}

// losses asks the nodes that have reported gaps for their losses.
func (r *Repairer) losses(ctx context.Context, tasks []task) map[placement.NodeID]placement.HintLoss {
	losses := map[placement.NodeID]placement.HintLoss{}
	for _, t := range tasks {
		if l, some, err := r.loss(ctx, t.teller); err != nil {
			r.failed(ctx, "a gap", err)
		} else if some {
			losses[t.teller] = l
		}
	}
	return losses
}

// repairGap repairs and closes a gap if possible. If the gap has changed meanwhile, it remains open.
func (r *Repairer) repairGap(ctx context.Context, t task, reported *reports) error {
	if t.teller == (placement.NodeID{}) {
		g, ok := r.gap(t)
		if !ok {
			return nil
		}

		// The intact shards of a corrupt part would compare as equal, and then be deleted with it.
		for _, part := range g.Parts {
			if err := r.opts.Replica.Quarantine(part); err != nil {
				return fmt.Errorf("quarantine part %s: %w", part, err)
			}
		}
		switch err := r.repairTimeRange(ctx, t); {
		case errors.Is(err, errAllLost):
			return r.writeOff(g)
		case err != nil:
			return err
		}
		return r.close(ctx, g)
	}
	l, some := reported.losses[t.teller]
	if !some {
		return nil
	}
	t.from, t.to = l.From, l.To
	if !slices.ContainsFunc(reported.repaired, func(s series.Span) bool { return s.Mint <= l.From && l.To <= s.Maxt }) {
		if err := r.repairTimeRange(ctx, t); err != nil {
			return err
		}
		reported.repaired = append(reported.repaired, series.Span{Mint: l.From, Maxt: l.To})
	}
	if err := r.repaired(ctx, t.teller, l); err != nil {
		return err
	}
	r.closed(t)
	return nil
}

// gap returns this node's gap for a task.
func (r *Repairer) gap(t task) (Gap, bool) {
	for _, g := range r.Gaps() {
		if g.From == t.from && g.To == t.to && g.Forgot == t.forgot {
			return g, true
		}
	}
	return Gap{}, false
}

// close deletes a gap of this node, unless it has changed.
func (r *Repairer) close(ctx context.Context, g Gap) error {
	if len(g.Parts) > 0 {
		if err := r.opts.Replica.DropParts(ctx, g.Parts); err != nil {
			return err
		}
	}
	r.closed(taskOf(g))
	return r.update(func(s *state) {
		s.Gaps = slices.DeleteFunc(slices.Clone(s.Gaps), func(o Gap) bool { return equalGaps(o, g) })
	})
}

func (r *Repairer) closed(t task) {
	r.metrics.closed.Inc()
	r.opts.Logger.Info("Repaired a gap of this node", "from", time.UnixMilli(t.from).UTC(), "to", time.UnixMilli(t.to).UTC(),
		"node", t.teller)
}

var errNotEnough = errors.New("too few of the other replicas could be compared")

// errAllLost means that no replica of any of this node's shards is certain to have the samples that it has lost.
var errAllLost = errors.New("the other replicas have lost samples too")

// repairTimeRange copies everything that other replicas have of a time range, and returns nil if that is certain to be
// complete. If too few replicas can be compared, it still copies what they have.
func (r *Repairer) repairTimeRange(ctx context.Context, t task) error {
	now := r.opts.Clock.Now()
	mint, maxt := reach(t.from, t.to, r.opts.Store.KeptFrom(now), now)
	defer r.take(t, mint, maxt)()
	var lacking error
	report := lossReport{Repairer: r}
	for days := int64(1); maxt >= mint; { // The latest days are first.
		due := series.Span{Mint: max(mint, floor(maxt, dayMillis)-(days-1)*dayMillis), Maxt: maxt}
		next := r.layoutOf(ctx, r.opts.Cluster.Placement(), due).lastPeriod(due, series.Span{Mint: mint, Maxt: maxt})
		begin := next.Mint
		m, some, err := r.repairPeriod(ctx, next, t.forgot, func(share float64) { r.come(mint, begin, maxt, share) })
		if err == nil {
			err = report.add(ctx, m, next.Span, t.forgot)
		}
		switch {
		case errors.Is(err, errDifferent):
			days = 1
			continue
		case errors.Is(err, errNotEnough):
			lacking = err
		case err != nil:
			return fmt.Errorf("%s: %w", time.UnixMilli(begin).UTC().Format(time.DateOnly), err)
		case t.forgot && begin > mint && report.coversAll():
			return errAllLost
		}
		days = min(2*days, maxDays)
		if some {
			days = 1
		}
		maxt = begin - 1
	}
	return lacking
}

// errDifferent means that several days differ, and must be compared one by one.
var errDifferent = errors.New("the replicas differ")

// repairPeriod is repairTimeRange for one period. It returns the comparisons and whether any node has samples, and calls done
// with the finished share after each step.
func (r *Repairer) repairPeriod(ctx context.Context, of period, forgot bool, done func(share float64)) (_ met, some bool, err error) {
	p := r.opts.Cluster.Placement()
	all, m := own(p, r.opts.Self), met{}
	for left := all; len(left) > 0; {
		q := r.nextStep(&of, p.Bits, left)
		n := q.Shards.Len()
		c := comparison{Repairer: r, placement: p, request: q, kind: of.kind, met: m}
		begun := time.Now()
		c.run(ctx)
		if c.err != nil {
			return nil, false, c.err
		}
		if of.kind == emptyDays && c.different {
			return nil, true, errDifferent
		}
		some = some || c.some
		r.stepped(&of, n, time.Since(begun))
		left = left[n:]
		done(1 - float64(len(left))/float64(len(all)))
	}
	return m, some, r.judge(m, all, forgot)
}

// judge returns an error if the comparisons were not enough according to the present placement.
func (r *Repairer) judge(m met, compared []series.Shard, forgot bool) error {
	now := r.opts.Cluster.Placement()
	shards := own(now, r.opts.Self)
	if slices.ContainsFunc(shards, func(s series.Shard) bool { return !slices.Contains(compared, s) }) {
		return errNotEnough
	}
	switch {
	case !m.all(now, r.opts.Self, r.opts.Cluster.Alive, shards):
		return errNotEnough
	case m.enough(now, r.opts.Self, shards, forgot):
		return nil
	case !m.all(now, r.opts.Self, everybody, shards):
		return errNotEnough
	}
	return nil // No node has more.
}
