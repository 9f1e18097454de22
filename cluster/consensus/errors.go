package consensus

import (
	"errors"
	"sync"
)

// Errors that callers tell apart.
var (
	// ErrNoLeader is returned when no leader has accepted the proposal in time. It is not applied.
	ErrNoLeader = errors.New("no leader")
	// ErrLost is returned when a leader has accepted a proposal, but its result is unknown. The command may have been
	// applied, or may still be. The caller must check.
	ErrLost = errors.New("outcome of the proposal is unknown")
	// ErrTooLarge is returned for a command above Options.MaxCommandBytes and a snapshot above
	// Options.MaxSnapshotBytes.
	ErrTooLarge = errors.New("too large for the Raft log")
	// ErrBusy is returned while Options.MaxProposals are in progress. The proposal is not applied.
	ErrBusy = errors.New("too many Raft proposals in progress")
	// ErrUnknownState is returned for a state that this node does not have.
	ErrUnknownState = errors.New("unknown state")
	// ErrBootstrapped is returned by Bootstrap if the group exists already.
	ErrBootstrapped = errors.New("already bootstrapped")
	// ErrNotLeader is returned by SetServers if another node is the leader, or becomes it meanwhile.
	ErrNotLeader = errors.New("not the leader")
	// ErrClosed is returned before Run, and after it has ended.
	ErrClosed = errors.New("the Raft group is not running")
	// ErrOutdated is returned by Run if the Raft group was replaced (see Refound) and this node still belongs to the
	// old one. The next Open discards the old Raft state, and the new leader sends the new one.
	ErrOutdated = errors.New("the Raft group was replaced without this node: restart it to join the new one")
	// ErrDamaged is returned by Open for a corrupt store. The node must be removed from the cluster, and added again
	// with an empty data directory.
	ErrDamaged = errors.New("the Raft store is corrupt: remove the node from the cluster, and start it with an empty data directory")
)

// failure is the first error that stops the group.
type failure struct {
	once sync.Once
	err  error         // set before done is closed
	done chan struct{} // closed by the first fail
}

func newFailure() *failure { return &failure{done: make(chan struct{})} }

func (f *failure) fail(err error) {
	f.once.Do(func() {
		f.err = err
		close(f.done)
	})
}

// get returns the error, or nil as long as there is none.
func (f *failure) get() error {
	select {
	case <-f.done:
		return f.err
	default:
		return nil
	}
}
