package gossip

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/cluster/placement"
)

// State says whether a member is alive.
type State uint8

// The states of a member.
const (
	Alive     State = iota // answers, or has not been suspected for long enough to be sure
	Dead                   // did not answer
	Left                   // announced that it leaves
	numStates = iota
)

func (s State) String() string {
	switch s {
	case Alive:
		return "alive"
	case Dead:
		return "dead"
	case Left:
		return "left"
	}
	return fmt.Sprintf("state(%d)", uint8(s))
}

// Member is a node of the cluster.
type Member struct {
	ID                           placement.NodeID
	Name, Zone, Region, Software string
	RPCAddr, GossipAddr          string // HOST:PORT
	Weight                       uint32
	Protocol, LowestProtocol     uint8
	State                        State
	Since                        time.Time // When this node noticed the state.
	Started                      time.Time // Start of its process, by its own clock.
	// ClusterID is zero if the node has not found its cluster yet.
	ClusterID placement.NodeID
}

// Limits of members.
const (
	maxMembers     = 4096 // As many as a placement may have.
	maxClusterName = 64
	keepLeft       = time.Hour // How long members that left are remembered.
)

// parseMember decodes the metadata of a node.
func parseMember(n *memberlist.Node) (Member, error) {
	id, err := placement.ParseNodeID(n.Name)
	if err != nil {
		return Member{}, err
	}
	meta, err := decodeMetadata(n.Meta)
	if err != nil {
		return Member{}, fmt.Errorf("metadata of node %v: %w", id, err)
	}
	return Member{
		ID: id, Name: meta.name, Zone: meta.zone, Region: meta.region, Software: meta.software,
		RPCAddr: meta.rpcAddr, GossipAddr: addrOf(n).String(), ClusterID: meta.clusterID,
		Weight: meta.weight, Protocol: meta.protocol, LowestProtocol: meta.lowest, Started: time.UnixMilli(int64(meta.started)),
	}, nil
}

func addrOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// Members returns the nodes of the cluster, sorted by ID. It includes this node while the pool runs, and nodes that
// left or died until they are forgotten.
func (p *Pool) Members() []Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := make([]Member, 0, len(p.mu.members))
	for _, m := range p.mu.members {
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b Member) int { return a.ID.Compare(b.ID) })
	return list
}

// setMember updates a member when memberlist reports that it is alive, has changed, or is gone.
func (p *Pool) setMember(n *memberlist.Node, gone bool) {
	m, err := parseMember(n)
	if err != nil {
		return // Not a member; admit has rejected it.
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isStrangerLocked(m) {
		return
	}
	if gone {
		m.State = Dead
		if p.hasLeftLocked(m) {
			m.State = Left
		}
	}
	p.putMemberLocked(m)
}

// putMemberLocked stores a member.
func (p *Pool) putMemberLocked(m Member) {
	last, known := p.mu.members[m.ID]
	if last.State == Dead && m.State == Alive && last.Started.Equal(m.Started) && time.Since(last.Since) < maxExtension {
		p.extension.falseDeath(time.Now())
		p.metrics.falseDeaths.Inc()
	}
	if last.State == Dead && m.State == Alive && m.GossipAddr == p.mu.self.String() {
		p.mu.sharer = m.ID
	}
	if known && last.State == m.State {
		m.Since = last.Since
	} else {
		m.Since = time.Now()
		p.log.Info("Cluster member changed state", "state", m.State.String(), "node", m.ID.String(), "name", m.Name, "address", m.GossipAddr)
	}
	p.mu.members[m.ID] = m
	delete(p.mu.unmet, m.ID)
	if m.State == Left {
		p.mu.entries.leave(m.ID)
	}
	p.countLocked()
	p.notify()
}

// leavingKey is the key of the entry that says that a node leaves. Its value identifies the run of the node that ends.
// memberlist does not tell whether a node has left or died, and its messages and the entries may arrive in any order.
const leavingKey = "gossip/leaving"

func leavingValue(started time.Time) string { return strconv.FormatInt(started.UnixMilli(), 10) }

func (p *Pool) hasLeftLocked(m Member) bool {
	f, ok := p.mu.entries.get(m.ID, leavingKey)
	return ok && string(f.Value) == leavingValue(m.Started)
}

// admit returns an error for nodes that can't be members, or if there are too many.
func (p *Pool) admit(n *memberlist.Node) error {
	m, err := parseMember(n)
	if err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		err = p.checkClusterLocked(m)
		if _, known := p.mu.members[m.ID]; !known && len(p.mu.members) >= maxMembers {
			err = fmt.Errorf("there are %d members already", maxMembers)
		}
	}
	if err != nil {
		p.metrics.strangers.Inc()
	}
	return err
}

// forgetGone forgets members that have been gone for long, and their entries.
func (p *Pool) forgetGone(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, m := range p.mu.members {
		gone := now.Sub(m.Since)
		if m.State == Dead && gone > p.opts.ForgetDead || m.State == Left && gone > keepLeft {
			delete(p.mu.members, id)
			delete(p.mu.tcpOnly, id)
			p.mu.entries.forget(id)
			p.countLocked()
			p.notify()
		}
	}
	maps.DeleteFunc(p.mu.strangers, func(_ placement.NodeID, m Member) bool { return now.Sub(m.Since) > p.opts.ForgetDead })
	for id, since := range p.mu.unmet {
		if now.Sub(since) > p.opts.ForgetDead {
			delete(p.mu.unmet, id)
			p.mu.entries.forget(id)
		}
	}
}

// countLocked updates the metrics about members.
func (p *Pool) countLocked() {
	var count [numStates]int
	var stopped []Member
	for _, m := range p.mu.members {
		count[m.State]++
		if m.State == Left {
			stopped = append(stopped, m)
		}
	}
	p.stopped.Store(&stopped)
	for s, n := range count {
		p.metrics.members[s].Set(float64(n))
	}
	p.alive.Store(int64(count[Alive]))
	p.extension.setMembers(count[Alive])
	p.metrics.facts.Set(float64(p.mu.entries.bytes))
}

// Stopped returns the members that have announced their shutdown. It takes no lock, and the result must not be changed.
func (p *Pool) Stopped() []Member {
	if members := p.stopped.Load(); members != nil {
		return *members
	}
	return nil
}
