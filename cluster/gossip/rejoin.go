package gossip

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// Address is where a node was reached. It has no host name, so it works without DNS.
type Address struct {
	Gossip netip.AddrPort `json:"gossip"`
	RPC    netip.AddrPort `json:"rpc"`
}

// Addresses has the address of each node.
type Addresses map[placement.NodeID]Address

// address returns the addresses of a member, whose RPCAddr may have a name for the host of its GossipAddr.
func (m *Member) address() (Address, error) {
	gossip, err := netip.ParseAddrPort(m.GossipAddr)
	if err != nil {
		return Address{}, err
	}
	rpc, err := parseSeed(m.RPCAddr)
	return Address{Gossip: gossip, RPC: netip.AddrPortFrom(gossip.Addr(), rpc.port)}, err
}

// Addresses returns the last known address of each node, including this one, for Options.Remembered of the next run. It is
// empty until gossip has started.
func (p *Pool) Addresses() Addresses {
	all := Addresses{}
	maps.Copy(all, p.remembered())
	for _, m := range p.Members() {
		if addr, err := m.address(); err == nil {
			all[m.ID] = addr
		}
	}
	return all
}

// remembered returns the addresses of the last run, unless this node had another address then. In that case it may run on a
// copy of the data directory, which must not contact the original cluster unless it is told to.
func (p *Pool) remembered() Addresses {
	if last, ok := p.opts.Remembered[p.opts.Node]; !ok || last.Gossip != p.self() {
		return nil
	}
	return p.opts.Remembered
}

// rejoin contacts the remembered nodes until all have become members. It runs beside keepJoining, so that it never waits for DNS.
func (p *Pool) rejoin(ctx context.Context, list *memberlist.Memberlist) {
	missing := maps.Clone(p.remembered())
	for round := 1; ; round++ {
		for _, m := range p.Members() {
			taken, _ := netip.ParseAddrPort(m.GossipAddr) // A successor may have a remembered node's address.
			maps.DeleteFunc(missing, func(id placement.NodeID, a Address) bool { return id == m.ID || a.Gossip == taken })
		}
		if len(missing) == 0 || p.isLeaving() {
			return
		}

		p.joinVerified(ctx, list, missing)
		if !backoff.Sleep(ctx, pause(true, round, rand.Float64())) {
			return
		}
	}
}

// joinVerified exchanges states with some of the nodes, if they are still at their addresses. An address may by now belong to
// another cluster with the same name, and any gossip would merge the two: even a ping carries the announcements of members.
func (p *Pool) joinVerified(ctx context.Context, list *memberlist.Memberlist, nodes Addresses) {
	ids := slices.Collect(maps.Keys(nodes))
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })

	var attempts sync.WaitGroup
	for _, id := range ids[:min(len(ids), triesAlone)] {
		attempts.Go(func() {
			if p.opts.Verify(ctx, id, nodes[id].RPC) {
				p.join(ctx, list, []netip.AddrPort{nodes[id].Gossip})
			}
		})
	}
	attempts.Wait()
}

// resolveSelf replaces a name in Options.Advertise by its address. If the name does not resolve, the node uses the address of
// its last run, also for RPC, since the others probably can't resolve the name either.
func (p *Pool) resolveSelf(ctx context.Context) {
	name := p.opts.Advertise
	last, remembered := p.opts.Remembered[p.opts.Node]
	if _, err := netip.ParseAddr(name); err == nil || name == "" || !remembered {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := p.opts.Resolve(ctx, name)
	if err == nil && len(ips) > 0 {
		p.opts.Advertise = ips[0].String()
		return
	}

	p.log.Warn("Could not resolve the host to advertise; using its last address until the next restart", "name", name, "address", last.Gossip.Addr(), "err", err)
	p.opts.Advertise = last.Gossip.Addr().String()
	if port, ok := strings.CutPrefix(p.meta.rpcAddr, name+":"); ok {
		p.meta.rpcAddr = ":" + port // The host is added by setSelf.
	}
}
