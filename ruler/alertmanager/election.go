package alertmanager

import (
	"context"
	"errors"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/backoff"
)

const (
	// heartbeatInterval is the longest time between two steps of a dispatcher that has other nodes.
	heartbeatInterval = 2 * time.Second
	// takeoverTimeout is how long a dispatcher may commit nothing before another node replaces it.
	takeoverTimeout = 8 * time.Second
	// electionInterval is how often the other nodes check that.
	electionInterval = 250 * time.Millisecond
	// rolloutTimeout is how long a mistake in the files, or its correction, may take to reach all nodes without a takeover.
	rolloutTimeout = 45 * time.Second
)

// The ranks of dispatchers. One that sends nothing still keeps the alerts current, if there is no better one.
const (
	rankFit = iota
	rankUnfit
	rankOff
)

func (a *Alertmanager) rank(s *setup) int {
	switch {
	case s.Off:
		return rankOff
	case !a.cluster.Fit(), s.err != nil && time.Since(s.errChanged) >= rolloutTimeout: // Others may have a newer file.
		return rankUnfit
	}
	return rankFit
}

// claimRank is the rank with which this node challenges a dispatcher.
func (a *Alertmanager) claimRank(s *setup) int {
	if time.Since(s.errChanged) < rolloutTimeout {
		return max(a.rank(s), rankUnfit)
	}
	return a.rank(s)
}

// Run sends notifications whenever this node is the dispatcher, until ctx ends. It then lets the running ones finish, and hands over.
func (a *Alertmanager) Run(ctx context.Context) error {
	defer a.finishRelays(ctx)
	for watch := (liveness{since: time.Now()}); ctx.Err() == nil; backoff.Sleep(ctx, electionInterval) {
		seen := a.client.Dispatcher()
		leader, _ := a.cluster.Peers.Leader()
		watch.observe(seen, leader, time.Now())
		s := a.setup.Load()
		if s.config == nil || time.Since(watch.since) < a.patience(seen, a.claimRank(s)) {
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
