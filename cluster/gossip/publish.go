package gossip

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Publish publishes a value under a key, and replaces the previous one. An empty value deletes the entry, but the key
// still counts towards the limit. The Pool copies the value.
func (p *Pool) Publish(key string, value []byte) error {
	if key == leavingKey {
		return fmt.Errorf("key %q is reserved for gossip", key)
	}
	return p.publish(key, value)
}

func (p *Pool) publish(key string, value []byte) error {
	p.mu.Lock()
	f, err := p.mu.entries.publish(key, value, time.Now())
	p.metrics.facts.Set(float64(p.mu.entries.bytes))
	p.mu.Unlock()
	if err != nil {
		return err
	}
	p.broadcastEntry(f)
	p.notify()
	return nil
}

// Published returns the keys that this process has published, sorted.
func (p *Pool) Published() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.mu.entries.own))
}

// Entries returns the entries with this key of all members, including this node, sorted by node. The values must not be
// changed.
func (p *Pool) Entries(key string) []Entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.entries.list(key)
}

// receiveEntries merges a message with entries, and passes new ones on.
func (p *Pool) receiveEntries(message []byte) {
	list, err := decodeEntries(message)
	if err != nil {
		p.metrics.refused.Inc()
		p.log.Debug("Rejected a gossip message", "err", err)
		return
	}
	var news []Entry
	p.mu.Lock()
	for _, f := range list {
		m, known := p.mu.members[f.Node]
		if known && m.State == Left && f.Node != p.opts.Node || !known && !p.hearOfLocked(&f, time.Now()) {
			continue
		}
		tell, isNews, err := p.mu.entries.merge(f)
		if err != nil {
			p.metrics.refused.Inc()
			p.log.Debug("Rejected a published value", "node", f.Node.String(), "key", f.Key, "err", err)
		} else if isNews {
			news = append(news, tell)
		}
		if m.State == Dead && known && p.hasLeftLocked(m) {
			m.State = Left
			p.putMemberLocked(m)
		}
	}
	p.metrics.facts.Set(float64(p.mu.entries.bytes))
	p.mu.Unlock()
	for _, f := range news {
		p.broadcastEntry(f)
	}
	if len(news) > 0 {
		p.notify()
	}
}

// maxUnmet is how many nodes may be known only from entries.
const maxUnmet = 64

// hearOfLocked reports whether to keep an entry of a node that is not a member. It may become one soon, or have died
// before this node joined.
func (p *Pool) hearOfLocked(f *Entry, now time.Time) bool {
	_, known := p.mu.unmet[f.Node]
	switch {
	case f.Node == p.opts.Node:
	case p.mu.strangers[f.Node].ID == f.Node:
		return false
	case f.Key == leavingKey:
		delete(p.mu.unmet, f.Node)
		p.mu.entries.forget(f.Node)
		return false
	case !known && len(p.mu.unmet) >= maxUnmet:
		return false
	case !known:
		p.mu.unmet[f.Node] = now
	}
	return true
}

// broadcastEntry passes an entry on: in the next packets, or in streams to some members if it is too large for a packet or
// UDP is blocked. Exchanges of states have all entries anyway.
func (p *Pool) broadcastEntry(f Entry) {
	b := encodeEntry(&f)
	if len(b) <= maxPacketEntry {
		p.queue.QueueBroadcast(broadcast{name: string(f.Node[:]) + f.Key, message: b})
	}
	if len(b) > maxPacketEntry || len(p.withoutUDP()) > 0 {
		p.enqueue(f)
	}
}

// encodeEntries returns the entries of all members for an exchange of states. It leaves out nodes that are only known from
// entries, or they would never be forgotten, and dead members that are forgotten soon, since the other node may have
// forgotten them already.
func (p *Pool) encodeEntries() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	return p.mu.entries.encode(func(id placement.NodeID) bool {
		_, unmet := p.mu.unmet[id]
		m := p.mu.members[id]
		fading := m.State == Dead && now.Sub(m.Since) > p.opts.ForgetDead-min(time.Minute, p.opts.ForgetDead/2)
		return !unmet && !fading
	})
}

// initQueue prepares the queue of broadcasts.
func (p *Pool) initQueue() {
	p.queue.RetransmitMult = retransmitMult
	p.queue.NumNodes = func() int { return int(p.alive.Load()) }

	// The queue tells broadcasts of one length apart by a number, and counts from 0 again whenever it is empty, even for the moment
	// in which it replaces its only one. A later broadcast would then overwrite that one. So the queue keeps one that fits no packet.
	const largerThanAnyPacket = 1 << 16
	p.queue.QueueBroadcast(broadcast{name: "placeholder", message: make([]byte, largerThanAnyPacket)})
}

// broadcast is an entry in memberlist's queue. A newer one with the same name replaces it, so the queue can't grow beyond
// the limits of entries.
type broadcast struct {
	name    string
	message []byte
}

var _ memberlist.NamedBroadcast = broadcast{}

func (b broadcast) Name() string                          { return b.name }
func (b broadcast) Message() []byte                       { return b.message }
func (b broadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b broadcast) Finished()                             {}
