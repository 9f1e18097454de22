package simnet

import (
	"slices"
	"time"
)

// Cut stops all traffic from one host to another, but not the other direction. Stream data in transit waits, and
// packets are lost.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.setCutLocked(from, to, true)
}

// Heal undoes Cut.
func (n *Network) Heal(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.setCutLocked(from, to, false)
}

// Block keeps one host from connecting to another, as a firewall does, and breaks their connections. Unlike after Cut, the other
// host can still connect, and gets its responses. It lasts until the function that it returns is called.
func (n *Network) Block(from, to string) (unblock func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.linkLocked(from, to)
	l.blocked = true
	for c := range n.mu.conns {
		if c.out.link == l {
			c.closeLocked(ErrKilled)
		}
	}

	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		l.blocked = false
		n.wakeAllLocked()
	}
}

// Firewall says what is silently dropped on the way from one host to another.
type Firewall struct {
	// Port is a TCP port of the receiver, or 0.
	Port uint16
	UDP  bool
	// MTU is the size of the largest packet, and of the largest write to a stream, that gets through. 0 is no limit.
	MTU int
}

func (f Firewall) closes(port uint16) bool { return f.Port != 0 && f.Port == port }

func (f Firewall) fits(data []byte) bool { return f.MTU == 0 || len(data) <= f.MTU }

// Filter replaces the firewall from one host to another.
func (n *Network) Filter(from, to string, f Firewall) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.linkLocked(from, to).firewall = f
	n.wakeAllLocked()
}

// Partition cuts all links between hosts of different groups in both directions, and heals all others. Hosts in no
// group keep all their links.
func (n *Network) Partition(groups ...[]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key, l := range n.mu.links {
		if l.cut {
			n.setCutLocked(key[0], key[1], false)
		}
	}
	for i, group := range groups {
		for _, other := range slices.Concat(groups[i+1:]...) {
			for _, host := range group {
				n.setCutLocked(host, other, true)
				n.setCutLocked(other, host, true)
			}
		}
	}
}

// HealAll heals all links. Delays and losses remain.
func (n *Network) HealAll() { n.Partition() }

// setCutLocked cuts or heals a link, after delivering what has arrived by now.
func (n *Network) setCutLocked(from, to string, cut bool) {
	l, now := n.linkLocked(from, to), time.Now()
	for c := range n.mu.conns {
		if c.in.link == l {
			c.in.settle(now)
		}
	}
	l.cut = cut
	n.wakeAllLocked()
}

// Delay delays traffic from one host to another by a random time between minimum and maximum. Streams keep their order.
func (n *Network) Delay(from, to string, minimum, maximum time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.linkLocked(from, to)
	l.min, l.max = minimum, maximum
}

// Loss sets the share of packets, from 0 to 1, that are lost from one host to another.
func (n *Network) Loss(from, to string, p float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.linkLocked(from, to).loss = p
}

// DelayAll is Delay for all links, including future ones.
func (n *Network) DelayAll(minimum, maximum time.Duration) {
	n.setAll(func(s *settings) { s.min, s.max = minimum, maximum })
}

// LossAll is Loss for all links, including future ones.
func (n *Network) LossAll(p float64) {
	n.setAll(func(s *settings) { s.loss = p })
}

func (n *Network) setAll(set func(*settings)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	set(&n.mu.settings)
	for _, l := range n.mu.links {
		set(&l.settings)
	}
}

// Kill ends a host like kill -9 ends a process: its calls fail and its connections break.
func (n *Network) Kill(name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.mu.hosts[name]
	if h == nil || h.killed != nil {
		return
	}
	h.killed = ErrKilled
	for c := range n.mu.conns {
		if c.host == h {
			c.closeLocked(ErrKilled)
		}
	}
	for _, l := range h.listeners {
		l.closeLocked(ErrKilled)
	}
	for _, p := range h.sockets {
		p.closeLocked(ErrKilled)
	}
	n.wakeAllLocked()
}

// Pause pauses a host: its calls return after Resume, or when their connection is closed.
func (n *Network) Pause(name string) { n.setPaused(name, true) }

// Resume resumes a paused host.
func (n *Network) Resume(name string) { n.setPaused(name, false) }

func (n *Network) setPaused(name string, paused bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if h := n.mu.hosts[name]; h != nil {
		h.paused = paused
		n.wakeAllLocked()
	}
}
