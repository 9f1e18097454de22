package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// entryTable has the latest entries of each node. It has no lock; Pool.mu guards it.
type entryTable struct {
	self   placement.NodeID
	byNode map[placement.NodeID]*nodeEntries
	own    map[string]bool // Keys that this process has published.
	bytes  int             // Size of all keys and values.
}

type nodeEntries struct {
	byKey map[string]Entry
	bytes int
}

var (
	errTooManyEntries    = fmt.Errorf("a node may publish up to %d entries", MaxEntries)
	errTooManyEntryBytes = fmt.Errorf("a node may publish up to %d bytes", MaxEntryBytes)
)

func newEntryTable(self placement.NodeID) *entryTable {
	return &entryTable{self: self, byNode: map[placement.NodeID]*nodeEntries{}, own: map[string]bool{}}
}

// publish returns the next version of one of this node's entries. The first version is the time in microseconds, so that
// it is higher than those from before a restart, even if no other node reports them.
func (fs *entryTable) publish(key string, value []byte, now time.Time) (Entry, error) {
	f := Entry{Node: fs.self, Key: key, Value: bytes.Clone(value)}
	if last, ok := fs.get(fs.self, key); ok {
		f.Version = last.Version + 1
	}
	f.Version = max(f.Version, uint64(max(now.UnixMicro(), 0)))
	if err := f.check(); err != nil {
		return Entry{}, err
	}
	if n := fs.byNode[fs.self]; n != nil && key != leavingKey {
		if last, ok := n.byKey[key]; !ok && len(n.byKey) >= MaxEntries {
			return Entry{}, errTooManyEntries
		} else if n.bytes+f.size()-last.size() > MaxEntryBytes {
			return Entry{}, errTooManyEntryBytes
		}
	}
	if err := fs.put(f); err != nil {
		return Entry{}, err
	}
	fs.own[key] = true
	return f, nil
}

// merge adds an entry that another node has sent. It returns the entry to pass on, if any: the received one if it is new,
// or a newer version of this node's own entry if the others have one from before its restart. An entry from before the
// restart that this process has not published yet remains.
func (fs *entryTable) merge(f Entry) (tell Entry, news bool, err error) {
	last, ok := fs.get(f.Node, f.Key)
	if f.Node == fs.self && fs.own[f.Key] {
		if f.Version < last.Version || f.Version == last.Version && bytes.Equal(f.Value, last.Value) {
			return Entry{}, false, nil
		}
		if last.Version = f.Version + 1; last.Version == 0 {
			return Entry{}, false, errors.New("the version number is used up")
		}
		return last, true, fs.put(last)
	}
	if ok && f.Version <= last.Version {
		return Entry{}, false, nil
	}
	f.Value = bytes.Clone(f.Value)
	if err := fs.put(f); err != nil {
		return Entry{}, false, err
	}
	return f, true, nil
}

func (fs *entryTable) get(node placement.NodeID, key string) (Entry, bool) {
	if n := fs.byNode[node]; n != nil {
		f, ok := n.byKey[key]
		return f, ok
	}
	return Entry{}, false
}

// put stores an entry within the limits of a node. The limits allow one more entry, the one that says that the node
// leaves.
func (fs *entryTable) put(f Entry) error {
	n := fs.byNode[f.Node]
	if n == nil {
		n = &nodeEntries{byKey: map[string]Entry{}}
	}
	last, ok := n.byKey[f.Key]
	grows := f.size()
	if ok {
		grows -= last.size()
	}
	switch {
	case !ok && len(n.byKey) > MaxEntries:
		return errTooManyEntries
	case n.bytes+grows > MaxEntryBytes+MaxKey:
		return errTooManyEntryBytes
	}
	n.byKey[f.Key] = f
	n.bytes += grows
	fs.bytes += grows
	fs.byNode[f.Node] = n
	return nil
}

// forget deletes all entries of a node.
func (fs *entryTable) forget(node placement.NodeID) {
	if n := fs.byNode[node]; n != nil {
		fs.bytes -= n.bytes
		delete(fs.byNode, node)
	}
}

// leave deletes the entries of a node that has left, except the one that says so.
func (fs *entryTable) leave(node placement.NodeID) {
	f, ok := fs.get(node, leavingKey)
	fs.forget(node)
	if ok {
		fs.byNode[node] = &nodeEntries{byKey: map[string]Entry{leavingKey: f}, bytes: f.size()}
		fs.bytes += f.size()
	}
}

// list returns the entries with a key, sorted by node, without deleted ones.
func (fs *entryTable) list(key string) []Entry {
	var list []Entry
	for node := range fs.byNode {
		if f, ok := fs.get(node, key); ok && len(f.Value) > 0 {
			list = append(list, f)
		}
	}
	slices.SortFunc(list, func(a, b Entry) int { return a.Node.Compare(b.Node) })
	return list
}

// encode returns a message with all entries of some nodes: first this node's own, then those of the others in random
// order, as many as fit. The others are sent in a later exchange.
func (fs *entryTable) encode(of func(placement.NodeID) bool) []byte {
	b := []byte{entriesVersion}
	nodes := slices.Collect(maps.Keys(fs.byNode))
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if i := slices.Index(nodes, fs.self); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	for _, node := range nodes {
		if !of(node) {
			continue
		}
		for _, f := range fs.byNode[node].byKey {
			if len(b)+f.size()+64 <= maxState {
				b = appendEntry(b, &f)
			}
		}
	}
	return b
}
