package problems

import (
	"fmt"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/cluster"
)

const nodeIndispensable = "node-indispensable"

// indispensableNodes adds that the stop of one node would stop writes, although the cluster is healthy. A write must be stored in
// two zones, so that is the case if a shard has only one replica in one of two zones.
func (l *list) indispensableNodes() {
	s := &l.Status
	const twoInEachZone = 4

	// With fewer replicas, the operator has chosen this. Other problems are about nodes that are down, or too few.
	isUnsettled := func(n cluster.NodeStatus) bool { return n.Health != "alive" && n.State != "outside" }
	if s.ReplicationFactor < 3 || s.Moving+s.Waiting > 0 || slices.ContainsFunc(s.Nodes, isUnsettled) {
		return
	}

	var needed []string
	active, inZone := 0, map[string]int{}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.State == "active" {
			active++
			inZone[n.Zone]++
			if n.NeededToWrite {
				needed = append(needed, n.Name)
			}
		}
	}
	if len(needed) == 0 || active < s.ReplicationFactor {
		return
	}

	remedy := "Restart the nodes with --cluster.replication-factor=4, which gives each shard two replicas in each zone, and takes a third more disk space."
	smallest := slices.MinFunc(slices.Sorted(maps.Keys(inZone)), func(a, b string) int { return inZone[a] - inZone[b] })
	switch {
	case inZone[""] > 0:
		remedy = "Some nodes lack --cluster.zone, and count as one zone together. Give all nodes a zone, or none of them."
	case inZone[smallest] == 1 && s.ReplicationFactor >= twoInEachZone:
		remedy = fmt.Sprintf("Add a node in the zone %q, or in a third zone. Or run all nodes without --cluster.zone.", smallest)
	case inZone[smallest] == 1:
		remedy = fmt.Sprintf("Add a node in the zone %q, and set --cluster.replication-factor=4. Or add a third zone, or run all nodes without --cluster.zone.", smallest)
	case s.ReplicationFactor >= twoInEachZone:
		remedy = "Give both zones the same number of nodes with the same weights, or add a third zone."
	}
	l.add(Problem{
		ID: nodeIndispensable,
		Text: fmt.Sprintf("Writes would stop if %s stopped, even for a restart. Each write must be stored in two zones, and some shards have only one replica in one of them.",
			join(needed, "or")),
		Mend: remedy,
	})
}
