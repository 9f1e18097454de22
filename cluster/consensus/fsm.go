package consensus

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// fsm applies committed entries to the states. One goroutine at a time calls its methods: first the one that calls
// Open, then Raft's.
type fsm struct {
	states  map[string]State
	max     int // maximum size of a snapshot in bytes
	store   *store
	failure *failure
	changed func() // the servers may have changed
	halt    func(*StateError)

	// elected is the index of the last configuration that this node has applied. Raft has no method for it.
	elected  atomic.Uint64
	broken   error         // If set, nothing is applied any more.
	failed   []*StateError // the states that have failed before Raft runs, in order
	replayed uint64        // Open has applied the entries up to this one. Raft passes them again.
	seen     uint64        // the last entry that Raft has passed
}

// result of a command that was applied.
type result []byte

// open restores the states as they were when the node stopped. One that fails is left behind, so that the others are up to date.
func (f *fsm) open() error {
	m := f.store.snapshots.newest
	if m.meta != nil {
		data, err := f.store.readSnapshot(m)
		if err != nil {
			return err
		}
		if _, err := decodeStates(data); err != nil {
			return fmt.Errorf("%w: snapshot %s: %w", ErrDamaged, m.meta.ID, err)
		}
		if err := f.restoreEach(data); err != nil {
			return fmt.Errorf("restore snapshot %s: %w", m.meta.ID, err)
		}
	}
	last := f.store.applied.Load()
	if m.meta != nil {
		f.elected.Store(m.meta.ConfigurationIndex)
		f.replayed, f.seen = m.meta.Index, m.meta.Index
		f.store.applied.Store(max(last, m.meta.Index))
	}
	return f.replay(last)
}

// restoreEach restores the states that can read their part of a snapshot, before Raft runs.
func (f *fsm) restoreEach(data []byte) error {
	states, err := f.check(data)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(f.states)) {
		if err := f.setAside(f.restoreState(name, states[name])); err != nil {
			return err
		}
	}
	return nil
}

// setAside halts the group for the failure of a state before Raft runs. It returns any other error.
func (f *fsm) setAside(err error) error {
	failure, ok := errors.AsType[*StateError](err)
	if !ok {
		return err
	}
	f.failed = append(f.failed, failure)
	_ = f.breakDown(failure) // It returns its argument.
	return nil
}

// replay applies the log up to an entry, before Raft runs.
func (f *fsm) replay(last uint64) error {
	for i := max(f.replayed+1, f.store.log.first); f.store.log.first != 0 && i <= last; i++ {
		var l raft.Log
		if err := f.store.GetLog(i, &l); err != nil {
			return err
		}
		if l.Type == raft.LogCommand {
			_, err := f.perform(&l)
			if err = f.setAside(err); err != nil {
				return err
			}
		}
		f.replayed = i
	}
	return nil
}

// Apply implements raft.FSM. A command that can't be applied halts or stops the group, and all later commands
// return the same error.
func (f *fsm) Apply(l *raft.Log) any {
	f.seen = l.Index
	if l.Index <= f.replayed {
		return nil
	}
	if f.broken != nil {
		return f.broken
	}
	r, err := f.perform(l)
	if err == nil || errors.As(err, new(*StateError)) { // After a restart, the node tries a failed entry again, even without a leader.
		f.store.noteApplied(l.Index)
	}
	if err != nil {
		return f.breakDown(err)
	}
	return r
}

// breakDown halts the group if a state has failed, and otherwise stops it.
func (f *fsm) breakDown(err error) error {
	f.broken = err
	if failure, ok := errors.AsType[*StateError](err); ok {
		f.halt(failure)
	} else {
		f.failure.fail(err)
	}
	return err
}

func (f *fsm) perform(l *raft.Log) (result, error) {
	name, command, err := decodeCommand(l.Data)
	if err != nil {
		return nil, fmt.Errorf("apply entry %d: %w", l.Index, err)
	}
	state, ok := f.states[name]
	if !ok {
		return nil, fmt.Errorf("apply entry %d: %w %q: does another node run a newer version?", l.Index, ErrUnknownState, name)
	}
	if slices.ContainsFunc(f.failed, func(e *StateError) bool { return e.State == name }) {
		return nil, nil
	}

	var r result
	err = guard(name, l.Index, func() error {
		if err := state.Reads(command); err != nil {
			return err
		}
		r = state.Apply(command)
		return nil
	})
	return r, err
}

