package node

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// removed has a node be removed while it is away, and come back by a slow network. By the placement that it knew it
// holds everything that was acknowledged; but the other has gone on without it.
func (m *simulation) removed() {
	stays, away := m.nodes[0], m.nodes[1]
	if s, err := away.running().status(); err != nil || s.Leader == s.Self {
		stays, away = away, stays
	}
	begin := time.Now()
	m.put(stays, begin, 1)
	m.stop(away)
	for !m.forget(away, stays) { // Its death has to be noticed.
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(time.Second)
	m.put(stays, begin.Add(time.Millisecond), 2)
	m.net.DelayAll(50*time.Millisecond, 100*time.Millisecond)
	m.start(away)
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		m.expect("the return", 2*someSeries, m.nodes...)
	}
	m.settle("the return")
}

// needed reports whether a node may have the last copy of acknowledged samples, by any placement that the others know. To
// remove it would give these samples up.
func (m *simulation) needed(n *simNode, others []*simNode) bool {
	for _, other := range others {
		r := other.running().node.membership.Load()
		if r == nil || r.cluster.Placement() == nil {
			continue
		}
		p := r.cluster.Placement()
		if slices.ContainsFunc(p.Nodes, func(o placement.Node) bool { return o.Name == n.name && p.RelyOn(o.ID) > 0 }) {
			m.note("%s is not removed: it may have the last copy of samples in epoch %d", n.name, p.Epoch)
			return true
		}
	}
	return false
}

// forget has a node removed by another, and reports whether it was. Without a quorum of voters it takes no longer than
// other faults: while it lasts none of them ends.
func (m *simulation) forget(gone, by *simNode) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	w := by.running().do(ctx, http.MethodPost, "/api/v1/cluster/remove?node="+gone.name, nil)
	m.note("FAULT: %s is told that %s is gone for good: %d", by.name, gone.name, w.Code)
	return w.Code == http.StatusOK
}
