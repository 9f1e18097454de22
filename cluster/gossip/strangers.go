package gossip

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Two clusters may have the same name, and an address may pass from one to the other. So the metadata of a node has its cluster's
// ID, and nodes whose IDs are known and differ ignore each other. A new node takes the ID that its join addresses report, and until
// then ignores the members of any cluster, unless it replaces one of them (Expect).

const maxStrangers = 256

var (
	noCluster placement.NodeID

	errStranger   = errors.New("it belongs to another cluster with the same name")
	errUnreported = errors.New("its cluster was not reported by a join address")
)

// affiliation is the cluster of this node. Pool.mu guards it.
type affiliation struct {
	id placement.NodeID
	// isMember says that id is that of a placement, and not only expected.
	isMember bool
	// seeds are the resolved join addresses of other nodes.
	seeds []netip.AddrPort
	// ignored is a member of the last cluster that has contacted this node without being reported.
	ignored Member
}

// SetClusterID announces that this node is a member of a cluster.
func (p *Pool) SetClusterID(id placement.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id != noCluster {
		p.mu.affiliation.isMember = true
		p.affiliateLocked(id)
	}
}

// Expect makes a new node accept a cluster to which its join addresses have not led it.
func (p *Pool) Expect(id placement.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.affiliation.id == noCluster {
		p.affiliateLocked(id)
	}
}

// Ignored returns a member of a cluster that has contacted this new node, but to which no join address leads.
func (p *Pool) Ignored() (Member, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own := &p.mu.affiliation
	return own.ignored, own.id == noCluster && own.ignored.ClusterID != noCluster
}

func (p *Pool) affiliateLocked(id placement.NodeID) {
	if p.mu.affiliation.id == id {
		return
	}
	p.mu.affiliation.id = id
	maps.DeleteFunc(p.mu.strangers, func(_ placement.NodeID, m Member) bool { return m.ClusterID == id })
	for _, m := range p.mu.members {
		if p.isStrangerLocked(m) {
			p.refuseLocked(m)
		}
	}

	if p.mu.self.IsValid() { // Otherwise memberlist has yet to ask for the metadata.
		select {
		case p.affiliated <- struct{}{}:
		default:
		}
	}
}

// announceAffiliation gossips this node's metadata whenever its cluster ID has changed, until ctx ends.
func (p *Pool) announceAffiliation(ctx context.Context, list *memberlist.Memberlist) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.affiliated:
		}
		if !p.isLeaving() {
			_ = list.UpdateNode(time.Nanosecond) // The error only says that it has not waited for the broadcast.
		}

		p.mu.Lock()
		own := p.mu.affiliation
		p.mu.Unlock()
		if own.ignored.ClusterID == own.id && !p.isLeaving() {
			_, _ = list.Join([]string{own.ignored.GossipAddr}) // After an error, its next exchange of states does the same.
		}
	}
}

func (p *Pool) isStrangerLocked(m Member) bool {
	if m.ID == p.opts.Node {
		return false
	}
	if m.ClusterID == noCluster { // It may be a rumour from before that node found its cluster.
		refused, ok := p.mu.strangers[m.ID]
		return ok && refused.Started.Equal(m.Started)
	}
	own := p.mu.affiliation.id
	return own != noCluster && m.ClusterID != own
}

// refuseLocked records a stranger, which may have become a member before its cluster was known.
func (p *Pool) refuseLocked(m Member) {
	if _, isMember := p.mu.members[m.ID]; isMember {
		delete(p.mu.members, m.ID)
		p.countLocked()
		p.notify()
	}
	delete(p.mu.unmet, m.ID)
	p.mu.entries.forget(m.ID)

	_, isKnown := p.mu.strangers[m.ID]
	if m.ClusterID == noCluster || !isKnown && len(p.mu.strangers) >= maxStrangers {
		return
	}
	if !isKnown {
		p.log.Error("Not adding a node: it has the same --cluster.name, but belongs to another cluster that was bootstrapped separately",
			"node", m.Name, "address", m.GossipAddr, "cluster_id", m.ClusterID, "own_cluster_id", p.mu.affiliation.id)
	}
	m.Since = time.Now()
	p.mu.strangers[m.ID] = m
}

// checkClusterLocked returns an error if a node must not become a member because of its cluster.
func (p *Pool) checkClusterLocked(m Member) error {
	if p.isStrangerLocked(m) {
		p.refuseLocked(m)
		return errStranger
	}
	if m.ClusterID != noCluster && p.mu.affiliation.id == noCluster && m.ID != p.opts.Node {
		// One of the nodes with which this one has been waiting has founded or found a cluster.
		if _, isMember := p.mu.members[m.ID]; !isMember {
			return errUnreported
		}
		p.affiliateLocked(m.ClusterID)
	}
	delete(p.mu.strangers, m.ID)
	return nil
}

// checkJoin returns an error if the members that another node has sent in a join are those of another cluster.
func (p *Pool) checkJoin(nodes []*memberlist.Node) error {
	var theirs []Member
	for _, n := range nodes {
		m, err := parseMember(n)
		if err != nil || m.ID == p.opts.Node || n.State > memberlist.StateSuspect {
			continue
		}
		if m.ClusterID != noCluster {
			theirs = append(theirs, m)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	own := &p.mu.affiliation
	if len(theirs) == 0 || slices.ContainsFunc(theirs, func(m Member) bool { return m.ClusterID == own.id }) {
		return nil
	}

	isKnown := func(m Member) bool { return p.mu.members[m.ID].ID == m.ID }
	isReported := p.transport.isAnswering(own.seeds) || slices.ContainsFunc(theirs, isKnown)
	switch isFree := own.id == noCluster || !own.isMember && p.alive.Load() <= 1; {
	case isFree && isReported:
		p.affiliateLocked(theirs[0].ClusterID)
		return nil
	case own.id == noCluster:
		own.ignored = theirs[0]
		return errUnreported
	}
	for _, m := range theirs {
		p.refuseLocked(m)
	}
	return errStranger
}

// noteSeeds records the join addresses at the start of a round.
func (p *Pool) noteSeeds(s *situation) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.affiliation.seeds = slices.DeleteFunc(slices.Clone(s.seeds), func(a netip.AddrPort) bool { return a == s.self })
}

func (p *Pool) recentStrangers() (recent []Member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.mu.strangers {
		if time.Since(m.Since) < faultMemory {
			recent = append(recent, m)
		}
	}
	slices.SortFunc(recent, func(a, b Member) int { return a.ID.Compare(b.ID) })
	return recent
}
