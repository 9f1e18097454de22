package node

import (
	"context"
	"net/http"
	gometrics "runtime/metrics"
	"time"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier/api"
)

// vitalsEvery is the interval at which a node checks its vitals. It publishes them when they have changed, and at once when a problem begins or ends.
const vitalsEvery = 5 * time.Second

// vitals returns the state of this node that needs no cluster: address, memory, disk and signs.
func (n *Node) vitals(now time.Time) cluster.NodeHealth {
	v := cluster.NodeHealth{
		Web: n.external.String(), Retention: n.options.Retention.Times().String(), Memory: cluster.Memory{Used: memoryInUse(), Limit: int64(n.memory)}, Conditions: n.signs(now),
	}
	if usage, err := n.cfg.disk.GetDiskUsage(n.cfg.Storage.Path); err == nil {
		v.Disk = cluster.Disk{Free: int64(usage.AvailBytes), Total: int64(usage.TotalBytes)}
	}
	return v
}

// memoryInUse is the memory of the process without garbage and memory returned to the operating system.
func memoryInUse() int64 {
	s := [...]gometrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
	}
	gometrics.Read(s[:])
	used := int64(s[0].Value.Uint64())
	for _, gone := range s[1:4] {
		used -= int64(gone.Value.Uint64())
	}
	objects, live := int64(s[4].Value.Uint64()), int64(s[5].Value.Uint64())
	if live > 0 { // It is 0 before the first garbage collection.
		used -= max(objects-live, 0)
	}
	return used
}

// paces are the speeds of moves and repairs to this node, and of the delivery of buffered samples to others.
type paces struct {
	moves, repair cluster.Pace
	kept          map[placement.NodeID]*cluster.Pace
}

// tellVitals publishes the vitals of this node to the cluster until ctx ends.
func (r *member) tellVitals(ctx context.Context) error {
	p := paces{kept: map[placement.NodeID]*cluster.Pace{}}
	tick := time.NewTicker(vitalsEvery)
	defer tick.Stop()
	for {
		if err := r.cluster.PublishHealth(r.vitals(time.Now(), &p)); err != nil {
			r.node.logger.Warn("Could not publish the state of this node to the cluster; retrying", "err", err)
		}
		select {
		case <-tick.C:
		case <-r.node.troubles.news:
		case <-ctx.Done():
			return nil
		}
	}
}

// vitals returns the vitals of the node, with the remaining moves, repairs and deliveries.
func (r *member) vitals(now time.Time, p *paces) cluster.NodeHealth {
	v := r.node.vitals(now)
	v.DataBytes = r.db.DataBytes()
	v.MoveTime = p.moves.Takes(now, r.cluster.ToFill())
	left := r.repairer.Backlog()
	v.Repair = cluster.Repair{Gaps: left.Gaps, Days: left.Days, SecondsLeft: int64(p.repair.Takes(now, left.Days).Seconds())}
	waiting := r.outbox.Waiting()
	for _, id := range waiting {
		if p.kept[id] == nil {
			p.kept[id] = &cluster.Pace{}
		}
		bytes := r.outbox.Bytes(id)
		v.Hints = append(v.Hints, cluster.PendingHints{Node: id, Bytes: bytes, Time: p.kept[id].Takes(now, float64(bytes))})
	}
	if len(waiting) == 0 {
		clear(p.kept)
	}
	return v
}

// nodesStatus returns the status of all nodes as this node sees them, also while it starts. A single node is the only one in it.
func (n *Node) nodesStatus() cluster.Status {
	if c := n.cluster.Load(); c != nil {
		return c.Status()
	}
	own := cluster.NodeStatus{
		ID: n.cfg.Name, Name: n.cfg.Name, Software: version.Version, Health: "alive", Since: n.started, Started: n.started, State: "active",
	}
	own.SetHealth(n.vitals(time.Now()))
	s := cluster.Status{Cluster: n.cfg.Cluster.Name, Self: own.ID, Nodes: []cluster.NodeStatus{own}, Standby: n.standbyStatus()}
	if phase(n.phase.Load()) == starting {
		s.Waits = "reading its log"
	}
	return s
}

func (n *Node) serveNodes(w http.ResponseWriter, _ *http.Request) {
	cluster.Respond(w, n.nodesStatus())
}

func (n *Node) walReplay() api.WALReplay {
	if r := n.replay.Load(); r != nil {
		return *r
	}
	return api.WALReplay{}
}

// serveReplay answers while the node starts and the API is not there yet.
func (n *Node) serveReplay(w http.ResponseWriter, _ *http.Request) { cluster.Respond(w, n.walReplay()) }
