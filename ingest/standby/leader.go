package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/remote"
)

const (
	// retryAfter is the time after a failure before the primary is asked again.
	retryAfter = 5 * time.Second
	// hurryInterval is the time between two rounds with Target.Hurry.
	hurryInterval = time.Second
	// outdatedDelay gives this node the time to learn of a cursor that somebody else has committed.
	outdatedDelay = 50 * time.Millisecond
)

// leader owns the cursor, carries out deletions, mirrors the catalog, and hands out tasks. A single goroutine uses it.
type leader struct {
	*Follower
	team     *team
	failover remote.Failover

	plan  plan
	dirty bool  // The plan's cursor has progress that is not committed.
	wave  *wave // nil if none is running
	// nextRound and nextWave are when they are due.
	nextRound, nextWave time.Time

	// These describe the last round. polled is set if it has read the newest samples, and its cursor still counts.
	target       Target
	peer         *Peer
	began, ended time.Time
	polled       bool

	roundErr, waveErr, mirrorErr error
	failingSince                 time.Time // zero while rounds succeed
	announced                    bool      // It was logged that this node leads.

	// roundTime is began by the cluster's time.
	roundTime time.Time
}

func newLeader(f *Follower) *leader {
	return &leader{Follower: f, team: newTeam(f), plan: newPlan(f.opts.State.Cursor())}
}

// run starts rounds when they are due, and waves between them, until ctx ends or the replication is paused.
func (l *leader) run(ctx context.Context) {
	defer l.cancelWave()
	select {
	case <-l.changed: // The first round uses the current settings anyway.
	default:
	}

	for ctx.Err() == nil {
		target, err := l.currentTarget()
		if errors.Is(err, ErrPaused) {
			return
		}
		if l.opts.State.Cursor().Number > l.plan.cursor.Number {
			l.reset()
			l.nextRound = time.Time{}
		}

		if l.roundIsDue(target) {
			l.target, l.began, l.roundTime = target, time.Now(), l.opts.Clock.Now()
			if err == nil {
				err = l.round(ctx)
			}
			l.endRound(ctx, err)
		}
		if l.polled && err == nil {
			l.continueBacklog(ctx)
		}

		l.publish()
		l.wait(ctx)
	}
}

func (l *leader) roundIsDue(target Target) bool {
	return !time.Now().Before(l.nextRound) || target.Hurry && time.Since(l.ended) >= hurryInterval
}

// wait returns when there may be something to do.
func (l *leader) wait(ctx context.Context) {
	timeout := min(leadEvery, time.Until(l.nextRound))
	for _, at := range []time.Time{l.nextWave, l.plan.nextComparison} {
		if left := time.Until(at); left > 0 {
			timeout = min(timeout, left)
		}
	}
	var waveDone <-chan struct{}
	if l.wave != nil {
		waveDone = l.wave.done
	}

	select {
	case <-waveDone:
		l.finishWave()
	case <-l.changed:
		l.nextRound = time.Time{}
	case <-time.After(timeout):
	case <-ctx.Done():
	}
}

// round asks for changes, has the nodes read the newest samples, and mirrors the catalog.
func (l *leader) round(ctx context.Context) error {
	settings := *l.settings.Load()
	settings.URLs = l.target.URLs
	l.peer = l.newPeer(settings, l.target.Takeover)
	l.peer.failover = &l.failover

	changes, deletions, err := l.peer.Changes(ctx, l.plan.cursor.Stamp)
	if err != nil {
		return err
	}
	rechecked, err := l.recheckAfterLoss(ctx, changes)
	if err != nil {
		return err
	}
	if err := l.delete(ctx, deletions); err != nil {
		return err
	}

	// Samples that were written after a deletion may have been copied before it was repeated here.
	for _, d := range deletions {
		changes.Unverified = append(changes.Unverified, d.Span)
	}
	retention := l.opts.Retention()
	l.plan.learn(func(c Cursor) Cursor {
		c = c.withDeltas()
		c.Rechecked = rechecked
		c.MissedDeletions = c.MissedDeletions || l.peer.MissedDeletions()
		return c.Learn(changes, l.roundTime, retention)
	})
	l.recordLosses()

	// The cursor is committed after a failure too, since its backlog has what is left.
	err = l.readNewest(ctx)
	if err := errors.Join(err, l.commit(ctx)); err != nil {
		return err
	}
	return l.mirrorGroups(ctx)
}

