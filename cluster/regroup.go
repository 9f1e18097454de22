package cluster

import (
	"cmp"
	"context"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// RegroupPlan says what regrouping still has to copy.
type RegroupPlan struct {
	// Layout is the present one: scattered, grouped or paused.
	Layout string `json:"layout"`
	// Replicas is the number of replicas to copy, including those in progress.
	Replicas int `json:"replicas"`
	// Bytes is an estimate of their size, from the data that the nodes store.
	Bytes int64 `json:"bytes"`
	// SharingPairs is how many pairs of nodes share a shard now, and GroupedPairs how many will afterwards.
	SharingPairs int `json:"sharingPairs"`
	GroupedPairs int `json:"groupedPairs"`
	// Nodes are those that receive replicas, sorted by name.
	Nodes []RegroupNode `json:"nodes"`
}

// RegroupNode says what a node receives. It frees the space of the replicas that it gives up only later.
type RegroupNode struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Replicas int    `json:"replicas"`
	Bytes    int64  `json:"bytes"`
	// Disk is missing if it is unknown.
	Disk *Disk `json:"disk,omitempty"`
}

// RegroupPlan returns what Regroup would copy, or still has to. It changes nothing.
func (c *Cluster) RegroupPlan() (RegroupPlan, error) {
	p := c.Placement()
	if p == nil {
		return RegroupPlan{}, ErrNoCluster
	}
	return planRegroup(p, c.allHealth())
}

// Regroup starts or resumes moving replicas so that each node shares shards with few others.
func (c *Cluster) Regroup(ctx context.Context) error {
	return c.change(ctx, (*placement.Placement).Regroup)
}

// PauseRegroup cancels the moves of Regroup. Lost replicas are still restored, and nodes are still added and drained.
func (c *Cluster) PauseRegroup(ctx context.Context) error {
	return c.change(ctx, (*placement.Placement).Pause)
}

func planRegroup(p *placement.Placement, vitals map[placement.NodeID]NodeHealth) (RegroupPlan, error) {
	grouped, err := p.Regroup()
	if err != nil {
		return RegroupPlan{}, err
	}
	plan := RegroupPlan{
		Layout: p.Layout.String(), SharingPairs: p.SharingPairs(), GroupedPairs: grouped.TargetPairs(), Nodes: []RegroupNode{},
	}
	receives := map[placement.NodeID]int{}
	for _, m := range grouped.Copies() {
		receives[m.To]++
	}
	size := replicaBytes(p, vitals)
	for id, replicas := range receives {
		n, _ := p.Node(id)
		node := RegroupNode{ID: id.String(), Name: n.Name, Replicas: replicas, Bytes: int64(replicas) * size}
		if disk := vitals[id].Disk; disk.Total > 0 {
			node.Disk = &disk
		}
		plan.Nodes = append(plan.Nodes, node)
		plan.Replicas += node.Replicas
		plan.Bytes += node.Bytes
	}
	slices.SortFunc(plan.Nodes, func(a, b RegroupNode) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return plan, nil
}

// replicaBytes returns the mean size of a complete replica on the nodes that have published how much they store. Series
// are hashed to shards, so all shards have about the same size.
func replicaBytes(p *placement.Placement, vitals map[placement.NodeID]NodeHealth) int64 {
	held := map[placement.NodeID]int64{}
	for s := range p.Shards {
		whole, _ := p.Replicas(series.Shard(s))
		for _, r := range whole {
			held[r.Node]++
		}
	}
	var bytes, replicas int64
	for id, n := range held {
		if v, known := vitals[id]; known {
			bytes, replicas = bytes+v.DataBytes, replicas+n
		}
	}
	return bytes / max(replicas, 1)
}

// regroupHelps reports whether regrouping is possible, and would leave fewer pairs of nodes that share a shard.
func regroupHelps(p *placement.Placement) bool {
	grouped, err := p.Regroup()
	return err == nil && grouped != p && grouped.TargetPairs() < p.SharingPairs()
}
