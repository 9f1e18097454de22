package lists

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// proposeTime is the timeout of a proposal.
	proposeTime = 8 * time.Second
	// maxRound is the approximate maximum size of a command.
	maxRound = 1 << 20
)

// Errors of Put and Replace.
var (
	// ErrFull is returned if all lists together would exceed RaisedMaxBytes.
	ErrFull = errors.New("the series lists of all pushed groups have reached the limit of a cluster; delete unused groups")
	// ErrChanged is returned by Replace if the group has another list than the caller knows.
	ErrChanged = errors.New("another node has changed the series of this group")
)

// Options of Lists.
type Options struct {
	// Propose applies a command to the State on all nodes, and returns the result of Apply.
	Propose func(ctx context.Context, command []byte) (result []byte, err error)
}

// Lists changes the State of all nodes. Changes that arrive during a proposal are batched in the next one.
type Lists struct {
	opts Options
	turn chan struct{} // capacity 1: held while proposing

	mu struct {
		sync.Mutex
		rounds []*round // waiting
	}
}

// round is a batch of changes.
type round struct {
	entries    []entry     // Entries without a group were withdrawn.
	conditions []condition // of each entry
	bytes      int
	done       chan struct{}
	became     []status
	err        error
}

// New returns Lists.
func New(opts Options) *Lists { return &Lists{opts: opts, turn: make(chan struct{}, 1)} }

// Put replaces the list of a group; an empty one removes the group. When it returns without an error a quorum has it on
// disk. After an error the change may have been applied, but it will not be applied later.
func (l *Lists) Put(ctx context.Context, group string, list []byte) error {
	return l.put(ctx, entry{group, list}, condition{})
}

// Replace is Put if the group's list has the given Checksum, and otherwise returns ErrChanged. While ownership moves, two nodes may
// write the list of a group, and each would drop the series that only the other has.
func (l *Lists) Replace(ctx context.Context, group string, list []byte, old uint64) error {
	return l.put(ctx, entry{group, list}, condition{set: true, checksum: old})
}

func (l *Lists) put(ctx context.Context, e entry, c condition) error {
	if e.group == "" {
		return errFormat
	}
	r, i := l.join(e, c)
	select {
	case <-r.done:
		return r.result(i)
	case <-ctx.Done():
		l.withdraw(r, i)
		return context.Cause(ctx)
	case l.turn <- struct{}{}:
	}
	defer func() { <-l.turn }()
	for {
		select {
		case <-r.done:
			return r.result(i)
		default:
			l.propose(ctx)
		}
	}
}

// join adds an entry to the last batch that has room, and returns its index there.
func (l *Lists) join(e entry, c condition) (r *round, at int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	size := sizeOf(e.group, e.list)
	if n := len(l.mu.rounds); n > 0 && l.mu.rounds[n-1].bytes+size <= maxRound {
		r = l.mu.rounds[n-1]
	} else {
		r = &round{done: make(chan struct{})}
		l.mu.rounds = append(l.mu.rounds, r)
	}
	r.entries, r.conditions, r.bytes = append(r.entries, e), append(r.conditions, c), r.bytes+size
	return r, len(r.entries) - 1
}

// withdraw removes an entry that was not proposed yet: applied later, it could overwrite a newer one.
func (l *Lists) withdraw(r *round, i int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.mu.rounds, r) {
		r.entries[i] = entry{}
	}
}

// propose proposes the next batch, even if its callers are gone.
func (l *Lists) propose(ctx context.Context) {
	l.mu.Lock()
	r := l.mu.rounds[0]
	l.mu.rounds = l.mu.rounds[1:]
	l.mu.Unlock()
	defer close(r.done)
	entries := slices.DeleteFunc(slices.Clone(r.entries), func(e entry) bool { return e.group == "" })
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), proposeTime)
	defer cancel()
	command := appendEntries(make([]byte, 0, r.bytes+16), comparingVersion, len(entries), slices.Values(entries))
	for i, e := range r.entries {
		if e.group != "" {
			command = r.conditions[i].append(command)
		}
	}
	answer, err := l.opts.Propose(ctx, command)
	if err != nil {
		r.err = fmt.Errorf("replicate the series lists of pushed groups: %w", err)
		return
	}
	if len(answer) != 1+len(entries) || answer[0] != version {
		r.err = fmt.Errorf("replicate the series lists of pushed groups: %w: unexpected answer %x", errFormat, answer[:min(len(answer), 8)])
		return
	}
	r.became = make([]status, len(r.entries))
	answer = answer[1:]
	for i, e := range r.entries {
		if e.group != "" {
			r.became[i], answer = status(answer[0]), answer[1:]
		}
	}
}

func (r *round) result(i int) error {
	switch {
	case r.err != nil:
		return r.err
	case r.became[i] == full:
		return ErrFull
	case r.became[i] == changed:
		return ErrChanged
	case r.became[i] != taken:
		return errFormat
	}
	return nil
}
