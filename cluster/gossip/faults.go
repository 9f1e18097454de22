package gossip

import (
	"fmt"
	"net/netip"
	"time"
)

const (
	// faultMemory is for how long a fault is reported after its last sign. Nodes try each other's addresses far more often.
	faultMemory = 2 * time.Minute
	// predecessorTime is how long a dead node whose address this one has got may still count as alive.
	predecessorTime = 20 * time.Second
)

// Faults are misconfigurations of the network that this node has noticed.
type Faults struct {
	// Address says why other nodes can't use the advertised address, as a predicate of this node. It is empty if they may.
	Address string
	// WithoutUDP are the members that answer probes only over TCP.
	WithoutUDP []Member
	// Strangers are the nodes of other clusters with the same name that have been refused recently.
	Strangers []Member
}

// Faults returns the current faults.
func (p *Pool) Faults() Faults {
	return Faults{Address: p.addressFault(), WithoutUDP: p.withoutUDP(), Strangers: p.recentStrangers()}
}

func (p *Pool) addressFault() string {
	p.mu.Lock()
	self, sharer := p.mu.self, p.mu.sharer
	p.mu.Unlock()

	for _, m := range p.Members() {
		addr, err := netip.ParseAddrPort(m.GossipAddr)
		if err != nil || m.ID == p.opts.Node {
			continue
		}
		isRecent := m.State == Alive || time.Since(m.Since) < faultMemory
		outlives := m.ID == sharer || m.State == Alive && time.Since(m.Since) > predecessorTime
		switch {
		case addr == self && isRecent && outlives:
			return fmt.Sprintf("advertises %s, and so does %s", self, m.Name)
		case self.Addr().IsLoopback() && isRecent && !addr.Addr().IsLoopback() && !isLocal(addr.Addr()):
			return fmt.Sprintf("advertises the loopback address %s, but %s is on another machine", self, m.Name)
		}
	}
	return ""
}

// IsDelayed reports whether this node's gossip, or an answer to it, has recently been late by more than half a second.
func (p *Pool) IsDelayed() bool {
	p.extension.mu.Lock()
	defer p.extension.mu.Unlock()
	return p.extension.mu.delay.at(time.Now()) > 500*time.Millisecond
}

// Allowance returns how much longer than usual a living node may take to answer, judging by recent delays. It is zero in a
// healthy cluster, and at most 10 s.
func (p *Pool) Allowance() time.Duration { return p.extension.forDelay(time.Now()) }
