package sender

import (
	"bytes"
	"context"
	"encoding/json"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// promotionWindow is how soon after a promotion a destination must be configured to continue where the primary stopped.
	promotionWindow = 5 * minute
	// firstStartWindow takes its place for a backlog that was handed over, if the cluster has sent nothing since. It may have been down.
	firstStartWindow = 24 * 60 * minute

	unsentVersion = 1
)

// Promotion describes when a standby became the primary.
type Promotion struct {
	// At is the time of the promotion in ms. It must be the same on all nodes.
	At int64
	// Active is set if the site has samples of its own, whose timestamps may differ from those of the former primary.
	Active bool
	// Newest returns the timestamp of the newest sample that the standby had replicated.
	Newest func(context.Context) (int64, error)
	// Handover returns the last result of the function Handover at the former primary, or nil if that is unknown.
	Handover func() json.RawMessage
}

// unsent is what a primary still has to send; see docs/internals/formats/remote-write.md.
type unsent struct {
	Version int `json:"version"`
	// Known and Recent are those of the checkpoint.
	Known  int64                  `json:"known"`
	Recent []series.Span          `json:"recent,omitempty"`
	Queues map[string]unsentQueue `json:"queues"`
}

// unsentQueue is the part of a queue that means something to another cluster.
type unsentQueue struct {
	Start    int64         `json:"start"`
	CaughtUp int64         `json:"caught_up"`
	Due      []series.Span `json:"due,omitempty"`
}

// Handover returns what is still to be sent, for a standby that may be promoted. It returns nil if there are no destinations.
func Handover(p *Progress) json.RawMessage {
	c := checkpointOf(p.Cursor())
	if len(c.Queues) == 0 {
		return nil
	}

	u := unsent{Version: unsentVersion, Known: c.Known, Recent: c.Recent, Queues: map[string]unsentQueue{}}
	for key, q := range c.Queues {
		var due []series.Span
		for _, r := range q.Backlog {
			due = append(due, r.Span)
		}
		u.Queues[key] = unsentQueue{Start: q.Start, CaughtUp: q.CaughtUp, Due: union(due)}
	}
	return bytes.TrimSpace(durable.Encode(u))
}

// unsent returns what the former primary still had to send. It has no queues if that is unknown.
func (p *Promotion) unsent() (u unsent) {
	if json.Unmarshal(p.Handover(), &u) != nil || u.Version != unsentVersion {
		return unsent{}
	}
	return u
}

// overlap returns how far before the former primary's last report sending resumes. A standby repeats the same samples, but those of
// an active site would be stored beside them.
func (p *Promotion) overlap() int64 {
	if p.Active {
		return maxSkew
	}
	return rewind
}

// queue continues one of the former primary's queues.
func (u unsent) queue(key string, p *Promotion, now int64) queue {
	former := u.Queues[key]

	// The writes after its last report are unknown. They are recent, or follow what lagging writers wrote last.
	due := append([]series.Span{{Mint: u.Known - p.overlap(), Maxt: now + ahead}}, former.Due...)
	for _, s := range u.Recent {
		due = append(due, series.Span{Mint: s.Mint, Maxt: min(s.Maxt+rewind, now+ahead)})
	}

	// It may have sent any part of that before it stopped.
	q := queue{Start: former.Start, Sent: p.At, CaughtUp: former.CaughtUp}
	for _, s := range due {
		q = q.with(feed.Backlog{{Span: s, Changed: feed.AllPartitions()}})
	}
	return q
}

// initialQueue returns the queue of a destination that has been configured since start.
func (l *leader) initialQueue(ctx context.Context, key string, start, now int64) (queue, error) {
	p := l.promotion
	if p == nil {
		return newQueue(start, now), nil
	}

	former := p.unsent()
	_, handedOver := former.Queues[key]
	window := promotionWindow
	if handedOver && l.saved.Promoted != p.At {
		window = firstStartWindow
	}
	switch {
	case start > p.At+window:
		return newQueue(start, now), nil
	case handedOver:
		return former.queue(key, p, now), nil
	}

	// The primary has sent an unknown part of the newest samples.
	newest, err := p.Newest(ctx)
	q := newQueue(newest-rewind, now)
	q.Sent, q.CaughtUp = p.At, p.At
	return q, err
}
