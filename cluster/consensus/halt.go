package consensus

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/barograph-db/barograph/cluster/protocol"
)

// A state that panics, or can't read an entry or a snapshot, halts the group on this node. Skipping the entry could make nodes
// diverge, and ending the process would end all nodes, again after each restart. So the node applies nothing more, and stops
// exchanging Raft messages: to its users and to the other nodes, it has lost its quorum. It still completes handshakes, so that it
// learns when the group has been replaced (see bootstrap.go).

// StateError is the reason why a group has halted.
type StateError struct {
	State string
	// Index is that of the log entry; 0 for a snapshot.
	Index uint64
	Err   error
	stack []byte // of a panic
}

// Error names the state and the entry.
func (e *StateError) Error() string {
	if e.Index == 0 {
		return fmt.Sprintf("snapshot of state %q: %v", e.State, e.Err)
	}
	return fmt.Sprintf("apply entry %d to state %q: %v", e.Index, e.State, e.Err)
}

// Unwrap returns the cause.
func (e *StateError) Unwrap() error { return e.Err }

var errHalted = errors.New("a replicated state has failed on this node")

// guard calls a method of a state, and returns its error or panic as a *StateError. protocol.ErrTooNew is no fault of the state,
// and is returned as it is.
func guard(state string, index uint64, method func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = &StateError{State: state, Index: index, Err: fmt.Errorf("panic: %v", p), stack: debug.Stack()}
		}
	}()
	if err = method(); err == nil || errors.Is(err, protocol.ErrTooNew) {
		return err
	}
	return &StateError{State: state, Index: index, Err: err}
}

// Halted returns the reason why this node has stopped taking part in the group, or nil.
func (g *Group) Halted() *StateError { return g.halted.Load() }

func (g *Group) halt(cause *StateError) {
	if !g.halted.CompareAndSwap(nil, cause) {
		return
	}
	g.opts.Logger.Error("A replicated state has failed, so this node has left the Raft quorum. Writes and queries continue. See the problem raft-state-failed",
		"state", cause.State, "err", cause, "stack", string(cause.stack))
	g.layer.mu.Lock()
	g.layer.breakLocked()
	g.layer.mu.Unlock()
	poke(g.news)
}
