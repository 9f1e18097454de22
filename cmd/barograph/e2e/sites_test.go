//go:build !race

package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// site is a data centre: a network namespace with addresses of its own, 10.83.N.1 and so on. Programs in it reach each other by
// loopback addresses, and other sites only by links.
type site struct {
	t      *testing.T
	name   string
	number int
	space  int    // file descriptor of the namespace
	run    string // a script that runs barograph in it
}

// siteLink connects two sites.
type siteLink struct {
	ends [2]*site
	devs [2]string
	rate string // as tc has it; empty for no limit
}

// sites are those that exist, by the third number of their addresses, for connections of the test.
var sites sync.Map

// newSite creates a site. It skips the test where that is not allowed.
func newSite(t *testing.T, number int) *site {
	t.Helper()
	testenv.Program(t, "ip")
	testenv.Program(t, "tc")
	s := &site{t: t, name: fmt.Sprintf("barograph-e2e-%d-%d", os.Getpid(), number), number: number}
	if out, err := exec.Command("ip", "netns", "add", s.name).CombinedOutput(); err != nil {
		t.Skipf("network namespaces are not allowed here: %s", out)
	}
	t.Cleanup(func() { s.command("ip", "netns", "del", s.name) })
	space, err := unix.Open("/run/netns/"+s.name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Close(space) })
	s.space = space
	s.ip("link set lo up")
	for i := range 9 {
		s.ip(fmt.Sprintf("addr add %s/32 dev lo", s.addr(i+1)))
	}
	s.run = filepath.Join(t.TempDir(), "barograph")
	s.runs(binary)
	sites.Store(fmt.Sprint(number), s)
	t.Cleanup(func() { sites.Delete(fmt.Sprint(number)) })
	return s
}

// runs has the script run a program.
func (s *site) runs(program string) {
	s.t.Helper()
	text := fmt.Sprintf("#!/bin/sh\nexec ip netns exec %s %s \"$@\"\n", s.name, program)
	require.NoError(s.t, os.WriteFile(s.run, []byte(text), 0o755))
}

// addr returns an address of the site.
func (s *site) addr(n int) string { return fmt.Sprintf("10.83.%d.%d", s.number, n) }

func (s *site) command(name string, args ...string) {
	s.t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	require.NoError(s.t, err, "%s %s: %s", name, strings.Join(args, " "), out)
}

// ip runs a command of ip in the site.
func (s *site) ip(args string) {
	s.t.Helper()
	s.command("ip", append([]string{"-n", s.name}, strings.Fields(args)...)...)
}

// within calls do on a thread that is in the site. The sockets that it creates stay there. The thread goes on afterwards, since programs
// that it has started would end with it.
func (s *site) within(do func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(own) }()
	if err := unix.Setns(s.space, unix.CLONE_NEWNET); err != nil {
		return err
	}
	defer func() {
		if err := unix.Setns(own, unix.CLONE_NEWNET); err != nil {
			panic(err) // All that follows would be in the wrong place.
		}
	}()
	return do()
}

// dial connects from within the site.
func (s *site) dial(ctx context.Context, addr string) (c net.Conn, err error) {
	err = s.within(func() error {
		c, err = (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		return err
	})
	return c, err
}

// dialSites has the client of all tests reach the sites.
func dialSites(ctx context.Context, network, addr string) (net.Conn, error) {
	if number, _, ok := strings.Cut(strings.TrimPrefix(addr, "10.83."), "."); ok && strings.HasPrefix(addr, "10.83.") {
		if s, ok := sites.Load(number); ok {
			return s.(*site).dial(ctx, addr)
		}
	}
	return (&net.Dialer{}).DialContext(ctx, network, addr)
}

// link connects two sites. The rate is one of tc, such as 20mbit, or empty.
func link(a, b *site, rate string) *siteLink {
	l := &siteLink{ends: [2]*site{a, b}, rate: rate}
	for i := range l.devs {
		l.devs[i] = fmt.Sprintf("to%d", l.ends[1-i].number)
	}
	a.ip(fmt.Sprintf("link add %s type veth peer name %s netns %s", l.devs[0], l.devs[1], b.name))
	for i, s := range l.ends {
		if rate != "" {
			s.command("tc", "-n", s.name, "qdisc", "add", "dev", l.devs[i], "root", "tbf", "rate", rate, "burst", "64kb", "latency", "400ms")
		}
	}
	l.up()
	return l
}

// up makes the link work, also after it was cut in any way.
func (l *siteLink) up() {
	for i, s := range l.ends {
		s.ip("link set " + l.devs[i] + " up")
	}
	for i, s := range l.ends {
		s.ip(fmt.Sprintf("route replace 10.83.%d.0/24 dev %s src %s", l.ends[1-i].number, l.devs[i], s.addr(1)))
	}
}

// down takes the link away: connections fail at once.
func (l *siteLink) down() { l.ends[0].ip("link set " + l.devs[0] + " down") }

// hang has the second end drop all that it sends: the first one waits for answers.
func (l *siteLink) hang() {
	l.ends[1].ip(fmt.Sprintf("route replace blackhole 10.83.%d.0/24", l.ends[0].number))
}

// received returns how many bytes the first end has received over the link.
func (l *siteLink) received() (n int64) {
	out, err := exec.Command("ip", "netns", "exec", l.ends[0].name, "cat", "/sys/class/net/"+l.devs[0]+"/statistics/rx_bytes").Output()
	require.NoError(l.ends[0].t, err)
	_, err = fmt.Sscan(string(out), &n)
	require.NoError(l.ends[0].t, err)
	return n
}

// far forwards connections from a port of the site to an address in another one, and delays all bytes each way. It returns the
// port's address.
func (s *site) far(to string, delay time.Duration) string {
	s.t.Helper()
	var l net.Listener
	require.NoError(s.t, s.within(func() (err error) {
		l, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}))
	ctx, stop := context.WithCancel(context.Background())
	var all sync.WaitGroup
	s.t.Cleanup(func() {
		stop()
		l.Close()
		all.Wait()
	})
	all.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer near.Close()
				other, err := s.dial(ctx, to)
				if err != nil {
					return
				}
				defer other.Close()
				defer context.AfterFunc(ctx, func() { near.Close(); other.Close() })()
				var ways sync.WaitGroup
				ways.Go(func() { delayed(near, other, delay) })
				ways.Go(func() { delayed(other, near, delay) })
				ways.Wait()
			})
		}
	})
	return l.Addr().String()
}

// delayed copies what arrives, some time later, and then closes both connections.
func delayed(to, from net.Conn, delay time.Duration) {
	type piece struct {
		due  time.Time
		data []byte
	}
	pieces := make(chan piece, 256)
	go func() {
		defer close(pieces)
		for {
			data := make([]byte, 32<<10)
			n, err := from.Read(data)
			if n > 0 {
				pieces <- piece{time.Now().Add(delay), data[:n]}
			}
			if err != nil {
				return
			}
		}
	}()
	for p := range pieces {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			break
		}
	}
	to.Close()
	from.Close()
	for range pieces { // The reader ends.
	}
}

// regionAt plans a cluster of n nodes in a site.
func regionAt(s *site, n int, args ...string) *region {
	s.t.Helper()
	r := planRegion(s.t, n, args...)
	r.program, r.env = s.run, []string{"BAROGRAPH_OPEN_ACCESS=true"}
	for i, node := range r.nodes {
		node.web = s.addr(i+1) + ":11013"
	}
	return r
}
