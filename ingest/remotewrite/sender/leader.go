package sender

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	// The leader asks for writes at the shortest batch_send_deadline, within these bounds.
	minInterval = 100 * time.Millisecond
	maxInterval = 30 * time.Second
	// commitTimeout bounds the commit of a cursor.
	commitTimeout = 15 * time.Second
	// avoidTimeout is how long a node gets no tasks after it has failed, if other nodes are left.
	avoidTimeout = 5 * time.Minute
)

// leader directs the sending for one term. Only one goroutine uses it.
type leader struct {
	*Sender
	promotion *Promotion // nil if there was none
	cursor    feed.Checkpointed
	saved     checkpoint
	lanes     map[string]*lane // for each queue
	listed    map[string]listed

	finished chan outcome
	running  sync.WaitGroup
}

// lane is what the leader knows about a queue beyond the checkpoint.
type lane struct {
	// cancel ends the task in flight; nil if there is none. meanwhile has the times that became due after it was planned.
	cancel    context.CancelFunc
	meanwhile feed.Backlog
	// skip has the partitions that wait for the next report of writes.
	skip feed.Partitions
	// owned has the partitions that each node was the last to be given.
	owned    map[placement.NodeID]feed.Partitions
	avoided  map[placement.NodeID]time.Time // until when
	listedAt time.Time
	// used is set once a node has listed the destination in this term.
	used bool
}

// report has the writes up to a time.
type report struct {
	feed.Changed
	at int64
}

// outcome has the results of all nodes for one time range.
type outcome struct {
	lane    *lane
	task    task
	shares  map[placement.NodeID]feed.Partitions
	results []peers.Response[result]
}

// lead directs the sending until this node no longer leads, nothing is left to do, or a commit fails. It calls committed after
// each commit.
func (s *Sender) lead(ctx context.Context, committed func()) error {
	l := &leader{Sender: s, promotion: s.opts.Promotion(), cursor: s.opts.State.Cursor(), lanes: map[string]*lane{}, finished: make(chan outcome)}
	l.saved = checkpointOf(l.cursor)
	if p := l.promotion; p != nil && p.At != l.saved.Promoted { // The other site has taken over these queues since.
		l.saved = checkpoint{Queues: map[string]queue{}}
	}
	for key := range l.saved.Queues {
		l.lanes[key] = newLane()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer l.running.Wait()
	defer cancel()
	poll, timer := time.NewTicker(pollInterval), time.NewTimer(0)
	defer poll.Stop()
	defer timer.Stop()
	var asked *report // waits for its samples to settle
	for s.leads() && s.hasWork() {
		select {
		case <-ctx.Done():
			return nil
		case <-poll.C:
			continue
		case <-s.wake:
			if asked == nil {
				timer.Reset(0)
			}
			continue
		case <-timer.C:
			s.publish()
			l.listed = gather(s.opts.Peers)
			if asked == nil {
				if asked = l.ask(ctx); asked != nil && l.settleTime() > 0 {
					timer.Reset(l.settleTime())
					continue
				}
			}
			l.learn(ctx, asked)
			asked = nil
			timer.Reset(max(l.interval()-l.settleTime(), 0))
		case o := <-l.finished:
			l.listed = gather(s.opts.Peers)
			l.finish(o)
		}
		planned := l.plan()
		if err := l.commit(ctx); err != nil {
			return err
		}
		committed()
		for _, o := range planned {
			l.start(ctx, o)
		}
	}
	return nil
}

func newLane() *lane {
	return &lane{owned: map[placement.NodeID]feed.Partitions{}, avoided: map[placement.NodeID]time.Time{}, listedAt: time.Now()}
}

// interval returns the time between reports of writes.
func (l *leader) interval() time.Duration {
	interval := maxInterval
	for _, all := range l.listed {
		for _, id := range all.usable() {
			interval = min(interval, all[id].Deadline)
		}
	}
	return max(interval, minInterval)
}

// settleTime returns how long after a report every replica that may be read has its samples.
func (l *leader) settleTime() time.Duration {
	if l.alone() {
		return 0
	}
	return feed.SettleTime
}

func (l *leader) alone() bool { return len(l.opts.Peers.Placement().Nodes) == 1 }

// ask returns the writes since the last report. It returns nil if no destination needs them, or no node has responded.
func (l *leader) ask(ctx context.Context) *report {
	if len(l.lanes) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(l.listed)), func(all listed) bool { return len(all.usable()) > 0 }) {
		return nil
	}
	now := l.now()
	written, err := l.opts.Written(ctx, l.saved.Stamps, nil)
	if err != nil { // The lag shows it.
		return nil
	}
	return &report{written, now}
}

// learn adds a report, which may be nil, to all queues, and adds and removes queues.
func (l *leader) learn(ctx context.Context, r *report) {
	l.saved.Lost = recent(l.saved.Lost, l.now())
	l.dropQueues(r)
	if r == nil {
		return
	}
	l.recordDoubts(r)
	var due feed.Backlog
	now := r.at
	l.saved, due = l.saved.learn(r.Changed, now)
	for key, q := range l.saved.Queues {
		lane := l.lanes[key]
		if lane.skip = (feed.Partitions{}); lane.cancel != nil {
			lane.meanwhile = queue{Start: q.Start, Backlog: lane.meanwhile}.with(due).Backlog
		}
		l.saved.Queues[key] = l.expire(key, q.with(due), now)
	}
	l.addQueues(ctx, now)
}

