package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// localAddress is an address of one of the machine's interfaces.
type localAddress struct {
	ip     netip.Addr
	device string
}

// containerDevice matches the bridges and overlays of containers and virtual machines, whose addresses are the same on many hosts, or
// unreachable from others. A bridge like br0 or vmbr0 often has the host's own address.
var containerDevice = regexp.MustCompile(
	`^(docker|br-[0-9a-f]{12}$|podman|cni|nerdctl|virbr|lxcbr|lxdbr|incusbr|flannel|cali|vxlan\.calico|tunl|cilium|weave|kube-|nodelocaldns)`)

func localAddresses() (all []localAddress, _ error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, device := range devices {
		addrs, err := device.Addrs()
		if err != nil {
			return nil, fmt.Errorf("interface %s: %w", device.Name, err)
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				all = append(all, localAddress{ip: p.Addr().Unmap(), device: device.Name})
			}
		}
	}
	return all, nil
}

func isLocal(ip netip.Addr) bool {
	all, _ := localAddresses() // Without them, only loopback is known to be local.
	return ip.IsLoopback() || slices.ContainsFunc(all, func(a localAddress) bool { return a.ip == ip })
}

// preferred chooses one of the machine's addresses: that of the last run, a private one, or another global one, and IPv4 before IPv6.
// Those of containers come after all others but loopback.
func preferred(addrs []localAddress, last netip.Addr) netip.Addr {
	drawbacks := func(a localAddress) (rank int) {
		isShared := containerDevice.MatchString(a.device) || a.device == "lo" && a.ip != last // lo may have the address of a load balancer.
		for _, has := range []bool{!a.ip.IsGlobalUnicast(), isShared, a.ip != last, !a.ip.IsPrivate(), !a.ip.Is4()} {
			rank *= 2
			if has {
				rank++
			}
		}
		return rank
	}

	addrs = slices.DeleteFunc(slices.Clone(addrs), func(a localAddress) bool { return a.ip.IsLinkLocalUnicast() })
	if len(addrs) == 0 {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return slices.MinFunc(addrs, func(a, b localAddress) int { return drawbacks(a) - drawbacks(b) }).ip
}

// absence is long enough for the others to notice that nobody listens at an address.
const absence = 6 * time.Second

// vacateLastAddress delays the start of a node that has moved to another address of the same machine. It would answer probes at the
// old one too, so after a crash the others would never accept the new one, and it would take itself for its twin.
func (p *Pool) vacateLastAddress(ctx context.Context) {
	last := p.opts.LastAddress
	host, port, _ := net.SplitHostPort(p.opts.Listen) // Validate has checked it.
	listensThere := (host == "" || net.ParseIP(host).IsUnspecified()) && port == fmt.Sprint(last.Port())
	if _, isSystem := p.opts.Network.(system); !isSystem || !last.IsValid() || !listensThere || !isLocal(last.Addr()) {
		return
	}
	self, err := p.opts.advertised(ctx, &net.TCPAddr{IP: net.IPv4zero, Port: int(last.Port())})
	if err != nil || self == last {
		return
	}

	p.log.Info("The advertised address has changed; waiting until the other nodes have given up the old one", "old", last, "new", self)
	p.startsAt.Store(new(time.Now().Add(absence)))
	backoff.Sleep(ctx, absence)
}

// DelayedUntil returns when gossip starts, or has started, if it had to wait for that. Otherwise it returns the zero time.
func (p *Pool) DelayedUntil() time.Time {
	if at := p.startsAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}
