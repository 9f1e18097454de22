package gossip

import (
	"encoding/binary"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// AckPayload returns the time by this node's clock. It is sent with the answer to a probe.
func (d delegate) AckPayload() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(d.p.opts.Now().UnixMicro()))
}

// longestTrip is the longest round trip after which the time in an answer is still used.
const longestTrip = 400 * time.Millisecond

// clockProbe has the readings of this node's clock and another one's at a probe.
type clockProbe struct{ own, other wallclock.Reading }

// NotifyPingComplete compares the clocks. The other node has sent its time about half a round trip ago.
func (d delegate) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	id, err := placement.ParseNodeID(other.Name)
	d.p.mu.Lock()
	delete(d.p.mu.tcpOnly, id)
	d.p.mu.Unlock()
	if err != nil || len(payload) != 8 || rtt > longestTrip {
		return
	}
	said := time.UnixMicro(int64(binary.BigEndian.Uint64(payload)))
	own := wallclock.Read(d.p.opts.Now)
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	d.p.mu.clocks[id] = clockProbe{own: own, other: wallclock.Reading{Time: said, At: own.At.Add(-rtt / 2)}}
}

// ClockReadings returns the clock of this node, and those of living members with an error of up to 0.2 s. Members that were not
// probed since this node's clock was last set are missing: the machine may have been suspended, with its monotonic clock.
func (p *Pool) ClockReadings() (own wallclock.Reading, others map[placement.NodeID]wallclock.Reading) {
	p.mu.Lock()
	defer p.mu.Unlock()
	own, others = wallclock.Read(p.opts.Now), make(map[placement.NodeID]wallclock.Reading, len(p.mu.clocks))
	for id, probe := range p.mu.clocks {
		m, known := p.mu.members[id]
		if known && m.State == Alive && own.AheadOf(probe.own).Abs() <= wallclock.Tolerance {
			others[id] = probe.other
		} else {
			delete(p.mu.clocks, id)
		}
	}
	return own, others
}

// Clocks returns how far the clocks of ClockReadings are ahead of this node's.
func (p *Pool) Clocks() map[placement.NodeID]time.Duration {
	own, others := p.ClockReadings()
	ahead := make(map[placement.NodeID]time.Duration, len(others))
	for id, other := range others {
		ahead[id] = other.AheadOf(own)
	}
	return ahead
}
