package loopback

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
)

// The ports end before 32768, where the ephemeral range of Linux begins.
const (
	firstPort = 27200
	portCount = 5000
)

// hosts counts the calls of Host.
var hosts atomic.Uint32

// hasManyHosts reports whether servers can listen at other loopback addresses than 127.0.0.1.
var hasManyHosts = sync.OnceValue(func() bool {
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		return false
	}
	l.Close()
	return true
})

// Host returns a loopback address that no other process uses, or 127.0.0.1 if the system has no other. Of one process, the
// first 254 differ.
func Host() string {
	if !hasManyHosts() {
		return "127.0.0.1"
	}

	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 1+pid/254%254, 1+pid%254, 1+hosts.Add(1)%254)
}

// Address returns an address where a server can listen, with a host of its own.
func Address() string { return At(Host()) }

// At returns another address at a host.
func At(host string) string { return net.JoinHostPort(host, Port(host)) }

// next has the next port of each host, as an offset from firstPort.
var next = struct {
	sync.Mutex
	byHost map[string]int
}{byHost: map[string]int{}}

// Port returns the next port of a host, for TCP and UDP. A port is returned again only after 5,000 calls for that host.
func Port(host string) string {
	next.Lock()
	defer next.Unlock()

	// A random start keeps processes apart that have to share a host.
	offset, known := next.byHost[host]
	if !known {
		offset = rand.IntN(portCount)
	}

	next.byHost[host] = (offset + 1) % portCount
	return strconv.Itoa(firstPort + offset)
}
