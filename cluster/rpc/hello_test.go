package rpc

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// same compares with a fixture.
func same(t *testing.T, name string, got []byte) {
	t.Helper()
	require.Equal(t, golden.Fixture(t, "testdata/v2/"+name, got), got)
}

// ofFixtures are the versions of the program that wrote the fixtures.
var ofFixtures = Versions{2, 3}

func someHello() *hello {
	return &hello{speaks: Versions{1, 3}, purpose: purposeRaw, to: id(2), from: identity(1), kind: "raft", window: minWindow}
}

func TestGoldenHandshake(t *testing.T) {
	h := someHello()
	same(t, "hello.bin", appendHello(nil, h))
	body, err := readPacket(bytes.NewReader(appendHello(nil, h)))
	require.NoError(t, err)
	got, err := decodeHello(append(body, "of a later version"...), ofFixtures)
	require.NoError(t, err)
	require.Equal(t, *h, got)

	for name, a := range map[string]*helloResponse{
		"welcome.bin": {version: 2, from: identity(2), window: 1 << 20},
		"refusal.bin": {refusal: refusedCluster, words: `it is of cluster "a", and not of "b"`},
	} {
		same(t, name, appendHelloResponse(nil, a))
		body, err := readPacket(bytes.NewReader(appendHelloResponse(nil, a)))
		require.NoError(t, err)
		got, err := decodeHelloResponse(body, ofFixtures)
		require.NoError(t, err)
		require.Equal(t, *a, got)
	}
}

func TestHandshakeRefusesNonsense(t *testing.T) {
	whole := appendHello(nil, someHello())
	for n := range whole {
		_, err := readPacket(bytes.NewReader(whole[:n]))
		require.Error(t, err, "%d bytes", n)
	}
	body := whole[len(magic)+2:]
	for n := range body {
		_, err := decodeHello(body[:n], ofFixtures)
		require.Error(t, err, "%d bytes", n)
	}
	_, err := readPacket(bytes.NewReader([]byte("GET / HTTP/1.1\r\n\r\n")))
	require.ErrorContains(t, err, "does not speak this protocol")
	_, err = readPacket(bytes.NewReader([]byte(magic + "\xff\xff")))
	require.ErrorContains(t, err, "65535 bytes, more than")
	h := someHello()
	h.window = minWindow - 1
	_, err = decodeHello(appendHello(nil, h)[len(magic)+2:], ofFixtures)
	require.ErrorContains(t, err, "window")
	_, err = decodeHelloResponse(appendHelloResponse(nil, &helloResponse{version: Supported.Highest + 1, window: minWindow})[len(magic)+2:], Supported)
	require.ErrorContains(t, err, "version 14")
}

