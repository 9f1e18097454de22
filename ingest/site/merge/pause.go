package merge

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// leaseDuration is how long a pause outlasts a node that crashes.
	leaseDuration = 30 * time.Second
	renewInterval = leaseDuration / 3
	// drainTime lets all nodes learn of a pause, and their last repeats become visible.
	drainTime = 2 * time.Second
	// settleTime lets all nodes learn by gossip which replicas have applied the corrections. Until then, a query may also read
	// one that has missed them.
	settleTime = 3 * time.Second
	// pollInterval is how often a waiting rule checks whether a pause is over.
	pollInterval = 100 * time.Millisecond
)

// duringPause calls change while the rules and the repeats of all nodes wait. The caller holds the turn.
func (m *Merger) duringPause(ctx context.Context, change func(context.Context) error) (err error) {
	// Rules and repeats get at least half of the time.
	if !backoff.Sleep(ctx, max(0, time.Until(m.nextPause))) {
		return context.Cause(ctx)
	}
	holder, began := rand.Text(), time.Now()
	defer func() {
		releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTime)
		defer cancel()
		err = errors.Join(err, m.lease(releasing, holder, 0))
		m.nextPause = time.Now().Add(time.Since(began))
	}()
	if err := m.lease(ctx, holder, leaseDuration); err != nil {
		return err
	}

	var renewals sync.WaitGroup
	defer renewals.Wait()
	held, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	renewals.Go(func() {
		for backoff.Sleep(held, renewInterval) {
			if err := m.lease(ctx, holder, leaseDuration); err != nil {
				stop(err)
			}
		}
	})

	if !backoff.Sleep(held, drainTime) {
		return context.Cause(held)
	}
	if err := change(held); err != nil {
		return err
	}
	backoff.Sleep(held, settleTime)
	return context.Cause(held)
}

// lease takes or renews a lease, or releases it if the duration is 0.
func (m *Merger) lease(ctx context.Context, holder string, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, renewInterval)
	defer cancel()

	now := m.opts.State.Clock.Now()
	encoded, err := json.Marshal(command{Version: stateVersion, Holder: holder, At: now.UnixMilli(), Until: now.Add(d).UnixMilli()})
	if err == nil {
		_, err = m.opts.Propose(ctx, StateName, encoded)
	}
	if err != nil {
		return fmt.Errorf("commit the pause of rules and repeats: %w", err)
	}
	return nil
}

// BetweenPauses calls read when there is no pause, and again if one has begun meanwhile. It returns false if ctx ends first.
func (s *State) BetweenPauses(ctx context.Context, read func()) bool {
	for {
		if paused, before := s.Paused(); !paused {
			read()
			if _, after := s.Paused(); after == before {
				return true
			}
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return false
		}
	}
}
