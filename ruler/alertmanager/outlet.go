package alertmanager

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	// firstTimeout limits an attempt until every node has tried, so that a request which hangs does not cost a whole group_interval.
	firstTimeout = time.Minute
	// laterPassNodes is how many nodes try in each pass but the first, so that a receiver which is down is not flooded.
	laterPassNodes = 2
	// robotRetryInterval is the pause before a retry after a robot has failed. It leaves most of the rate to first attempts.
	robotRetryInterval = 5 * time.Second
)

// outlet is the state of an integration.
type outlet struct {
	running int
	// blocked is when its robot is within the rate limit again, and retriesBlocked when the robot may get a retry.
	blocked, retriesBlocked time.Time

	// worked is the last node that has succeeded. via makes first attempts: the same node, or its successors after failures.
	via, worked placement.NodeID
	// slow is set if the last success took so long that attempts get their full timeout.
	slow bool
}

// passes is the state of a lane whose flush has not succeeded yet. In a pass, nodes try one after the other without a pause.
type passes struct {
	done int
	// tried has the nodes of the current pass.
	tried []placement.NodeID
	// temporary is set once any node has had an error that may pass. The others may just lack the permission to send.
	temporary bool
	timedOut  bool
}

// probing reports whether the attempt only checks a node again that has failed before. Its error is not recorded, since it would
// alternate with that of the usual sender.
func (p *passes) probing() bool { return p.done > 0 && len(p.tried) > 0 }

func (d *dispatcher) outlet(to address) *outlet {
	if d.outlets[to] == nil {
		self := d.cluster.Peers.Self()
		d.outlets[to] = &outlet{via: self, worked: self}
	}
	return d.outlets[to]
}

// senders returns the nodes in the order in which they try. Those with other files come last, since their templates may differ.
func (d *dispatcher) senders() []placement.NodeID {
	alike, different := []placement.NodeID{d.cluster.Peers.Self()}, []placement.NodeID(nil)
	for _, id := range peers.Others(d.cluster.Peers) {
		if d.majority.differs(id) {
			different = append(different, id)
		} else {
			alike = append(alike, id)
		}
	}
	return append(alike, different...)
}

// blockedUntil returns the time before which a lane gets no attempt.
func (o *outlet) blockedUntil(l *lane) time.Time {
	if l.failures > 0 && o.retriesBlocked.After(o.blocked) {
		return o.retriesBlocked
	}
	return o.blocked
}

// sender returns the node for a lane's next attempt, and false if its pass is over.
func (o *outlet) sender(l *lane, senders []placement.NodeID) (placement.NodeID, bool) {
	if l.passes.done > 0 && len(l.passes.tried) >= laterPassNodes {
		return senders[0], false
	}
	preferred := []placement.NodeID{o.worked, o.via}
	if l.failures == 0 {
		preferred = []placement.NodeID{o.via, o.worked}
	}
	for _, id := range append(preferred, senders...) {
		if slices.Contains(senders, id) && !slices.Contains(l.passes.tried, id) {
			return id, true
		}
	}
	return senders[0], false
}

// patientWith reports whether a lane's next attempt gets its full timeout. A receiver that has timed out for all nodes may only be
// slow, and can show that in every other pass.
func (o *outlet) patientWith(l *lane) bool {
	return o.slow || l.passes.timedOut && l.passes.done%2 == 1 && len(l.passes.tried) == 0
}

// passOn lets the node after another one make first attempts, unless that has already happened.
func (o *outlet) passOn(from placement.NodeID, senders []placement.NodeID) {
	if o.via == from || !slices.Contains(senders, o.via) {
		o.via = senders[(slices.Index(senders, from)+1)%len(senders)]
	}
}

// succeeded records a success, and reports whether another node had the last one.
func (o *outlet) succeeded(at *attempt, now time.Time) (moved bool) {
	moved = o.worked != at.via
	o.via, o.worked = at.via, at.via
	o.slow = now.Sub(at.began) > firstTimeout/2
	return moved
}
