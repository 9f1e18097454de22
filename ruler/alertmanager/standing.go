package alertmanager

import (
	"fmt"
	"time"
)

// standing is what the vote means for a dispatcher.
type standing struct {
	majority majority
	// loaded is the setup of the node, and wanted the one to dispatch by. They differ at most in their configurations.
	loaded, wanted *setup
	// agreed is when wanted last had the winner. It is zero if the node only stands in for the majority.
	agreed time.Time
	// recorded is the digest that the steps put in force: that of the last winner which this term has applied, if any.
	recorded string
}

// followVote counts the votes, and chooses the setup to dispatch by.
func (d *dispatcher) followVote() {
	s := d.setup.Load()
	m := d.countVotes(s)
	d.majority = m

	// A change that reaches the dispatcher first waits for its majority. That takes no takeover, and a wrong file never acts.
	config := s.config
	if m.outvoted() && ballotOf(d.wanted.config.digest) == m.winner && m.hasSupporter() {
		config = d.wanted.config
	}
	if s != d.loaded || config != d.wanted.config {
		next := *s
		next.config = config
		d.loaded, d.wanted = s, &next
	}

	switch {
	case ballotOf(config.digest) == m.winner:
		d.agreed, d.recorded = time.Now(), config.digest
	case d.agreed.IsZero(): // To stand in puts nothing in force.
		d.recorded = fmt.Sprintf("%016x", m.winner)
	}
}

// isOutvoted reports whether the dispatcher lacks the winner, and a rollout has had the time to bring it.
func (s *standing) isOutvoted() bool { return time.Since(s.agreed) >= rolloutTimeout }

// setupOfLog returns the setup with which a term begins. If it puts a new configuration in force, that has the previous one, whose
// keys the notification log still has. The first round then moves the entries as after a reload.
func (a *Alertmanager) setupOfLog(s *setup) *setup {
	if s.previous == nil || s.previous.digest == s.config.digest {
		return s
	}
	if a.countVotes(s).outvoted() || ballotOf(s.previous.digest) != a.inForce.Load() {
		return s
	}
	first := *s
	first.config = s.previous
	return &first
}
