package lists

import (
	"context"
	"crypto/rand"
	"errors"
	"time"
)

const (
	// firstBarrierRetry is the time after which a barrier is proposed again. A follower learns of a commit with the next entry, and
	// in an idle cluster only after up to a second.
	firstBarrierRetry = 10 * time.Millisecond
	// barrierRetry is the time between further attempts. A node that is far behind may get a barrier only in a snapshot.
	barrierRetry = time.Second
)

var errBehind = errors.New("this node has not received the latest series lists of pushed groups")

// CatchUp returns once this node's state has all changes that were committed before the call.
//
// Proposals are applied in order. So it removes a group that does not exist, which changes nothing in any release, and waits until
// that has been applied here.
func (l *Lists) CatchUp(ctx context.Context, local *State) error {
	ctx, cancel := context.WithTimeoutCause(ctx, proposeTime, errBehind)
	defer cancel()
	name := rand.Text()
	reached, forget := local.watch(name)
	defer forget()

	for retry := firstBarrierRetry; ; retry = barrierRetry {
		if err := l.Put(ctx, name, nil); err != nil {
			return err
		}
		select {
		case <-reached:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(retry):
		}
	}
}

// watch returns a channel that is closed when a command for a group is applied.
func (s *State) watch(group string) (reached <-chan struct{}, forget func()) {
	barrier := make(chan struct{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.barriers[group] = barrier
	return barrier, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.mu.barriers, group)
	}
}
