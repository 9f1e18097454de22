package loopback

import (
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// More addresses than there are hosts are in use at the same time, for TCP and UDP.
func TestAddressesAreFree(t *testing.T) {
	for range 300 {
		addr := Address()

		l, err := net.Listen("tcp", addr)
		require.NoError(t, err)
		t.Cleanup(func() { l.Close() })

		u, err := net.ListenPacket("udp", addr)
		require.NoError(t, err)
		t.Cleanup(func() { u.Close() })
	}
}

func TestHostsDiffer(t *testing.T) {
	if !hasManyHosts() {
		t.Skip("this system has only 127.0.0.1")
	}

	seen := map[string]bool{"127.0.0.1": true}
	for range 254 {
		host := Host()
		require.True(t, net.ParseIP(host).IsLoopback(), host)
		require.NotContains(t, seen, host)
		seen[host] = true
	}
}

func TestPortsStayBelowTheEphemeralRange(t *testing.T) {
	const highestDefault, firstEphemeral = 19333, 32768 // The former is SeaweedFS's.

	host, seen := Host(), map[int]bool{}
	for range 2 * portCount {
		port, err := strconv.Atoi(Port(host))
		require.NoError(t, err)
		require.Greater(t, port, highestDefault)
		require.Less(t, port, firstEphemeral)

		require.Equal(t, len(seen) == portCount, seen[port], "a port is repeated only when all have been used")
		seen[port] = true
	}
}