// log has the log of a node.
type log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Each rejection is explained on both sides, and counted.
func TestRefusals(t *testing.T) {
	var said log
	a := start(t, 1)
	b := startOpts(t, Options{Identity: identity(2), MaxPeerConns: 1, Logger: slog.New(slog.NewTextHandler(&said, nil))})
	other := identity(3)
	other.Cluster = "test"
	c := startOpts(t, Options{Identity: other})
	twin := startOpts(t, Options{Identity: identity(2)})
	later := startOpts(t, Options{Identity: identity(4)})

	refused := func(from *node, to Peer, code Code, why refusal, words string) {
		t.Helper()
		before := value(b.metrics.refusals[accepting][why])
		_, err := from.Call(soon(t), to, "echo", nil)
		require.Equal(t, code, CodeOf(err))
		require.ErrorContains(t, err, words)
		require.Equal(t, 1, value(from.metrics.refusals[dialling][why]))
		eventually(t, func() bool { return value(b.metrics.refusals[accepting][why]) == before+1 })
		_, err = from.Call(soon(t), to, "echo", nil)
		require.Equal(t, Unavailable, CodeOf(err), "later")
		require.ErrorContains(t, err, words)
	}
	refused(c, b.peer, Refused, refusedCluster, `it is of cluster "prod", and not of "test"`)
	refused(a, Peer{id(7), b.peer.Addr}, Refused, refusedOther,
		"it is node b (00000000-0000-0000-0000-000000000002), and not 00000000-0000-0000-0000-000000000007")
	refused(twin, Peer{id(5), b.peer.Addr}, Refused, refusedSelf, "the caller's own ID 00000000-0000-0000-0000-000000000002")
	_, err := later.Call(soon(t), b.peer, "echo", nil)
	require.NoError(t, err)
	later.methods["bulk"] = &method{Name: "bulk", Class: Bulk}
	_, err = later.Call(soon(t), b.peer, "bulk", nil)
	require.Equal(t, Unavailable, CodeOf(err))
	require.ErrorContains(t, err, "it has 1 connections of this node already")
	require.Equal(t, 1, value(b.metrics.limits[limitPeerConns]))
	for _, words := range []string{`cluster=test answer="it is of cluster`, "the caller's own ID"} {
		eventually(t, func() bool { return strings.Contains(said.String(), words) })
	}

	t.Run("version", func(t *testing.T) {
		conn, err := net.Dial("tcp", b.peer.Addr)
		require.NoError(t, err)
		defer conn.Close()
		h := someHello()
		h.speaks = Versions{98, 99}
		_, err = conn.Write(appendHello(nil, h))
		require.NoError(t, err)
		body, err := readPacket(conn)
		require.NoError(t, err)
		answer, err := decodeHelloResponse(body, Supported)
		require.NoError(t, err)
		require.Equal(t, refusedVersion, answer.refusal)
		require.Equal(t, "it speaks versions 12 to 13 of the protocol (software 1.0), and the caller versions 98 to 99: upgrade the older one first to a release that speaks both", answer.words)
	})
	t.Run("another protocol", func(t *testing.T) {
		conn, err := net.Dial("tcp", b.peer.Addr)
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
		require.NoError(t, err)
		_, err = conn.Read(make([]byte, 1))
		require.Error(t, err)
		eventually(t, func() bool { return value(b.metrics.failed[accepting]) == 1 })
	})
}

// Nodes use the newest version that both know. If there is none, both report that.
func TestVersions(t *testing.T) {
	for _, c := range []struct {
		a, b   Versions
		common uint8
	}{
		{Versions{1, 1}, Versions{1, 1}, 1},
		{Versions{1, 3}, Versions{2, 5}, 3},
		{Versions{2, 5}, Versions{1, 3}, 3},
		{Versions{1, 2}, Versions{3, 4}, 0},
		{Versions{3, 4}, Versions{1, 2}, 0},
		{Versions{1, 1}, Versions{}, 0},
	} {
		require.Equal(t, c.common, c.a.Common(c.b), "%v and %v", c.a, c.b)
	}

	speaking := func(n byte, v Versions) (*node, *log) {
		said := &log{}
		return startOpts(t, Options{Identity: identity(n), Logger: slog.New(slog.NewTextHandler(said, nil))}, func(tr *Transport) { tr.speaks = v }), said
	}
	now, heard := speaking(1, Versions{1, 2})
	next, _ := speaking(2, Versions{2, 3})
	far, _ := speaking(3, Versions{3, 4})
	for _, pair := range [][2]*node{{now, next}, {next, now}, {next, far}, {far, next}} {
		_, a, err := pair[0].connect(soon(t), pair[1].peer, byte(Bulk), "")
		require.Nil(t, err)
		require.Equal(t, pair[0].speaks.Common(pair[1].speaks), a.version)
	}
	const words = "it speaks versions %d to %d of the protocol (software 1.0), and the caller versions %d to %d: upgrade the older one first"
	_, err := far.Call(soon(t), now.peer, "echo", nil)
	require.Equal(t, Refused, CodeOf(err))
	require.ErrorContains(t, err, fmt.Sprintf(words, 1, 2, 3, 4))
	eventually(t, func() bool { return strings.Contains(heard.String(), fmt.Sprintf(words, 1, 2, 3, 4)) })
	_, err = now.Call(soon(t), far.peer, "echo", nil)
	require.ErrorContains(t, err, fmt.Sprintf(words, 3, 4, 1, 2))
}

