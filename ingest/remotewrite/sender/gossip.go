package sender

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	// gossipKey has a node's listings in JSON, by the key of their destination.
	gossipKey = "remote_write"
	// maxErrorBytes is the length to which errors are cut for gossip.
	maxErrorBytes = 300
)

// listing is what a node publishes about one of its destinations.
type listing struct {
	// Since is when the destination became usable on the node, in ms. It is 0 if it is unusable.
	Since    int64         `json:"since,omitempty"`
	Deadline time.Duration `json:"deadline,omitempty"`
	// Own is set if the node has found that the destination is this cluster.
	Own bool `json:"own,omitempty"`
	// Error is why the node's requests currently fail, and Rejection why the receiver has recently refused samples for good.
	Error     string `json:"error,omitempty"`
	Rejection string `json:"rejection,omitempty"`
	// KeptFrom is set if the node has dropped samples within the retention, by a rule or to free space: it lacks some before that time.
	KeptFrom int64 `json:"kept_from,omitempty"`
	// Unconfirmed has the samples that the node has last given up without proof of delivery.
	Unconfirmed unconfirmed `json:"unconfirmed,omitzero"`
}

// keyOf returns the short form of a destination's ID.
func keyOf(id string) string { return fmt.Sprintf("%016x", xxhash.Sum64String(id)) }

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return excerpt.Head(err.Error(), maxErrorBytes, "…")
}

// publish tells the other nodes about this node's destinations, if anything has changed.
func (s *Sender) publish() {
	now := s.opts.Now()
	kept := s.opts.KeptFrom(now)
	if kept <= now.Add(-s.opts.Retention()).UnixMilli() {
		kept = 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	listings := map[string]listing{}
	for _, d := range s.mu.destinations {
		l := d.listing()
		l.KeptFrom = kept
		listings[d.key] = l
	}
	if maps.Equal(listings, s.mu.published) {
		return
	}
	var value []byte
	var err error
	if len(listings) > 0 {
		value, err = json.Marshal(listings)
	}
	if err == nil {
		err = s.opts.Peers.Publish(gossipKey, value)
	}
	if err != nil {
		s.opts.Logger.Error("Could not announce the remote write destinations to the cluster", "err", err)
		return
	}
	s.mu.published = listings
}

// listed has the listings of all live nodes for one destination.
type listed map[placement.NodeID]listing

// gather returns the listings of all live nodes by the key of their destination.
func gather(p peers.Peers) map[string]listed {
	all := map[string]listed{}
	for _, e := range p.Published(gossipKey) {
		var listings map[string]listing
		if e.Node != p.Self() && !p.Alive(e.Node) || json.Unmarshal(e.Value, &listings) != nil {
			continue
		}
		for key, l := range listings {
			if all[key] == nil {
				all[key] = listed{}
			}
			all[key][e.Node] = l
		}
	}
	return all
}

func (l listed) nodes() []placement.NodeID {
	return slices.SortedFunc(maps.Keys(l), placement.NodeID.Compare)
}

// own reports whether the destination is this cluster.
func (l listed) own() bool {
	return slices.ContainsFunc(l.nodes(), func(id placement.NodeID) bool { return l[id].Own })
}

// usable returns the nodes that can send to the destination.
func (l listed) usable() []placement.NodeID {
	if l.own() {
		return nil
	}
	return slices.DeleteFunc(l.nodes(), func(id placement.NodeID) bool { return l[id].Since == 0 })
}
