package sender

import (
	"encoding/json"
	"maps"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// Durations in milliseconds.
const (
	minute = int64(time.Minute / time.Millisecond)
	// rewind is how far before the cursor sending resumes if the writes since are unknown.
	rewind = 10 * minute
	// ahead is how far in the future there may be samples.
	ahead = 10 * minute
	// maxSkew is how far a writer's clock may be ahead before its samples count as coming from the future.
	maxSkew = minute / 4
	// maxRange is the longest time range of a task. It ends earlier at a gap of maxGap between due times.
	maxRange = 5 * minute
	maxGap   = minute
)

// checkpoint is what the leader commits with the cursor; see docs/internals/formats/follow.md. All times are in milliseconds.
type checkpoint struct {
	// Stamps identify the moment At in the logs of writes.
	Stamps feed.Stamps `json:"stamps"`
	At     int64       `json:"at"`
	// Known is the last time at which enough replicas of every shard responded.
	Known int64 `json:"known"`
	// Unanswered is the number of nodes that did not respond at At.
	Unanswered int `json:"unanswered,omitempty"`
	// Recent has the times of the last writes that were reported.
	Recent []series.Span `json:"recent,omitempty"`
	// Future is the newest time that was written more than maxSkew too early.
	Future int64 `json:"future,omitempty"`
	// Promoted is the time of the promotion that the queues follow.
	Promoted int64 `json:"promoted,omitempty"`
	// Queues are by the key of their destination.
	Queues map[string]queue `json:"queues,omitempty"`
	// Lost has the recent losses, the oldest first.
	Lost []Loss `json:"lost,omitempty"`
}

// queue is the progress of one destination. It is a value: its methods return new ones.
type queue struct {
	// Name is the shortened ID of the destination, and Variant that of its entry.
	Name    string `json:"name,omitempty"`
	Variant string `json:"variant,omitempty"`
	// Start is the oldest timestamp that the destination may get.
	Start int64 `json:"start"`
	// Backlog has the times that are due. Changed ones have been written; doubtful ones may have been.
	Backlog feed.Backlog `json:"backlog,omitempty"`
	// Sent is the newest timestamp that may have been sent.
	Sent int64 `json:"sent"`
	// CaughtUp is the last time at which nothing was due.
	CaughtUp int64 `json:"caught_up"`
	// Expired is the time before which due times have been reported as lost, although they are within the retention.
	Expired int64 `json:"expired,omitempty"`
	// Discard is when the queue is removed. It is zero while a node lists the destination.
	Discard int64 `json:"discard,omitempty"`
}

func checkpointOf(cursor feed.Checkpointed) (c checkpoint) {
	if json.Unmarshal(cursor.Checkpoint, &c) != nil { // It is empty before the first destination.
		c = checkpoint{}
	}
	if c.Queues == nil {
		c.Queues = map[string]queue{}
	}
	return c
}

// learn returns the checkpoint after a report of writes, and the times that the report makes due.
func (c checkpoint) learn(r feed.Changed, now int64) (checkpoint, feed.Backlog) {
	var due feed.Backlog
	add := func(s series.Span) { due = due.With(feed.BacklogRange{Span: s, Changed: feed.AllPartitions()}) }
	written := union(r.Spans)
	for _, s := range written {
		if add(s); s.Maxt > now+maxSkew {
			c.Future = max(c.Future, min(s.Maxt, now+ahead))
		}
	}
	switch {
	case untracked(r):
		due = due.With(feed.BacklogRange{Mint: c.Known - rewind, Maxt: now + ahead, Unverified: feed.AllPartitions()})
		// Writers move forward in time, so what is unknown probably follows what they wrote last.
		add(series.Span{Mint: c.At, Maxt: now + ahead})
		for _, s := range c.Recent {
			add(series.Span{Mint: s.Mint, Maxt: min(s.Maxt+rewind, now+ahead)})
		}
	case anyRestarted(c.Stamps, r.Stamps) || len(r.Unanswered) > c.Unanswered:
		// That node may have been read just before it received a write that other nodes had already reported.
		for _, s := range c.Recent {
			add(s)
		}
	}
	c.Stamps, c.At, c.Unanswered = maps.Clone(r.Stamps), now, len(r.Unanswered)
	if !r.Postponed || c.Known == 0 {
		c.Known = now
	}
	if len(written) > 0 {
		c.Recent = written
	}
	return c, due
}

// untracked reports whether writes are missing from a report for good. That takes damaged, lost or rolled-back disks.
func untracked(r feed.Changed) bool { return !r.Complete && (r.Restarted || !r.Postponed) }

// anyRestarted reports whether a node has restarted between two reports.
func anyRestarted(before, after feed.Stamps) bool {
	for id, old := range before {
		if now, ok := after[id]; ok && now.Life != old.Life {
			return true
		}
	}
	return false
}

// union returns a bounded number of sorted, disjoint ranges that cover spans.
func union(spans []series.Span) (all []series.Span) {
	var b feed.Backlog
	for _, s := range spans {
		b = b.With(feed.BacklogRange{Span: s, Changed: feed.AllPartitions()}).Limit()
	}
	for _, r := range b {
		all = append(all, r.Span)
	}
	return all
}

// newQueue returns the queue of a destination that begins at start.
func newQueue(start, now int64) queue {
	q := queue{Start: start, Sent: start - 1, CaughtUp: start}
	return q.with(feed.Backlog{{Mint: start, Maxt: now + ahead, Changed: feed.AllPartitions()}})
}

// with adds due times.
func (q queue) with(due feed.Backlog) queue {
	for _, r := range due {
		r.Mint = max(r.Mint, q.Start)
		q.Backlog = q.Backlog.With(r)
	}
	q.Backlog = q.Backlog.Limit()
	return q
}

// begin plans the next task, without the partitions in skip. It returns false if nothing else is due.
func (q queue) begin(skip feed.Partitions, now int64) (_ queue, t task, ok bool) {
	t = task{Start: q.Start, Sent: q.Sent}
	for _, r := range q.Backlog {
		parts := r.Partitions().Without(skip)
		if parts.Empty() {
			continue
		}
		if !ok {
			t.Mint, ok = r.Mint, true
		} else if r.Mint-t.Maxt > maxGap || r.Mint-t.Mint >= maxRange {
			break
		}
		t.Maxt, t.Partitions = min(r.Maxt, t.Mint+maxRange-1), t.Partitions.With(parts)
	}
	if ok {
		t.Settled = q.settled(series.Span{Mint: t.Mint, Maxt: min(t.Maxt+maxGap, q.Sent)})
		// A range may reach far into the future, where there is hardly ever a sample.
		q.Sent = max(q.Sent, min(t.Maxt, now+minute))
	}
	return q, t, ok
}

// settled returns the times of a range that are not due in any partition.
func (q queue) settled(within series.Span) (spans []series.Span) {
	rest := feed.Backlog{}.With(feed.BacklogRange{Span: within, Changed: feed.AllPartitions()})
	for _, due := range q.Backlog {
		rest = rest.Without(feed.TimeRange{Span: due.Span, Partitions: feed.AllPartitions()})
	}
	for _, r := range rest {
		spans = append(spans, r.Span)
	}
	return spans
}

// lag returns for how long the oldest due sample has been waiting, at most. at is the time of the last report of writes.
func (q queue) lag(at, now int64) time.Duration {
	if len(q.Backlog) > 0 {
		at = min(at, max(q.CaughtUp, q.Backlog[0].Mint))
	}
	return time.Duration(max(now-at, 0)) * time.Millisecond
}
