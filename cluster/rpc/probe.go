package rpc

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	// probeKind is a raw connection on which a node returns probeBytes, which exceed even a jumbo frame.
	probeKind  = "probe"
	probeBytes = 12 << 10
	// ProbeTimeout is the time limit of a whole probe.
	ProbeTimeout = 2 * time.Second
)

// Fault is what a probe has found wrong with the network. Nodes publish its number.
type Fault byte

// The faults.
const (
	NoFault Fault = iota
	Dropped
	Rejected
	Hung
)

func (f Fault) String() string {
	switch f {
	case NoFault:
		return "connections work"
	case Dropped:
		return "connection attempts time out"
	case Rejected:
		return "connection attempts are rejected, or have no route"
	case Hung:
		return "connections open but then hang, as they do if large packets are dropped"
	}
	return "connections fail"
}

// Probe opens a new connection to a peer, and sends large packets both ways. It returns an error without a fault if the network
// is not to blame, as when the peer refuses the handshake. Its outcome does not affect other calls.
func (t *Transport) Probe(ctx context.Context, to Peer) (Fault, error) {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	raw, err := t.opts.Network.Dial(ctx, to.Addr)
	if err != nil {
		return dialFault(err), err
	}

	c := t.newConn(raw)
	defer func() { _ = c.Close() }()
	err = c.within(ctx, ProbeTimeout, func() error {
		if err := t.secureClient(ctx, c); err != nil {
			return err
		}
		if _, err := t.sayHello(c, to, purposeRaw, probeKind); err != nil {
			return err
		}
		payload := make([]byte, probeBytes)
		if _, err := c.Write(payload); err != nil {
			return err
		}
		_, err := io.ReadFull(c, payload)
		return err
	})
	if isTimeout(err) {
		return Hung, err
	}
	return NoFault, err
}

func dialFault(err error) Fault {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return NoFault // It would affect all nodes, whose open connections still work.
	}
	if isTimeout(err) {
		return Dropped
	}
	switch errno, _ := errors.AsType[syscall.Errno](err); errno {
	case syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.EPERM, syscall.EACCES:
		return Rejected
	}
	return NoFault
}

func isTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout() || errors.Is(err, context.DeadlineExceeded)
}

func (t *Transport) serveProbe(ctx context.Context, c *conn) {
	defer func() { _ = c.Close() }()
	_ = c.within(ctx, t.opts.HandshakeTimeout, func() error { // The peer notices a failure.
		_, err := io.CopyN(c, c, probeBytes)
		return err
	})
}

// TakeFailed returns the peers to which a dial has failed, or a link has been lost, since the last call.
func (t *Transport) TakeFailed() []placement.NodeID {
	t.failedPeers.Lock()
	defer t.failedPeers.Unlock()
	defer clear(t.failedPeers.ids)
	return slices.Collect(maps.Keys(t.failedPeers.ids))
}

func (t *Transport) noteFailed(id placement.NodeID) {
	t.failedPeers.Lock()
	defer t.failedPeers.Unlock()
	if len(t.failedPeers.ids) < maxPeers {
		t.failedPeers.ids[id] = true
	}
}