// The side that dials checks the answer as well, since the other node may run other software.
func TestJudgeAnswer(t *testing.T) {
	self := identity(1)
	for _, c := range []struct {
		from Identity
		why  refusal
	}{
		{identity(2), welcome},
		{identity(1), refusedSelf},
		{identity(3), refusedOther},
		{Identity{Cluster: "test", Node: id(2)}, refusedCluster},
	} {
		why, words := checkHelloResponse(&self, id(2), &helloResponse{from: c.from})
		require.Equal(t, c.why, why)
		require.Equal(t, why == welcome, words == "")
	}
	why, _ := judgeHello(&self, Supported, &hello{speaks: Supported, to: self.Node, from: Identity{Cluster: "prod", Node: placement.NodeID{}}})
	require.Equal(t, refusedOther, why)
	require.Equal(t, "unknown", refusal(200).String())
}

func TestHandshakeTakesTooLong(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		host := simnet.New(1).Host("nodes")
		a := startOpts(t, Options{Identity: identity(1), Network: host, Listen: "nodes:0", HandshakeTimeout: 50 * time.Millisecond, MaxConns: 2})

		var conns []net.Conn
		for range 3 {
			conn, err := host.Dial(t.Context(), a.peer.Addr)
			require.NoError(t, err)
			defer conn.Close()
			conns = append(conns, conn)
		}
		for _, conn := range conns {
			_, err := conn.Read(make([]byte, 1))
			require.Error(t, err)
		}
		eventually(t, func() bool { return value(a.metrics.failed[accepting]) == 2 })
		require.Equal(t, 1, value(a.metrics.limits[limitConns]))

		b := startOpts(t, Options{Identity: identity(2), Network: host, Listen: "nodes:0"})
		_, err := b.Call(soon(t), a.peer, "echo", nil)
		require.NoError(t, err)
	})
}

func TestOptions(t *testing.T) {
	_, err := New(Options{})
	require.ErrorContains(t, err, "no node ID")
	long := identity(1)
	long.Region = string(make([]byte, 256))
	_, err = New(Options{Identity: long})
	require.ErrorContains(t, err, "256 bytes of name")
	_, err = New(Options{Identity: identity(1), KeepAlive: -1})
	require.Error(t, err)
	_, err = New(Options{Identity: identity(1), MaxConns: -1})
	require.Error(t, err)
	tr, err := New(Options{Identity: identity(1)})
	require.NoError(t, err)
	_, err = tr.Call(t.Context(), Peer{id(2), "b"}, "none", nil)
	require.Equal(t, NotFound, CodeOf(err))
	handlers(tr)
	_, err = tr.Call(t.Context(), Peer{id(2), "b"}, "echo", nil)
	require.Equal(t, errNotRunning, err)
	require.Panics(t, func() { handlers(tr) })
}

func FuzzHandshake(f *testing.F) {
	f.Add(appendHello(nil, someHello()))
	f.Add(appendHelloResponse(nil, &helloResponse{version: Supported.Highest, from: identity(2), window: 1 << 20}))
	f.Add(appendHelloResponse(nil, &helloResponse{refusal: refusedSelf, words: "no"}))
	f.Fuzz(func(t *testing.T, data []byte) {
		body, err := readPacket(bytes.NewReader(data))
		if err != nil {
			return
		}
		if h, err := decodeHello(body, Supported); err == nil && Supported.Common(h.speaks) != 0 {
			again, err := decodeHello(appendHello(nil, &h)[len(magic)+2:], Supported)
			require.NoError(t, err)
			require.Equal(t, h, again)
		}
		if a, err := decodeHelloResponse(body, Supported); err == nil {
			again, err := decodeHelloResponse(appendHelloResponse(nil, &a)[len(magic)+2:], Supported)
			require.NoError(t, err)
			require.Equal(t, a, again)
		}
	})
}
