package sender

import (
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
)

// State says whether samples reach a destination.
type State string

// The states of a destination.
const (
	// Waiting means that sending has not begun.
	Waiting State = "waiting"
	Sending State = "sending"
	// Failing means that some node could not send or read its samples. They stay due.
	Failing State = "failing"
	// Unusable means that the entry is left out.
	Unusable State = "unusable"
)

// Status describes a destination of this node's configuration. Apart from Unusable, it is the same on all nodes.
type Status struct {
	ID string
	// URL has no credentials. It is empty if the entry could not be parsed.
	URL   string
	State State
	// Lag is for how long the oldest sample that is due has been waiting, at most.
	Lag time.Duration
	// Error explains every state but Sending.
	Error string
	// Rejection is why the receiver has refused samples for good in the last minutes.
	Rejection string
}

// Status returns the status of all entries, in their order.
func (s *Sender) Status() []Status {
	destinations := s.destinations()
	if len(destinations) == 0 {
		return nil
	}
	saved, listed, now := s.checkpoint(), gather(s.opts.Peers), s.now()
	all := make([]Status, len(destinations))
	for i, d := range destinations {
		status := &all[i]
		if status.ID = d.ID; d.Config != nil {
			status.URL = d.Config.RedactedURL()
		}
		q, begun := saved.Queues[d.key]
		switch {
		case d.Err != nil:
			status.State, status.Error = Unusable, d.Err.Error()
		case listed[d.key].own():
			status.State, status.Error = Unusable, client.ErrOwnCluster.Error()
		case !begun:
			status.State, status.Lag = Waiting, time.Duration(max(now-d.since, 0))*time.Millisecond
			status.Error = "the leader has not begun to send"
		default:
			status.State, status.Lag = Sending, q.lag(saved.At, now)
			s.explain(status, listed[d.key])
		}
	}
	return all
}

// checkpoint returns the committed checkpoint, which is read-only.
func (s *Sender) checkpoint() checkpoint {
	cursor := s.opts.State.Cursor()
	s.mu.Lock()
	defer s.mu.Unlock()
	if cursor.Number != s.mu.number {
		s.mu.checkpoint, s.mu.number = checkpointOf(cursor), cursor.Number
	}
	return s.mu.checkpoint
}

// explain adds what the nodes have published about a destination.
func (s *Sender) explain(status *Status, all listed) {
	for _, id := range all.nodes() {
		l := all[id]
		if l.Error != "" && status.Error == "" {
			if status.State, status.Error = Failing, l.Error; len(all) > 1 {
				status.Error = fmt.Sprintf("node %s: %s", peers.Name(s.opts.Peers, id), l.Error)
			}
		}
		if status.Rejection == "" {
			status.Rejection = l.Rejection
		}
	}
	if _, ok := s.opts.Peers.Leader(); !ok {
		status.State, status.Error = Failing, "the cluster has no leader"
	}
}