// delete repeats deletions of the primary.
func (l *leader) delete(ctx context.Context, deletions []*feed.Deletion) error {
	if len(deletions) == 0 {
		return nil
	}

	// A running task may have read the samples before they were deleted, and would bring them back.
	l.finishWave()
	l.team.drain(ctx)

	for _, d := range deletions {
		if l.paused() {
			return ErrPaused
		}
		if err := l.opts.Delete(ctx, d); err != nil {
			return fmt.Errorf("delete what was deleted in the region: %w", err)
		}
	}
	return nil
}

// readNewest has all nodes read their shares of the last minutes. If some fail, the others get one chance to stand in.
func (l *leader) readNewest(ctx context.Context) error {
	retried := false
	for {
		newest := l.plan.newest()
		if len(newest) == 0 {
			return nil
		}

		tasks := l.team.assign(pollTask, newest, l.target)
		l.team.run(ctx, tasks)
		for _, a := range tasks {
			l.plan.apply(a.result)
		}

		othersLeft, err := l.team.review(tasks)
		if err != nil && (retried || !othersLeft) {
			return err
		}
		retried = retried || err != nil
	}
}

// commit commits the cursor. After a failure the leader starts again from the committed one, whichever that is.
func (l *leader) commit(ctx context.Context) error {
	if l.paused() {
		l.reset()
		return ErrPaused
	}
	l.plan.cursor.Number++
	l.dirty = false
	err := l.opts.State.Commit(ctx, l.opts.Propose, l.plan.cursor)
	if err != nil {
		l.reset()
	}
	return err
}

// reset drops all progress that is not committed.
func (l *leader) reset() {
	l.cancelWave()
	l.plan = newPlan(l.opts.State.Cursor())
	l.dirty, l.polled = false, false
}

// endRound records the outcome of a round, and schedules the next one.
func (l *leader) endRound(ctx context.Context, err error) {
	l.ended, l.polled = time.Now(), err == nil
	interval := l.settings.Load().Every
	switch {
	case ctx.Err() != nil, errors.Is(err, ErrPaused), errors.Is(err, feed.ErrOutdated):
		l.nextRound = l.ended.Add(outdatedDelay)
		return
	case l.target.Hurry:
		l.nextRound = l.ended.Add(hurryInterval)
	case err != nil:
		l.nextRound = l.ended.Add(min(retryAfter, interval))
	default:
		l.nextRound = l.began.Add(interval)
	}

	if len(l.plan.cursor.Backlog) == 0 {
		l.waveErr = nil
	}
	l.roundErr = err
	l.report(cmp.Or(err, l.waveErr))
}

// report counts a round, and logs when the primary can't be followed any more, or again.
func (l *leader) report(err error) {
	if err != nil {
		l.metrics.rounds.WithLabelValues("error").Inc()
		if l.failingSince.IsZero() {
			l.opts.Logger.Warn("Could not follow the region; retrying", "region", l.opts.Region, "err", err)
			l.failingSince = time.Now()
		}
		return
	}

	l.metrics.rounds.WithLabelValues("ok").Inc()
	switch {
	case !l.failingSince.IsZero():
		l.opts.Logger.Info("The region is followed again", "after", time.Since(l.failingSince).Round(time.Second))
	case !l.announced:
		l.opts.Logger.Info("This node replicates the region to this standby", "region", l.opts.Region)
	}
	l.failingSince, l.announced = time.Time{}, true
}

// publish updates what Follower.Err and Follower.CaughtUp return.
func (l *leader) publish() {
	err := cmp.Or(l.roundErr, l.waveErr, l.mirrorErr)
	l.err.Store(&err)
	if err == nil && l.polled && !l.dirty && len(l.plan.cursor.Backlog) == 0 {
		began := l.roundTime
		l.caughtUp.Store(&began)
	}
}
