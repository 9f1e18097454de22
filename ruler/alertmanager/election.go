package alertmanager

import (
	"context"
	"errors"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// heartbeatInterval is the longest time between two steps of a dispatcher that has other nodes.
	heartbeatInterval = 2 * time.Second
	// takeoverTimeout is how long a dispatcher may commit nothing before another node replaces it.
	takeoverTimeout = 8 * time.Second
	// electionInterval is how often the other nodes check that.
	electionInterval = 250 * time.Millisecond
	// rolloutTimeout is how long a change of the files, even an invalid one, may take to reach all nodes without a takeover.
	rolloutTimeout = 45 * time.Second
	// majorityHeadStart is how long a node in the minority makes no claim after the election of a leader.
	majorityHeadStart = 2 * time.Second
)

// The ranks of dispatchers, from the best to the worst. One that sends nothing still keeps the alerts current, if there is no better one.
const (
	rankFit = iota
	// rankReloadFailed comes before rankOutvoted, or a broken file that reaches the majority would put the minority in charge.
	rankReloadFailed
	rankOutvoted
	rankUnfit
	rankUnfitOutvoted
	rankOff
)

func (a *Alertmanager) rank(s *setup, outvoted bool) int {
	switch fit := a.cluster.Fit(); {
	case s.Off:
		return rankOff
	case !fit && outvoted:
		return rankUnfitOutvoted
	case !fit:
		return rankUnfit
	case outvoted:
		return rankOutvoted
	case s.err != nil && time.Since(s.errChanged) >= rolloutTimeout:
		return rankReloadFailed
	}
	return rankFit
}

// claimRank is the rank with which this node challenges a dispatcher.
func (a *Alertmanager) claimRank(s *setup, outvoted bool) int {
	if time.Since(s.errChanged) < rolloutTimeout {
		return max(a.rank(s, outvoted), rankReloadFailed)
	}
	return a.rank(s, outvoted)
}

// shouldClaim reports whether this node should try to replace the dispatcher now.
func (a *Alertmanager) shouldClaim(watch *liveness) bool {
	s := a.setup.Load()
	m, dispatcher := a.countVotes(s), watch.seen
	if s.config == nil {
		return false
	}

	// The dispatcher's configuration may have won since its last step.
	if dispatcher.Rank == rankOutvoted && m.includes(dispatcher) {
		dispatcher.Rank = rankFit
	}

	// The patience of all nodes may run out while there is no leader, and the first claim after the election would win.
	_, hasLeader := a.cluster.Peers.Leader()
	if m.outvoted() && (!hasLeader || time.Since(watch.elected) < majorityHeadStart) {
		return false
	}
	return time.Since(watch.since) >= a.patience(dispatcher, a.claimRank(s, m.outvoted()))
}

// Run sends notifications whenever this node is the dispatcher, until ctx ends. It then lets the running ones finish, and hands over.
func (a *Alertmanager) Run(ctx context.Context) error {
	defer a.finishRelays(ctx)
	for watch := (liveness{since: time.Now()}); ctx.Err() == nil; backoff.Sleep(ctx, electionInterval) {
		seen := a.client.Dispatcher()
		leader, _ := a.cluster.Peers.Leader()
		watch.observe(seen, leader, time.Now())
		if !a.shouldClaim(&watch) {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, minStepTimeout)
		r, err := a.client.Propose(attempt, state.Command{Claim: &state.Claim{Node: a.cluster.Peers.Self().String(), Seen: seen}})
		if cancel(); err != nil || r.Refusal != "" {
			continue
		}
		if a.cluster.Pair != nil {
			a.opts.Logger.Info("This node handles the notifications of this site from now on; the primary sends them first")
		} else {
			a.opts.Logger.Info("This node sends notifications from now on")
		}
		a.metrics.dispatching.Set(1)
		err = a.dispatch(ctx, seen.Term+1)
		a.metrics.dispatching.Set(0)
		a.metrics.alerts.Set(0)
		a.troubles.Store(nil)
		if errors.Is(err, errReplaced) {
			a.opts.Logger.Info("Another node sends notifications from now on")
		} else if err != nil {
			a.opts.Logger.Warn("Could not hand over the sending of notifications; the last ones may be repeated", "err", err)
		}
	}
	return nil
}

// patience returns for how long a dispatcher must have been unchanged before a node with a rank claims its place. The leader comes
// first, since its commands take the shortest way.
func (a *Alertmanager) patience(d state.Dispatcher, rank int) time.Duration {
	wait := time.Duration(rank) * time.Second
	if !peers.IsLeader(a.cluster.Peers) {
		wait += 2 * electionInterval
	}
	switch {
	case d.Node == a.cluster.Peers.Self().String() || rank < d.Rank:
		return 0
	case d.Node == "":
		return wait
	}
	return takeoverTimeout + wait
}
