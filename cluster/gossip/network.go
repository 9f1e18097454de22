package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// Network carries gossip. The default is the machine's network; tests use a simnet.Host.
type Network interface {
	Listen(ctx context.Context, addr string) (net.Listener, error)
	ListenPacket(ctx context.Context, addr string) (net.PacketConn, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// system is the machine's network: TCP and UDP.
type system struct{}

func (system) Listen(ctx context.Context, addr string) (net.Listener, error) {
	return (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
}

// ListenPacket also asks for a buffer that is large enough for some hundred packets. It ignores it if the system does
// not allow that.
func (system) ListenPacket(ctx context.Context, addr string) (net.PacketConn, error) {
	c, err := (&net.ListenConfig{}).ListenPacket(ctx, "udp", addr)
	if u, ok := c.(*net.UDPConn); ok {
		_ = u.SetReadBuffer(1 << 20)
	}
	return c, err
}

func (system) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
}

// listenBoth listens for streams and packets on the same port. For port 0 it tries several, since a port may be free
// for one of the two only.
func listenBoth(ctx context.Context, n Network, addr string) (l net.Listener, c net.PacketConn, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, nil, err
	}
	for range 10 {
		if l, err = n.Listen(ctx, addr); err != nil {
			return nil, nil, err
		}
		_, got, err := net.SplitHostPort(l.Addr().String())
		if err != nil {
			l.Close()
			return nil, nil, err
		}
		if c, err = n.ListenPacket(ctx, net.JoinHostPort(host, got)); err == nil {
			return l, c, nil
		}
		l.Close()
		if port != "0" {
			return nil, nil, err
		}
	}
	return nil, nil, fmt.Errorf("listen on %s: no port is free for both TCP and UDP", addr)
}

// advertised returns the address at which other nodes reach a node that listens at local.
func (o *Options) advertised(ctx context.Context, local net.Addr) (netip.AddrPort, error) {
	at, err := netip.ParseAddrPort(local.String())
	if err != nil {
		return netip.AddrPort{}, err
	}
	if o.Advertise != "" {
		ip, err := netip.ParseAddr(o.Advertise)
		if err != nil {
			ips, err := o.Resolve(ctx, o.Advertise)
			if err == nil && len(ips) == 0 {
				err = errors.New("it has no address")
			}
			if err != nil {
				return netip.AddrPort{}, fmt.Errorf("resolve the host to advertise %q: %w", o.Advertise, err)
			}
			ip = ips[0]
		}
		return netip.AddrPortFrom(ip.Unmap(), at.Port()), nil
	}
	ip := at.Addr().Unmap()
	if ip.IsUnspecified() {
		addrs, err := localAddresses()
		if err != nil {
			return netip.AddrPort{}, fmt.Errorf("find an address to advertise: %w", err)
		}
		ip = preferred(addrs, o.LastAddress.Addr())
	}
	return netip.AddrPortFrom(ip, at.Port()), nil
}
