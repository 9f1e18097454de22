package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"
)

const (
	relayTo    = 3       // Members to which an entry is sent at once. All but about 6 % of the nodes receive it that way.
	relayBytes = 1 << 20 // Maximum size of a message.
)

// entryKey identifies an entry that is to be relayed.
type entryKey struct{ node, key string }

// enqueue queues an entry that is too large for a packet. A newer one with the same key replaces it, so the queue can't
// grow beyond the limits of entries.
func (p *Pool) enqueue(f Entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.bulky[entryKey{string(f.Node[:]), f.Key}] = f
	p.signalBulky()
}

func (p *Pool) signalBulky() {
	select {
	case p.bulky <- struct{}{}:
	default:
	}
}

// dequeue returns a message with some of the queued entries.
func (p *Pool) dequeue() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := []byte{entriesVersion}
	for key, f := range p.mu.bulky {
		if len(b) > 1 && len(b)+f.size() > relayBytes {
			p.signalBulky() // The rest follows in the next message.
			break
		}
		b = appendEntry(b, &f)
		delete(p.mu.bulky, key)
	}
	return b
}

// relay sends large entries to some members in streams. Members to which an entry is new do the same, so that nearly all
// have it after a few steps. The others receive it with an exchange of states.
func (p *Pool) relay(ctx context.Context, list *memberlist.Memberlist) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.bulky:
		}
		message := p.dequeue()
		var g errgroup.Group
		for _, n := range p.someOthers(relayTo) {
			g.Go(func() error {
				if err := list.SendReliable(n, message); err != nil {
					p.log.Debug("Could not relay a gossip message", "node", n.Name, "err", err)
				}
				return nil
			})
		}
		_ = g.Wait() // The functions return no errors.
	}
}

// someOthers returns up to so many random living members.
func (p *Pool) someOthers(limit int) []*memberlist.Node {
	var nodes []*memberlist.Node
	for _, m := range p.Members() {
		addr, err := netip.ParseAddrPort(m.GossipAddr)
		if err == nil && m.State == Alive && m.ID != p.opts.Node {
			nodes = append(nodes, &memberlist.Node{Name: m.ID.String(), Addr: addr.Addr().AsSlice(), Port: addr.Port()})
		}
	}
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(len(nodes), limit)]
}
