package consensus

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// inbox passes the requests of other nodes to Raft's main goroutine, heartbeats included.
//
// By default hashicorp/raft handles a heartbeat in the goroutine of its connection, so that a slow disk does not delay it. But
// a heartbeat may change the term, and nothing orders that with the main goroutine. The term can go back, or a leader can
// write entries with the term of another one: https://github.com/hashicorp/raft/issues/695.
type inbox struct {
	requests chan raft.RPC
	ended    <-chan struct{}
	term     func() (uint64, error) // returns the term on disk
	abstains func() bool            // may be nil
	patience time.Duration          // how long a heartbeat waits for the main goroutine
}

var errLogLost = errors.New("this node has lost its Raft log, and does not vote until a leader has sent it")

func asksForVote(rpc raft.RPC) bool {
	switch rpc.Command.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest:
		return true
	}
	return false
}

// forward passes on requests until the group ends.
func (in *inbox) forward(from <-chan raft.RPC) {
	for {
		select {
		case rpc := <-from:
			if asksForVote(rpc) && in.abstains != nil && in.abstains() {
				rpc.Respond(nil, errLogLost)
				continue
			}
			in.pass(rpc, nil)
		case <-in.ended:
			return
		}
	}
}

// pass waits until Raft takes the request or the group ends. It returns false if the timeout comes first.
func (in *inbox) pass(rpc raft.RPC, timeout <-chan time.Time) bool {
	select {
	case in.requests <- rpc:
	case <-in.ended:
	case <-timeout:
		return false
	}
	return true
}

// heartbeat passes on a heartbeat. If Raft is busy, it answers one of the present term itself, since that changes nothing.
// Raft saves a newer term before it acts on it.
func (in *inbox) heartbeat(rpc raft.RPC) {
	if in.pass(rpc, time.After(in.patience)) {
		return
	}
	term, err := in.term()
	if ask, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && err == nil && ask.Term == term {
		rpc.Respond(accepted(ask), nil)
		return
	}
	in.pass(rpc, nil)
}