// addQueues adds the queues of new destinations.
func (l *leader) addQueues(ctx context.Context, now int64) {
	for key, all := range l.listed {
		if l.lanes[key] != nil || len(all.usable()) == 0 {
			continue
		}
		start := now
		for _, id := range all.usable() {
			start = min(start, all[id].Since)
		}
		q, err := l.initialQueue(ctx, key, start, now)
		if err != nil {
			l.opts.Logger.Warn("Could not find the newest replicated sample, from which remote write continues; retrying", "err", err)
			continue
		}
		l.saved.Queues[key], l.lanes[key] = q, newLane()
		l.lanes[key].used = true
		if d := find(l.destinations(), key); d != nil {
			d.logger.Info("Starting remote write to a new destination; older samples are not sent", "from", time.UnixMilli(q.Start).UTC())
		}
	}
	if p := l.promotion; p != nil {
		l.saved.Promoted = p.At
	}
}

// plan returns a task for each queue that has none in flight and something due.
func (l *leader) plan() (planned []outcome) {
	for key, q := range l.saved.Queues {
		lane := l.lanes[key]
		if d := find(l.destinations(), key); d != nil && d.Err == nil {
			q.Name, q.Variant = excerpt.Head(d.ID, maxNameBytes, "…"), d.Variant
		}
		if len(q.Backlog) == 0 {
			q.CaughtUp = l.saved.At
		}
		if nodes := lane.nodes(l.listed[key]); lane.cancel == nil && len(nodes) > 0 {
			var t task
			var due bool
			if q, t, due = q.begin(lane.skip, l.now()); due {
				t.Key, t.Stamps, t.Future, t.Lag = key, l.saved.Stamps, l.saved.Future, q.lag(l.saved.At, l.now())
				planned = append(planned, outcome{lane: lane, task: t, shares: divide(l.opts.Peers.Placement(), t.Partitions, nodes)})
			}
		}
		l.saved.Queues[key] = q
	}
	return planned
}

// nodes returns the nodes that get tasks.
func (n *lane) nodes(all listed) []placement.NodeID {
	maps.DeleteFunc(n.avoided, func(_ placement.NodeID, until time.Time) bool { return !time.Now().Before(until) })
	nodes := slices.DeleteFunc(all.usable(), func(id placement.NodeID) bool { _, avoided := n.avoided[id]; return avoided })
	if len(nodes) == 0 { // It is probably the receiver that fails.
		clear(n.avoided)
		return all.usable()
	}
	return nodes
}

// commit saves the checkpoint, unless it is unchanged. It fails if another leader has saved one.
func (l *leader) commit(ctx context.Context) (err error) {
	var text json.RawMessage
	if len(l.saved.Queues)+len(l.saved.Lost) > 0 {
		if text, err = json.Marshal(l.saved); err != nil {
			return err
		}
	}
	if slices.Equal(text, l.cursor.Checkpoint) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	l.cursor.Checkpoint = text
	l.cursor.Number++
	return l.opts.State.Commit(ctx, l.opts.Peers.Propose, l.cursor)
}

// start sends the nodes their shares of a task.
func (l *leader) start(term context.Context, o outcome) {
	tasks := map[placement.NodeID]task{}
	for id, parts := range o.shares {
		t := o.task
		t.Partitions, t.Taken = parts, parts.Without(o.lane.owned[id])
		tasks[id] = t
	}
	for id, parts := range o.lane.owned { // A node gets its share back when it has responded.
		o.lane.owned[id] = parts.Without(o.task.Partitions)
	}
	ctx, cancel := context.WithCancel(term)
	o.lane.cancel = cancel
	l.running.Go(func() {
		defer cancel()
		o.results = peers.AskAll(ctx, slices.Collect(maps.Keys(tasks)), func(ctx context.Context, id placement.NodeID) (result, error) {
			return l.assign(ctx, id, tasks[id])
		})
		select {
		case l.finished <- o:
		case <-term.Done():
		}
	})
}

// finish removes what was sent from the backlog.
func (l *leader) finish(o outcome) {
	lane := o.lane
	if l.lanes[o.task.Key] != lane {
		return
	}
	var done feed.Partitions
	var failed []placement.NodeID
	for _, r := range o.results {
		share := o.shares[r.Node]
		done, lane.skip = done.With(r.Value.Done.And(share)), lane.skip.With(r.Value.Postponed)
		if r.Err == nil {
			lane.owned[r.Node] = lane.owned[r.Node].With(share)
		}
		if !share.Without(r.Value.Done).Without(r.Value.Postponed).Empty() {
			failed = append(failed, r.Node)
		}
	}
	q := l.saved.Queues[o.task.Key]
	q.Backlog = q.Backlog.Without(feed.TimeRange{Span: o.task.Span, Partitions: done})
	if len(failed) > 0 {
		for _, id := range failed {
			lane.avoided[id] = time.Now().Add(avoidTimeout)
		}
		if done.Empty() {
			lane.skip = feed.AllPartitions()
		}
	}
	l.saved.Queues[o.task.Key] = q.with(lane.meanwhile)
	lane.cancel, lane.meanwhile = nil, nil
}
