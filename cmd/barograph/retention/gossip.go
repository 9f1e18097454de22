package retention

import (
	"bytes"
	"encoding/json"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const gossipKey = "retention.general"

// announcement is what a node tells those that join.
type announcement struct {
	// Times are those of the record if Decided is set. Otherwise the node is new, and they are those of its settings, if any.
	Times      times      `json:"times,omitzero"`
	Decided    bool       `json:"decided,omitempty"`
	Oldest     oldest     `json:"oldest,omitempty"`
	Overridden overridden `json:"overridden,omitempty"`
}

// peer is another node of the placement.
type peer struct {
	announcement
	alive, heard bool
	// earlierRelease is set if the node publishes only its times, as a part of its health.
	earlierRelease bool
}

// announceLocked publishes this node's announcement, if it has changed.
func (k *Keeper) announceLocked() {
	r, s := &k.mu.record, &k.mu.situation
	a := announcement{Times: r.Times, Decided: r.Times.Raw != 0, Oldest: s.data.Oldest, Overridden: r.Overridden}
	if !a.Decided && s.settings.Time.Given() {
		a.Times = written(&s.settings)
	}

	text := durable.Encode(a)
	if bytes.Equal(text, k.mu.announced) {
		return
	}
	if err := k.mu.cluster.Publish(gossipKey, text); err != nil {
		k.opts.Logger.Warn("Could not publish the retention to the cluster; retrying", "err", err)
		return
	}
	k.mu.announced = text
}

// survey returns what the other nodes have published. This node must have its place in the cluster.
func survey(c *cluster.Cluster) (peers []peer) {
	announced := map[placement.NodeID][]byte{}
	for _, e := range c.Published(gossipKey) {
		announced[e.Node] = e.Value
	}
	inHealth := map[string]string{}
	for _, n := range c.Status().Nodes {
		inHealth[n.ID] = n.Retention
	}

	for _, n := range c.Placement().Nodes {
		if n.ID == c.Self() || n.State == placement.Lost {
			continue
		}
		p := peer{alive: c.Alive(n.ID)}
		if text, ok := announced[n.ID]; ok {
			p.heard = json.Unmarshal(text, &p.announcement) == nil
		} else if text := inHealth[n.ID.String()]; text != "" && p.Times.Set(text) == nil {
			p.heard, p.Decided, p.earlierRelease = true, true, true
		}
		peers = append(peers, p)
	}
	return peers
}
