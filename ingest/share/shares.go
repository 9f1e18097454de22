package share

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	// Keep is how long the old owner of a key continues, until all nodes know the new one.
	Keep = 5 * time.Second
	// Pause is how long no samples are repeated after a change of the nodes.
	Pause = 5 * time.Second
)

// Shares is the distribution of work as seen by one node.
type Shares struct {
	self    placement.NodeID
	nodes   []Node      // sorted by ID
	since   []time.Time // when each node was added, or got its weight
	changed time.Time   // last change of the nodes, or last disagreement

	own      Node      // this node when it was last included; zero if it never was
	from, to time.Time // when it was included; to is zero while it still is
}

// New returns the Shares of a node that knows no nodes, not even itself.
func New(self placement.NodeID) *Shares { return &Shares{self: self} }

// With returns the Shares with new nodes from now on.
func (s *Shares) With(nodes []Node, now time.Time) *Shares {
	nodes = slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return a.ID.Compare(b.ID) })
	if slices.Equal(nodes, s.nodes) {
		return s
	}
	next := &Shares{self: s.self, nodes: nodes, changed: now, own: s.own, from: s.from, to: s.to}
	if next.to.IsZero() {
		next.to = now
	}
	for _, n := range nodes {
		since := now
		if i := slices.Index(s.nodes, n); i >= 0 {
			since = s.since[i]
		}
		next.since = append(next.since, since)
		if n.ID == s.self {
			next.own, next.from, next.to = n, since, time.Time{}
		}
	}
	return next
}

// Nodes returns the nodes that share the work. The result is read-only.
func (s *Shares) Nodes() []Node { return s.nodes }

// Owner returns the owner of a key, false if there are no nodes.
func (s *Shares) Owner(key uint64) (placement.NodeID, bool) { return Owner(key, s.nodes) }

// Has reports whether this node does the work of a key: it is the owner, or was until recently and the new owner may not
// know it yet. A new owner that was there before this node counts at once, one that was added later after Keep.
func (s *Shares) Has(key uint64, now time.Time) bool { return s.hasInZone("", key, now) }

// hasInZone is like Has, but the nodes in the given zone outrank all others. An empty zone prefers no node.
func (s *Shares) hasInZone(zone string, key uint64, now time.Time) bool {
	if s.own == (Node{}) || !s.to.IsZero() && now.Sub(s.to) >= Keep {
		return false
	}

	own, ownIsLocal := claimOf(key, s.own), s.own.Zone == zone
	outranks := func(n Node) bool {
		isLocal := n.Zone == zone
		if zone != "" && isLocal != ownIsLocal {
			return isLocal
		}
		return claimOf(key, n).before(own)
	}

	for i, n := range s.nodes {
		counts := n.ID != s.self && (!s.since[i].After(s.from) || now.Sub(s.since[i]) >= Keep)
		if counts && outranks(n) {
			return false
		}
	}
	return true
}

// Doubted returns the Shares after a disagreement with other nodes.
func (s *Shares) Doubted(now time.Time) *Shares {
	next := *s
	next.changed = now
	return &next
}

// Agreed reports whether all nodes agree on the owners: there are nodes, and there was no change or disagreement for Pause.
func (s *Shares) Agreed(now time.Time) bool { return len(s.nodes) > 0 && now.Sub(s.changed) >= Pause }
