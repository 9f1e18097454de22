package problems

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	nodeDetached   = "node-detached"   // Text: the former cluster
	clusterRenamed = "cluster-renamed" // likewise
	factorDiffers  = "factor-differs"  // Count: the node's flag; Text: the cluster's factor
	zonesDiffer    = "zones-differ"
	tooFewNodes    = "too-few-nodes"
)

// SetFormerCluster records the name of the cluster that may still count on this node.
func (m *Monitor) SetFormerCluster(name string) { m.formerCluster.Store(&name) }

// flagConditions reports cluster flags that are missing or wrong.
func (m *Monitor) flagConditions() (conditions []Condition) {
	flags, former, member := &m.opts.Flags.Cluster, m.formerCluster.Load(), m.member.Load()
	if flags.Name == "" && former != nil {
		return []Condition{{ID: nodeDetached, Text: *former}}
	}
	if member == nil || member.Cluster.Placement() == nil {
		return nil
	}

	c, p := member.Cluster, member.Cluster.Placement()
	isLivePeer := func(n placement.Node) bool { return n.ID != c.Self() && c.Alive(n.ID) }
	isRenamed := former != nil && *former != "" && *former != flags.Name
	if isRenamed && len(p.Nodes) > 1 && !slices.ContainsFunc(p.Nodes, isLivePeer) {
		conditions = append(conditions, Condition{ID: clusterRenamed, Text: *former})
	}
	if flags.ReplicationFactor != 0 && flags.ReplicationFactor != p.Factor {
		conditions = append(conditions, Condition{ID: factorDiffers, Count: int64(flags.ReplicationFactor), Text: strconv.Itoa(p.Factor)})
	}
	return conditions
}

func describeNodeDetached(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s was a member of the cluster %q, but runs without --cluster.name. It lacks the cluster's rule groups, silences and new samples, and replicates no writes.", n.Name, s.Text),
		Mend: "Restart it with its --cluster flags. If the cluster has other nodes, it then saves its samples in a snapshot for you to import. " +
			"If it is meant to be standalone, restart it once with --cluster.detach.",
	}
}

func describeClusterRenamed(l *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s finds no other node. It has --cluster.name=%s, but last ran with %s.", n.Name, l.Status.Cluster, s.Text),
		Mend: "Give all nodes the same --cluster.name.",
	}
}

func describeFactorDiffers(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s has --cluster.replication-factor=%d, but the cluster's factor is %s. The value of most nodes takes effect, and a lower one only while all nodes are up.", n.Name, s.Count, s.Text),
		Mend: "Give all nodes the same --cluster.replication-factor.",
	}
}

// zones adds a zone that is evidently misspelt or missing.
func (l *list) zones() {
	const mend = "Correct --cluster.zone. Until then, several replicas of a shard may be in one failure domain."
	var zoneless []string
	first := map[string]*cluster.NodeStatus{}
	for i := range l.Status.Nodes {
		n := &l.Status.Nodes[i]
		folded := strings.ToLower(strings.TrimSpace(n.Zone))
		switch other := first[folded]; {
		case n.State != "active":
		case n.Zone == "":
			zoneless = append(zoneless, n.Name)
		case other == nil:
			first[folded] = n
		case other.Zone != n.Zone:
			text := fmt.Sprintf("%s is in the zone %q, and %s in %q. They count as two zones.", other.Name, other.Zone, n.Name, n.Zone)
			l.add(Problem{ID: zonesDiffer, Text: text, Mend: mend})
			return
		}
	}
	if len(zoneless) > 0 && len(first) > 0 {
		l.add(Problem{ID: zonesDiffer, Text: fmt.Sprintf("Some nodes have a zone, but not %s.", join(zoneless, "or")), Mend: mend})
	}
}

// fewNodes adds that the cluster has too few nodes for its replication factor, and reports whether it did. A node that is down has a
// problem of its own.
func (l *list) fewNodes() bool {
	s := &l.Status
	var draining *cluster.NodeStatus
	remaining := 0
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.State == "draining" {
			draining = n
		} else if n.State != "outside" {
			remaining++
		}
	}
	if l.Standalone || s.ClusterID == "" || remaining >= s.ReplicationFactor {
		return false
	}

	p := Problem{
		ID:   tooFewNodes,
		Text: fmt.Sprintf("The replication factor is %d, but the number of active nodes is %d, so each shard has too few replicas.", s.ReplicationFactor, remaining),
		Mend: "Add a node. If the cluster is meant to be this small, lower --cluster.replication-factor.",
	}
	if draining != nil {
		p.Mend = l.throughAdmin(fmt.Sprintf("Add a node, or give %s its shards back", draining.Name))
		p.Command = l.clusterCommand("undrain", l.argument(draining))
	}
	l.add(p)
	return true
}
