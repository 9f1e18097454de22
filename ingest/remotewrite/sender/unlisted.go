package sender

import (
	"cmp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// unlistedTimeout is how long no live node of a cluster must list a destination before it counts as gone. Gossip may be late
	// after a restart.
	unlistedTimeout = 30 * time.Second
	// discardDelay is how long the queue of a destination is kept when that has gone, since a file may only have been left out.
	discardDelay = 24 * time.Hour
	// offKey is in the gossip of the nodes that have turned sending off.
	offKey = "remote_write.off"
)

// dropQueues removes the queues that no node has listed for a day, or at once if most have turned sending off.
func (l *leader) dropQueues(r *report) {
	reached := l.opts.Clock.Reached(l.opts.Now()).UnixMilli()
	for key, lane := range l.lanes {
		q := l.saved.Queues[key]
		switch {
		case len(l.listed[key]) > 0:
			lane.listedAt, lane.used, q.Discard = time.Now(), true, 0
		case !l.alone() && time.Since(lane.listedAt) < unlistedTimeout:
		case l.mostAreOff(), q.Discard != 0 && reached >= q.Discard:
			l.dropQueue(key, r)
			continue
		case q.Discard == 0:
			q.Discard = l.now() + discardDelay.Milliseconds()
			l.opts.Logger.Warn("A destination has gone from remote_write; its backlog is discarded in a day, unless it returns",
				"destination", q.Name, "due", time.UnixMilli(q.Discard).UTC())
		}
		l.saved.Queues[key] = q
	}
}

// announceOff tells the other nodes whether this one has turned sending off.
func (s *Sender) announceOff(off bool) {
	if s.off == off {
		return
	}
	var value []byte
	if off {
		value = []byte{1}
	}
	if err := s.opts.Peers.Publish(offKey, value); err != nil {
		s.opts.Logger.Error("Could not tell the cluster whether remote write is turned off", "err", err)
		return
	}
	s.off = off
}

func (l *leader) mostAreOff() bool {
	off := map[placement.NodeID]bool{}
	for _, entry := range l.opts.Peers.Published(offKey) {
		off[entry.Node] = true
	}
	return l.opts.Peers.IsMajority(func(id placement.NodeID) bool { return off[id] })
}

func (l *leader) dropQueue(key string, r *report) {
	q, lane := l.saved.Queues[key], l.lanes[key]
	if lane.cancel != nil {
		lane.cancel()
	}
	if !lane.used && r != nil { // It has gone at a restart, so the last writes before that were meant for it.
		_, due := l.saved.learn(r.Changed, r.at)
		q = q.with(due)
	}

	if len(q.Backlog) > 0 {
		l.lose(q, Removed, series.Span{Mint: q.Backlog[0].Mint, Maxt: l.now()})
	} else {
		l.opts.Logger.Info("Stopping remote write to a destination; later writes are not sent", "destination", q.Name,
			"until", time.UnixMilli(l.saved.At).UTC())
	}
	delete(l.lanes, key)
	delete(l.saved.Queues, key)
}

// Unlisted is the backlog of a destination that has gone from the configuration of all nodes.
type Unlisted struct {
	// Destination is the ID, possibly shortened. It is empty if an earlier release wrote the queue.
	Destination string
	// Since is the time of the oldest sample that is due, and Discard is when the backlog is given up.
	Since, Discard time.Time
}

// Unlisted returns the backlogs that are about to be discarded. They are the same on all nodes.
func (s *Sender) Unlisted() (all []Unlisted) {
	if s.opts.Secondary() { // The other site has taken over.
		return nil
	}
	for _, q := range s.checkpoint().Queues {
		if q.Discard != 0 && len(q.Backlog) > 0 {
			all = append(all, Unlisted{Destination: q.Name, Since: time.UnixMilli(q.Backlog[0].Mint), Discard: time.UnixMilli(q.Discard)})
		}
	}
	slices.SortFunc(all, func(a, b Unlisted) int { return cmp.Compare(a.Destination, b.Destination) })
	return all
}
