package sender

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/storage/series"
)

// taskMethod takes a task and returns its result, both in JSON.
const taskMethod = "remote_write.task"

// task asks a node to send some partitions of a time range to a destination.
type task struct {
	Key string `json:"key"`
	series.Span
	Partitions feed.Partitions `json:"parts"`
	// Taken are the partitions that another node may have sent since this one did.
	Taken feed.Partitions `json:"taken"`
	// Stamps identify the last report of writes. No earlier time of these partitions was due then.
	Stamps feed.Stamps `json:"stamps"`

	// Start and Sent are those of the queue before this task.
	Start int64 `json:"start"`
	Sent  int64 `json:"sent"`
	// Settled has the times within and shortly after the range that have been sent, and were not due again at Stamps.
	Settled []series.Span `json:"settled,omitempty"`
	// Future is that of the checkpoint.
	Future int64 `json:"future,omitempty"`
	// Lag is that of the queue when the task was planned. A worker of 0.8.0 needs it to keep a backlog.
	Lag time.Duration `json:"lag,omitempty"`
}

// result is the outcome of a task.
type result struct {
	Done feed.Partitions `json:"done"`
	// Postponed are the partitions that can't be read at the moment, or that have older samples to be sent or confirmed first.
	Postponed feed.Partitions `json:"postponed,omitzero"`
}

var errNotConfigured = errors.New("this node can't use the destination")

// assign has a node carry out a task. Partitions that are neither done nor postponed have failed.
func (s *Sender) assign(ctx context.Context, to placement.NodeID, t task) (r result, err error) {
	if to == s.opts.Peers.Self() {
		return s.work(ctx, t)
	}
	err = peers.CallJSON(ctx, s.opts.Peers, to, taskMethod, t, &r)
	return r, err
}

// divide gives each partition to one of some nodes, if possible to one that holds it. A node's partitions don't depend on which
// others are due, and stay with it when other nodes come and go.
func divide(p *placement.Placement, parts feed.Partitions, nodes []placement.NodeID) map[placement.NodeID]feed.Partitions {
	shares := map[placement.NodeID]feed.Partitions{}
	var candidates []share.Node
	for part := range parts.Shards().All() {
		candidates = candidates[:0]
		complete, _ := p.Replicas(p.Overlapping(part, feed.PartitionBits)[0])
		for _, r := range complete {
			if slices.Contains(nodes, r.Node) {
				candidates = append(candidates, share.Node{ID: r.Node})
			}
		}
		if len(candidates) == 0 {
			for _, id := range nodes {
				candidates = append(candidates, share.Node{ID: id})
			}
		}
		if id, ok := share.Owner(xxhash.Sum64([]byte{byte(part)}), candidates); ok {
			shares[id] = shares[id].With(feed.OnePartition(part))
		}
	}
	return shares
}
