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
	// slowFailure is how long an attempt may take to fail, and still be repeated on the same node.
	slowFailure = 5 * time.Second
	// robotRetryInterval is the pause before a retry after a robot has failed. It leaves most of the rate to first attempts.
	robotRetryInterval = 5 * time.Second
)

// outlet is the state of an integration.
type outlet struct {
	running int
	// blocked is when its robot is within the rate limit again, and retriesBlocked when the robot may get a retry.
	blocked, retriesBlocked time.Time

	// via is the node that sends, and worked the last one that has succeeded. The dispatcher stays the same.
	via, worked placement.NodeID
	// failures counts the attempts through via that have failed in a row, and tried the nodes that have been passed over.
	failures, tried int
	// patient is set if attempts get their full timeout: the receiver is slow, or has timed out for every node.
	patient bool
}

func (d *dispatcher) outlet(to address) *outlet {
	if d.outlets[to] == nil {
		self := d.cluster.Peers.Self()
		d.outlets[to] = &outlet{via: self, worked: self}
	}
	return d.outlets[to]
}

// senders returns the nodes in the order in which they try.
func (d *dispatcher) senders() []placement.NodeID {
	return append([]placement.NodeID{d.cluster.Peers.Self()}, peers.Others(d.cluster.Peers)...)
}

// blockedUntil returns the time before which a lane gets no attempt.
func (o *outlet) blockedUntil(l *lane) time.Time {
	if l.failures > 0 && o.retriesBlocked.After(o.blocked) {
		return o.retriesBlocked
	}
	return o.blocked
}

// passOn lets the node after another one send, unless that has already happened.
func (o *outlet) passOn(from placement.NodeID, senders []placement.NodeID) {
	if o.via == from {
		o.via = senders[(slices.Index(senders, from)+1)%len(senders)]
		o.failures = 0
		o.tried++
	}
}

// succeeded records a success, and reports whether another node had the last one.
func (o *outlet) succeeded(at *attempt, now time.Time) (moved bool) {
	moved = o.worked != at.via
	o.via, o.worked = at.via, at.via
	o.failures, o.tried = 0, 0
	o.patient = now.Sub(at.began) > firstTimeout/2
	return moved
}

// failed records a failure, and reports whether its lanes should try another node at once. Only the attempt that finds a node
// failing goes ahead, so that a receiver which is down does not get every group from every node.
func (o *outlet) failed(at *attempt, now time.Time, senders []placement.NodeID) (tryAnother bool) {
	if at.to.robot != nil {
		o.retriesBlocked = now.Add(robotRetryInterval)
	}
	switch {
	case at.outcome.delay > 0: // The receiver has been reached, and asks for a pause.
		return false
	case at.via != o.via:
		return o.tried == 0 // Another node has succeeded meanwhile.
	}

	took := now.Sub(at.began)
	o.failures++
	if o.failures == 1 && at.outcome.retry && took < slowFailure {
		return false
	}
	o.passOn(at.via, senders)

	// A receiver that needs long gets every other attempt to show that, in case it hangs instead.
	o.patient = o.tried >= len(senders) && took >= firstTimeout && !o.patient
	return o.tried < len(senders)
}
