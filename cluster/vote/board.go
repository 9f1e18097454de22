package vote

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	gossipKey = "settings"
	// recordBytes is the size of one setting in an entry: the checksum of its name, and its value.
	recordBytes = 4 + 8
)

// Board exchanges the values of settings between the nodes.
type Board struct {
	peers peers.Peers

	mu struct {
		sync.Mutex
		own map[string]uint64
		// last has the latest entry of each member. Gossip forgets that of a node which stops, but its vote must stay.
		last map[placement.NodeID][]byte
	}
}

// NewBoard returns an empty Board.
func NewBoard(p peers.Peers) *Board {
	b := &Board{peers: p}
	b.mu.own = map[string]uint64{}
	return b
}

// Publish sets some of this node's values, by the names of their settings. Zero says that it has none.
func (b *Board) Publish(values map[string]uint64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	next := maps.Clone(b.mu.own)
	maps.Copy(next, values)
	if maps.Equal(next, b.mu.own) {
		return nil
	}

	var entry []byte
	for _, name := range slices.Sorted(maps.Keys(next)) {
		entry = binary.BigEndian.AppendUint32(entry, nameChecksum(name))
		entry = binary.BigEndian.AppendUint64(entry, next[name])
	}
	if err := b.peers.Publish(gossipKey, entry); err != nil {
		return fmt.Errorf("publish the settings of this node: %w", err)
	}
	b.mu.own = next
	return nil
}

func nameChecksum(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

// Tally is what some nodes have published at one moment.
type Tally struct {
	nodes   Ballots // without values
	entries map[placement.NodeID][]byte
}

// Tally returns the values of the members. There are none until this node has joined its cluster.
func (b *Board) Tally() Tally {
	if p := b.peers.Placement(); p != nil {
		return b.TallyOf(p.Nodes)
	}
	return Tally{}
}

// TallyOf returns the values of some nodes, such as those that are about to bootstrap a cluster.
func (b *Board) TallyOf(nodes []placement.Node) Tally {
	b.mu.Lock()
	defer b.mu.Unlock()
	published := map[placement.NodeID][]byte{}
	for _, entry := range b.peers.Published(gossipKey) {
		published[entry.Node] = entry.Value
	}

	t := Tally{entries: make(map[placement.NodeID][]byte, len(nodes))}
	for _, n := range nodes {
		alive := b.peers.Alive(n.ID)
		t.nodes = append(t.nodes, Ballot{ID: n.ID, Name: n.Name, Alive: alive})

		entry, isPublished := published[n.ID]
		switch {
		case isPublished:
			t.entries[n.ID] = entry
		case !alive:
			t.entries[n.ID] = b.mu.last[n.ID]
		}
	}
	b.mu.last = t.entries
	return t
}

// Ballots returns the value of each node for a setting.
func (t Tally) Ballots(name string) Ballots {
	checksum, ballots := nameChecksum(name), slices.Clone(t.nodes)
	for i := range ballots {
		ballots[i].Value, ballots[i].Known = lookup(t.entries[ballots[i].ID], checksum)
	}
	return ballots
}

// lookup ignores the settings that only other releases have, and an incomplete record at the end.
func lookup(entry []byte, checksum uint32) (value uint64, found bool) {
	for ; len(entry) >= recordBytes; entry = entry[recordBytes:] {
		if binary.BigEndian.Uint32(entry) == checksum {
			return binary.BigEndian.Uint64(entry[4:]), true
		}
	}
	return 0, false
}
