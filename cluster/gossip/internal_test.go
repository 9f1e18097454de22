package gossip

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// same compares bytes with a fixture.
func same(t *testing.T, name string, got []byte) {
	t.Helper()
	require.Equal(t, golden.Fixture(t, "testdata/"+name, hex.Dump(got)), hex.Dump(got))
}

func node(i byte) placement.NodeID { return placement.NodeID{0xba, 15: i} }

var fullMetadata = metadata{
	protocol: 3, lowest: 2, weight: 70000, started: 1_767_225_600_000,
	rpcAddr: "10.0.0.1:11014", name: "node-1", zone: "a", region: "north", software: "0.4.0",
}

func TestGoldenMetadata(t *testing.T) {
	b, err := fullMetadata.encode()
	require.NoError(t, err)
	same(t, "metadata.v1", b)
	got, err := decodeMetadata(b)
	require.NoError(t, err)
	require.Equal(t, fullMetadata, got)

	member := fullMetadata
	member.clusterID = node(7)
	longer, err := member.encode()
	require.NoError(t, err)
	require.Equal(t, string(b)+string(member.clusterID[:]), string(longer))
	got, err = decodeMetadata(append(longer, "what later versions add"...))
	require.NoError(t, err)
	require.Equal(t, member, got)

	for i := range b {
		_, err := decodeMetadata(b[:i])
		require.Error(t, err)
	}
	m := fullMetadata
	m.zone = strings.Repeat("z", memberlist.MetaMaxSize-len(b))
	_, err = m.encode()
	require.NoError(t, err, "the zone had one character, and there is one byte for its length")
	m.zone += "zzz"
	_, err = m.encode()
	require.ErrorContains(t, err, "must be up to 512")
}

func TestGoldenFacts(t *testing.T) {
	list := []Entry{
		{Node: node(1), Version: 1_767_225_600_000_000, Key: "placement", Value: []byte("bytes")},
		{Node: node(2), Version: 7, Key: "gaps", Value: []byte{}},
	}
	b := []byte{entriesVersion}
	for i := range list {
		b = appendEntry(b, &list[i])
	}
	same(t, "facts.v1", b)
	got, err := decodeEntries(b)
	require.NoError(t, err)
	require.Equal(t, list, got)
	for _, bad := range [][]byte{nil, {2}, b[:len(b)-1], append(b, 0), encodeEntry(&Entry{}), encodeEntry(&Entry{Key: strings.Repeat("k", 65)})} {
		_, err := decodeEntries(bad)
		require.Error(t, err, "%x", bad)
	}
}

func FuzzMetadata(f *testing.F) {
	b, err := fullMetadata.encode()
	require.NoError(f, err)
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMetadata(b)
		if err != nil {
			return
		}
		again, err := m.encode()
		require.NoError(t, err)
		got, err := decodeMetadata(again)
		require.NoError(t, err)
		require.Equal(t, m, got)
	})
}

