package simnet

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"
)

// ErrKilled is returned by all calls of a host after [Network.Kill].
var ErrKilled = errors.New("host was killed")

// Limits of buffers and queues.
const (
	streamBuffer = 64 << 10 // Unread bytes of a stream, per direction.
	backlog      = 128      // Connections of a listener that wait for Accept.
	packetQueue  = 1024     // Unread packets of a socket; further ones are dropped.
	maxPacket    = 65507    // Bytes of a packet, as with UDP over IPv4.
)

// Network is a set of hosts and the links between them.
type Network struct {
	seed    uint64
	changed sync.Cond // Signals faults and connections to calls of Dial and Accept.

	mu struct {
		sync.Mutex
		hosts    map[string]*Host // The latest host of each name, which may be killed.
		names    map[netip.Addr]string
		links    map[[2]string]*link
		settings settings // For future links.
		conns    map[*conn]struct{}
	}
}

// link is one direction between two hosts. The network's lock guards it.
type link struct {
	settings
	cut bool
	// blocked is set if no connection can be opened in this direction.
	blocked  bool
	firewall Firewall
	rng      *rand.Rand
}

type settings struct {
	min, max time.Duration
	loss     float64
}

// New returns a network without hosts. The seed determines losses and delays.
func New(seed uint64) *Network {
	n := &Network{seed: seed}
	n.changed.L = &n.mu.Mutex
	n.mu.hosts = map[string]*Host{}
	n.mu.names = map[netip.Addr]string{}
	n.mu.links = map[[2]string]*link{}
	n.mu.conns = map[*conn]struct{}{}
	return n
}

// Host returns the host with this name, or a new one if there is none or it was killed.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	last := n.mu.hosts[name]
	if last != nil && last.killed == nil {
		return last
	}
	h := &Host{net: n, name: name, listeners: map[uint16]*listener{}, sockets: map[uint16]*packetConn{}}
	if last != nil {
		h.ip = last.ip
	} else {
		i := len(n.mu.hosts) + 1
		h.ip = netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
		n.mu.names[h.ip] = name
	}
	n.mu.hosts[name] = h
	return h
}

// linkLocked returns the link from one host to another.
func (n *Network) linkLocked(from, to string) *link {
	key := [2]string{from, to}
	l := n.mu.links[key]
	if l == nil {
		h := fnv.New64a()
		h.Write([]byte(from + "\x00" + to))
		l = &link{settings: n.mu.settings, rng: rand.New(rand.NewPCG(n.seed, h.Sum64()))}
		n.mu.links[key] = l
	}
	return l
}

// delay returns a random delay for the link.
func (l *link) delay() time.Duration {
	if l.max <= l.min {
		return l.min
	}
	return l.min + time.Duration(l.rng.Int64N(int64(l.max-l.min)+1))
}

// resolveLocked splits HOST:PORT and finds the host's name.
func (n *Network) resolveLocked(addr string) (name string, port uint16, err error) {
	host, p, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	number, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("port of %q: %w", addr, err)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		name, ok := n.mu.names[ip.Unmap()]
		if !ok {
			name = host // There is no host at this address.
		}
		return name, uint16(number), nil
	}
	if n.mu.hosts[host] == nil {
		return "", 0, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return host, uint16(number), nil
}

// waitLocked waits for a condition, or until a time if it is set.
func (n *Network) waitLocked(c *sync.Cond, until time.Time) {
	if !until.IsZero() {
		t := time.AfterFunc(time.Until(until), func() {
			// After this lock, every goroutine that checked the time before is waiting for the condition.
			n.mu.Lock()
			defer n.mu.Unlock()
			c.Broadcast()
		})
		defer t.Stop()
	}
	c.Wait()
}

// wake wakes calls of Dial and Accept.
func (n *Network) wake() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.changed.Broadcast()
}

// wakeAllLocked wakes all waiting calls.
func (n *Network) wakeAllLocked() {
	n.changed.Broadcast()
	for c := range n.mu.conns {
		c.wakeLocked()
	}
	for _, h := range n.mu.hosts {
		for _, p := range h.sockets {
			p.ready.Broadcast()
		}
	}
}

// earliest returns the earlier time; zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// passed reports whether a deadline has passed; zero is no deadline.
func passed(deadline, now time.Time) bool {
	return !deadline.IsZero() && !now.Before(deadline)
}