// StoreConfiguration implements raft.ConfigurationStore.
func (f *fsm) StoreConfiguration(index uint64, _ raft.Configuration) {
	f.seen = index
	f.elected.Store(index)
	if f.broken == nil {
		f.store.applied.Store(max(index, f.store.applied.Load()))
	}
	f.changed()
}

// Snapshot implements raft.FSM. While Raft still passes entries that Open has applied, the states are newer than Raft
// believes, and there is no snapshot.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.broken != nil {
		return nil, f.broken
	}
	if f.seen < f.replayed {
		return nil, raft.ErrNothingNewToSnapshot
	}
	data, err := f.freeze()
	if errors.As(err, new(*StateError)) {
		return nil, f.breakDown(err)
	}
	return data, err
}

func (f *fsm) snapshotState(name string) (data []byte, err error) {
	err = guard(name, 0, func() (err error) {
		data, err = f.states[name].Snapshot()
		return err
	})
	return data, err
}

func (f *fsm) restoreState(name string, data []byte) error {
	return guard(name, 0, func() error { return f.states[name].Restore(data) })
}

func (f *fsm) freeze() (frozen, error) {
	states := map[string][]byte{}
	total := 16
	for name := range f.states {
		data, err := f.snapshotState(name)
		if err != nil {
			return nil, err
		}
		if len(data) == 0 {
			continue // Older versions, which don't have this state, can read the snapshot.
		}
		if total += len(name) + len(data) + 16; total > f.max {
			return nil, fmt.Errorf("snapshot of %q: %w: more than %d bytes", name, ErrTooLarge, f.max)
		}
		states[name] = data
	}
	return frozen(appendStates(make([]byte, 0, total), states)), nil
}

// frozen is an encoded snapshot.
type frozen []byte

// Persist implements raft.FSMSnapshot.
func (f frozen) Persist(sink raft.SnapshotSink) error {
	_, err := sink.Write(f)
	return err
}

// Release implements raft.FSMSnapshot.
func (frozen) Release() {}

// Restore implements raft.FSM, for a snapshot from the leader.
func (f *fsm) Restore(r io.ReadCloser) error {
	data, err := io.ReadAll(io.LimitReader(r, int64(f.max)+1))
	if err == nil {
		err = f.restore(data)
	}
	if err != nil {
		return f.breakDown(fmt.Errorf("restore a snapshot from the leader: %w", err))
	}
	f.replayed = 0
	if list, err := f.store.List(); err == nil && len(list) > 0 {
		f.store.applied.Store(max(list[0].Index, f.store.applied.Load()))
		f.elected.Store(list[0].ConfigurationIndex)
	}
	f.changed()
	return nil
}

// check decodes a snapshot. A state that this node does not have comes from a newer version, and stops the group.
func (f *fsm) check(data []byte) (map[string][]byte, error) {
	states, err := decodeStates(data)
	if err != nil {
		return nil, err
	}
	for name := range states {
		if f.states[name] == nil {
			err := fmt.Errorf("snapshot: %w %q: does another node run a newer version?", ErrUnknownState, name)
			f.failure.fail(err)
			return nil, err
		}
	}
	return states, nil
}

// restore replaces all states, or none if there is an error.
func (f *fsm) restore(data []byte) error {
	states, err := f.check(data)
	if err != nil {
		return err
	}
	before := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(f.states)) {
		old, err := f.snapshotState(name)
		if err == nil {
			err = f.restoreState(name, states[name])
		}
		if err != nil {
			return errors.Join(err, f.undo(before))
		}
		before[name] = old
	}
	return nil
}

func (f *fsm) undo(before map[string][]byte) error {
	var errs []error
	for name, old := range before {
		if err := f.restoreState(name, old); err != nil {
			errs = append(errs, fmt.Errorf("put state %q back: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
