package gossip

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPreferred(t *testing.T) {
	for _, c := range []struct{ addrs, last, want string }{
		{"lo=127.0.0.1 eth0=203.0.113.7 eth1=fd00::1 eth1=10.1.2.3", "", "10.1.2.3"},
		{"lo=127.0.0.1 eth0=fe80::1 eth0=203.0.113.7", "", "203.0.113.7"},
		{"eth0=203.0.113.7 eth0=fd00::1", "", "fd00::1"},
		{"lo=::1 lo=127.0.0.1", "", "127.0.0.1"},
		{"lo=127.0.0.2", "", "127.0.0.2"},
		{"", "", "127.0.0.1"},

		{"docker0=172.17.0.1 br-0123456789ab=172.18.0.1 eth0=100.64.0.1", "", "100.64.0.1"},
		{"docker0=172.17.0.1 eth0=100.64.0.1", "172.17.0.1", "100.64.0.1"},
		{"lo=127.0.0.1 docker0=172.17.0.1", "", "172.17.0.1"},
		{"lo=10.8.0.100 eth0=10.1.2.3", "", "10.1.2.3"},
		{"eth0=203.0.113.7 br0=10.1.2.3", "", "10.1.2.3"},

		{"wg0=10.9.0.1 eth0=203.0.113.7", "203.0.113.7", "203.0.113.7"},
		{"eth0=10.1.2.3", "10.1.2.4", "10.1.2.3"},
		{"lo=127.0.0.1 eth0=10.1.2.3", "127.0.0.1", "10.1.2.3"},
	} {
		var addrs []localAddress
		for field := range strings.FieldsSeq(c.addrs) {
			device, ip, _ := strings.Cut(field, "=")
			addrs = append(addrs, localAddress{ip: netip.MustParseAddr(ip), device: device})
		}
		last, _ := netip.ParseAddr(c.last)
		require.Equal(t, c.want, preferred(addrs, last).String(), c)
	}
}