func FuzzFacts(f *testing.F) {
	f.Add(encodeEntry(&Entry{Node: node(1), Version: 5, Key: "k", Value: []byte("v")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		list, err := decodeEntries(b)
		if err != nil {
			return
		}
		again := []byte{entriesVersion}
		for i := range list {
			again = appendEntry(again, &list[i])
		}
		require.LessOrEqual(t, len(again), len(b))
		got, err := decodeEntries(again)
		require.NoError(t, err)
		require.Equal(t, list, got)
	})
}

func TestFactsMerge(t *testing.T) {
	self, other := node(1), node(2)
	fs := newEntryTable(self)
	now := time.UnixMicro(1000)
	merge := func(node placement.NodeID, key string, version uint64, value string) (told Entry, news bool) {
		t.Helper()
		told, news, err := fs.merge(Entry{Node: node, Version: version, Key: key, Value: []byte(value)})
		require.NoError(t, err)
		return told, news
	}
	_, news := merge(other, "k", 5, "five")
	require.True(t, news)
	_, news = merge(other, "k", 5, "other five")
	require.False(t, news, "the same version is no news")
	_, news = merge(other, "k", 4, "four")
	require.False(t, news)
	require.Equal(t, "five", string(fs.list("k")[0].Value))

	// The others remember an earlier run of this node, whose clock was ahead.
	merge(self, "k", 5000, "past")
	require.Len(t, fs.list("k"), 2, "facts of the earlier run stay")
	f, err := fs.publish("k", []byte("present"), now)
	require.NoError(t, err)
	require.EqualValues(t, 5001, f.Version)
	f, err = fs.publish("new", []byte("present"), now)
	require.NoError(t, err)
	require.EqualValues(t, 1000, f.Version)
	told, news := merge(self, "new", 7000, "past")
	require.True(t, news)
	require.EqualValues(t, 7001, told.Version)
	require.Equal(t, "present", string(told.Value))
	_, news = merge(self, "new", 7001, "present")
	require.False(t, news)
	_, _, err = fs.merge(Entry{Node: self, Version: 1<<64 - 1, Key: "new"})
	require.Error(t, err)

	_, err = fs.publish("k", nil, now)
	require.NoError(t, err)
	require.Len(t, fs.list("k"), 1)
	fs.forget(self)
	fs.forget(other)
	require.Zero(t, fs.bytes)
}

func TestFactsAreBounded(t *testing.T) {
	fs := newEntryTable(node(1))
	_, err := fs.publish("k", make([]byte, MaxEntryBytes), time.Now())
	require.Error(t, err)
	for i := range MaxEntries {
		_, err := fs.publish(fmt.Sprint(i), make([]byte, MaxEntryBytes/MaxEntries-2), time.Now())
		require.NoError(t, err)
	}
	_, err = fs.publish("more", nil, time.Now())
	require.ErrorIs(t, err, errTooManyEntries)
	_, err = fs.publish(leavingKey, []byte("1"), time.Now())
	require.NoError(t, err, "a node can always announce that it leaves")
	_, err = fs.publish("1", make([]byte, MaxEntryBytes/2), time.Now())
	require.ErrorIs(t, err, errTooManyEntryBytes)

	for i := range 200 { // More than fits one exchange.
		_, _, err := fs.merge(Entry{Node: node(byte(i + 2)), Version: 1, Key: "k", Value: make([]byte, 60<<10)})
		require.NoError(t, err)
	}
	b := fs.encode(func(placement.NodeID) bool { return true })
	require.InDelta(t, maxState, len(b), 64<<10)
	require.LessOrEqual(t, len(b), maxState)
	list, err := decodeEntries(b)
	require.NoError(t, err)
	for i := range MaxEntries {
		require.Equal(t, node(1), list[i].Node, "the node's own facts come first")
	}
}

// The largest entry for packets fits one packet, next to the longest cluster name and encryption.
func TestPacketFactFits(t *testing.T) {
	const label, encryption, crc, compound, user = 2 + maxClusterName, 45, 5, 2 + 2, 1
	require.LessOrEqual(t, maxPacketEntry+label+encryption+crc+compound+user, memberlist.DefaultLANConfig().UDPBufferSize)
}

func TestTargets(t *testing.T) {
	addr := func(i int) netip.AddrPort { return netip.MustParseAddrPort(fmt.Sprintf("10.0.0.%d:11015", i)) }
	member := func(i int, s State) Member { return Member{GossipAddr: addr(i).String(), State: s} }
	keepOrder := func(int, func(int, int)) {}
	seeds := func(n int) (list []netip.AddrPort) {
		for i := range n {
			list = append(list, addr(i+1))
		}
		return list
	}
	for name, c := range map[string]struct {
		s    situation
		want []netip.AddrPort
	}{
		"alone":           {situation{seeds: []netip.AddrPort{addr(2), addr(1), addr(2)}}, []netip.AddrPort{addr(2)}},
		"many":            {situation{seeds: seeds(40)}, seeds(17)[1:]},
		"together":        {situation{seeds: seeds(3), members: []Member{member(1, Alive), member(2, Alive), member(3, Alive)}}, nil},
		"dead and left":   {situation{members: []Member{member(2, Alive), member(3, Dead), member(4, Left)}}, []netip.AddrPort{addr(3)}},
		"few when joined": {situation{seeds: seeds(40), members: []Member{member(2, Alive)}}, seeds(5)[2:]},
		"rivals":          {situation{rivals: true, members: []Member{member(1, Alive), member(2, Alive), member(3, Dead)}}, []netip.AddrPort{addr(3), addr(2)}},
		"left":            {situation{left: true, members: []Member{member(3, Dead)}}, nil},
	} {
		c.s.self = addr(1)
		require.ElementsMatch(t, c.want, c.s.targets(keepOrder), name)
	}
}

func TestPause(t *testing.T) {
	require.Equal(t, 800*time.Millisecond, pause(true, 1, 0))
	require.Equal(t, 4*time.Second, pause(true, 3, 0.5))
	require.Equal(t, 18*time.Second, pause(true, 1000, 1))
	require.Equal(t, 15*time.Second, pause(false, 1, 0.5))
}

func TestIsFirst(t *testing.T) {
	a, b := netip.MustParseAddrPort("10.0.0.1:1"), netip.MustParseAddrPort("10.0.0.2:1")
	require.True(t, (&rival{addr: b, started: 1}).isFirst(2, a))
	require.False(t, (&rival{addr: b, started: 3}).isFirst(2, a))
	require.True(t, (&rival{addr: a, started: 2}).isFirst(2, b))
	require.False(t, (&rival{addr: b, started: 2}).isFirst(2, a))
}

func TestOptions(t *testing.T) {
	good := Options{Cluster: "c", Node: node(1), RPCAddr: ":1", Join: []string{"dns+a.b", "dns+a.b:7", "1.2.3.4:5", "[::1]:6"}}
	_, err := New(good)
	require.NoError(t, err)
	for want, edit := range map[string]func(*Options){
		"cluster name":         func(o *Options) { o.Cluster = strings.Repeat("x", 65) },
		"node ID is missing":   func(o *Options) { o.Node = placement.NodeID{} },
		"missing port":         func(o *Options) { o.RPCAddr = "host" },
		"address to join":      func(o *Options) { o.Join = []string{"host"} },
		"must be HOST:PORT or": func(o *Options) { o.Join = []string{"dns+host:x"} },
		"has 3 bytes":          func(o *Options) { o.Keys = [][]byte{[]byte("abc")} },
		"must be up to 512":    func(o *Options) { o.Zone = strings.Repeat("z", 500) },
		"must be 1 min":        func(o *Options) { o.ForgetDead = 1 },
		"65 addresses to join": func(o *Options) { o.Join = make([]string, 65) },
	} {
		o := good
		edit(&o)
		_, err := New(o)
		require.ErrorContains(t, err, want)
	}
}

// Each of nine nodes sends a new entry in eight packets, whether it has published or received it. With half as many, up to
// 1 % of the deliveries would have to wait for an exchange of states.
func TestEntriesAreRetransmitted(t *testing.T) {
	const nodes, packetBytes = 9, 1400
	newPool := func(id placement.NodeID) *Pool {
		p, err := New(Options{Cluster: "c", Node: id, RPCAddr: ":1"})
		require.NoError(t, err)
		p.alive.Store(nodes)
		return p
	}
	drain := func(p *Pool) (sent [][]byte) {
		for {
			packet := delegate{p}.GetBroadcasts(0, packetBytes)
			if len(packet) == 0 {
				return sent
			}
			sent = append(sent, packet...)
		}
	}

	publisher, receiver := newPool(node(1)), newPool(node(2))
	require.NoError(t, publisher.Publish("key", []byte("value")))
	sent := drain(publisher)
	require.Len(t, sent, 8)

	// The receiver passes the entry on as often, however many copies it gets.
	for _, message := range sent {
		delegate{receiver}.NotifyMsg(message)
	}
	require.Len(t, receiver.Entries("key"), 1)
	require.Equal(t, sent, drain(receiver))
}

func TestAdmit(t *testing.T) {
	p, err := New(Options{Cluster: "c", Node: node(1), RPCAddr: ":1"})
	require.NoError(t, err)
	meta, err := fullMetadata.encode()
	require.NoError(t, err)
	n := &memberlist.Node{Name: node(2).String(), Meta: meta}
	require.NoError(t, p.admit(n))
	require.Error(t, p.admit(&memberlist.Node{Name: "host-7", Meta: meta}))
	require.Error(t, p.admit(&memberlist.Node{Name: node(2).String(), Meta: bytes.Repeat([]byte{1}, 600)}))
	for i := range maxMembers {
		p.mu.members[placement.NodeID{1, byte(i), byte(i >> 8)}] = Member{}
	}
	require.ErrorContains(t, p.admit(n), "4096 members already")
}

// A node publishes twice in a row, and then passes on the entries of two others, which are equally long.
func TestQueueKeepsAReplacedBroadcast(t *testing.T) {
	var p Pool
	p.alive.Store(3)
	p.initQueue()
	for _, message := range []string{"a1", "a2", "b1", "c1"} {
		p.queue.QueueBroadcast(broadcast{name: message[:1], message: []byte(message)})
	}
	sent := p.queue.GetBroadcasts(0, memberlist.DefaultLANConfig().UDPBufferSize)
	require.ElementsMatch(t, [][]byte{[]byte("a2"), []byte("b1"), []byte("c1")}, sent)
}
