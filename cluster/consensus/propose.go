package consensus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// Propose applies a command to a state on all nodes, and returns the leader's result. It waits for a leader until ctx
// is done. On a node that is not the leader, the command may be applied a little later.
//
// After ErrNoLeader, ErrBusy, ErrTooLarge, ErrUnknownState and ErrClosed, the command is not applied. After ErrLost it
// may be.
func (g *Group) Propose(ctx context.Context, state string, command []byte) (result []byte, err error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, longestProposal)
		defer cancel()
	}
	if err := g.check(state, command); err != nil {
		return nil, g.count(err)
	}
	for {
		changed := g.nextChange()
		leader, ok := g.Leader()
		switch {
		case ok && leader.ID == g.opts.ID:
			result, err = g.apply(ctx, appendCommand(nil, state, command))
			if err == nil || !errors.Is(err, ErrNoLeader) {
				return result, g.count(err)
			}
		case ok:
			result, err = g.forward(ctx, leader, state, command)
			if err == nil || !errors.Is(err, ErrNoLeader) { // The leader may be dead, and the next one not elected yet.
				return result, g.count(err)
			}
		}
		select {
		case <-changed:
		case <-time.After(g.opts.HeartbeatTimeout / 4): // A leader whose leadership transfer has failed continues without an event.
		case <-ctx.Done():
			return nil, g.count(fmt.Errorf("propose to %q: %w: %w", state, ErrNoLeader, context.Cause(ctx)))
		}
		if err := g.over(); err != nil {
			return nil, g.count(err)
		}
	}
}

func (g *Group) check(state string, command []byte) error {
	switch {
	case g.opts.States[state] == nil:
		return fmt.Errorf("%w %.80q", ErrUnknownState, state)
	case len(command) > g.opts.MaxCommandBytes:
		return fmt.Errorf("command for %q: %w: %d bytes", state, ErrTooLarge, len(command))
	}
	return nil
}

// over returns an error when the group has stopped.
func (g *Group) over() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.state == ended {
		return ErrClosed
	}
	return nil
}

func (g *Group) take() error {
	select {
	case g.places <- struct{}{}:
		return nil
	default:
		return ErrBusy
	}
}

// forward sends a proposal to the leader. After an error, the leader may have received it all the same.
func (g *Group) forward(ctx context.Context, leader Server, state string, command []byte) ([]byte, error) {
	if err := g.take(); err != nil {
		return nil, err
	}
	defer func() { <-g.places }()
	response, err := g.opts.Forward(ctx, leader, appendRequest(nil, propose, appendCommand(nil, state, command)))
	switch {
	case errors.Is(err, ErrNoLeader):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("forward to %s: %w: %w", leader.ID, ErrLost, err)
	}
	result, err := decodeResponse(response)
	if err != nil {
		return nil, fmt.Errorf("forward to %s: %w", leader.ID, err)
	}
	return result, nil
}

// apply applies a command on this node, the leader. After ErrNoLeader it is not applied.
func (g *Group) apply(ctx context.Context, command []byte) ([]byte, error) {
	if g.Halted() != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoLeader, errHalted)
	}
	if err := g.take(); err != nil {
		return nil, err
	}
	done := make(chan response, 1)
	err := g.spawn(func(r *raft.Raft) {
		a := g.responseOf(r.Apply(command, untilDeadline(ctx)))
		<-g.places // First, so that the caller can propose again as soon as it has the answer.
		done <- a
	})
	if err != nil {
		<-g.places
		return nil, err
	}
	select {
	case a := <-done:
		return a.data, a.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrLost, context.Cause(ctx))
	}
}

type response struct {
	data []byte
	err  error
}

// responseOf waits for the result of a command.
func (g *Group) responseOf(f raft.ApplyFuture) response {
	if err := g.awaitCommit(f); err != nil {
		return response{err: outcome(err)}
	}
	switch v := f.Response().(type) {
	case result:
		return response{data: v}
	default:
		return response{err: fmt.Errorf("%w: %v", ErrLost, v)}
	}
}

// untilDeadline returns the time left, and at least 1 ms: for Raft, 0 means no limit.
func untilDeadline(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return longestProposal
	}
	return max(time.Until(deadline), time.Millisecond)
}

// outcome returns ErrNoLeader for errors after which the command is not applied, and ErrLost for all others.
func outcome(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	}
	return fmt.Errorf("%w: %w", ErrLost, err)
}

// count counts the result of a proposal, and returns err.
func (g *Group) count(err error) error {
	g.metrics.proposals.WithLabelValues(statusOf(err).String()).Inc()
	return err
}
