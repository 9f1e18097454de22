package problems

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
)

// raftStateFailedID is the ID of raftStateFailed, whose declaration can't refer to itself.
const raftStateFailedID = "raft-state-failed"

// failedState is the replicated state whose error has halted the Raft group.
type failedState struct{ name, cause string }

func (f *failedState) layout() layout { return layout{lines: []any{&f.name, &f.cause}} }

var raftStateFailed = &condition[failedState]{
	id: raftStateFailedID, severity: Critical, impairsRules: true, position: 10,
	detect: func(s *nodeState) []failedState {
		if err := from(s.Raft, Raft.Halted); err != nil {
			return []failedState{{err.State, err.Error()}}
		}
		return nil
	},
	describe: func(l *list, n *cluster.NodeStatus, state failedState) Problem {
		p := Problem{
			Text: fmt.Sprintf("%s has stopped applying the Raft log: %s. It evaluates no rules. Writes and queries continue.", n.Name, state.cause),
			Mend: "Report this bug with the node's log. A release that fixes it continues without any loss. ",
		}

		margin := 0 // of the voters that work
		for _, other := range l.Status.Nodes {
			switch {
			case !other.Voter:
			case other.Health == "alive" && !isHalted(other):
				margin++
			default:
				margin--
			}
		}
		if margin > 0 {
			p.Mend += "The other nodes still have a quorum, so restart this one, and replace it if the problem returns."
			return p
		}
		p.Mend += l.throughAdmin("To continue now, reset the state. This command says what would be lost")
		p.Command = l.clusterCommand("recover", "--reset-state="+Quote(state.name))
		return p
	},
}

func isHalted(n cluster.NodeStatus) bool {
	return n.Health == "alive" && hasCondition(&n, raftStateFailedID)
}

// noLeader begins the text of a Raft group without a leader; it is replaced where the group has lost its quorum.
const noLeader = "The Raft group has no leader. "

var votersNoLeader = &kind{
	id: "voters-no-leader", severity: Critical, wait: 5 * time.Second,
	find: func(l *list) {
		s := &l.Status
		if l.Standalone || s.ClusterID == "" || s.Leader != "" {
			return
		}
		var down []string
		voters := 0
		for _, n := range s.Nodes {
			if n.Voter {
				voters++
				if n.Health != "alive" {
					down = append(down, n.Name)
				}
			}
		}
		p := Problem{
			Text: noLeader + "Rules are not evaluated, firing alerts expire in Alertmanager after four minutes or four evaluation intervals, " +
				"and nodes cannot be added or removed.",
			Mend: "The voters elect a leader within seconds if they can reach each other. Check that the ports of --cluster.rpc-address are open between the nodes.",
		}
		switch {
		case slices.ContainsFunc(s.Nodes, isHalted):
			p.Mend = "A replicated state has failed. See the problem " + raftStateFailed.id + "."
		case voters == 0:
			p.Mend = l.throughAdmin("This node has lost its raft/ directory, and does not vote. Start any nodes that are down. If that does not help, this command explains how to recover")
			p.Command = l.clusterCommand("recover")
		case len(down) > 0 && voters-len(down) <= voters/2:
			p.Text = fmt.Sprintf("The Raft group has no quorum, with %d of its %d voters down. ", len(down), voters) + strings.TrimPrefix(p.Text, noLeader)
			p.Mend = fmt.Sprintf("Start %s. Nothing else is needed. ", join(down, "or")) +
				"If these machines or their disks are permanently lost, this command explains how to recover without them:"
			if !l.Admin {
				p.Mend = strings.TrimSuffix(p.Mend, ":") + " (first restart this node with --web.enable-admin-api):"
			}
			p.Command = l.clusterCommand("recover")
		}
		l.add(l.suspectKeys(p))
	},
}

var nodeDetached = &condition[string]{
	id: "node-detached", severity: Critical, position: 730,
	detect: func(s *nodeState) []string {
		if s.Flags.Cluster.Name != "" || s.FormerCluster == nil {
			return nil
		}
		return []string{*s.FormerCluster}
	},
	describe: func(_ *list, n *cluster.NodeStatus, former string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s was a member of the cluster %q, but runs without --cluster.name. It lacks the cluster's rule groups, silences and new samples, and replicates no writes.", n.Name, former),
			Mend: "Restart it with its --cluster flags. If the cluster has other nodes, it then saves its samples in a snapshot for you to import. " +
				"If it is meant to be standalone, restart it once with --cluster.detach.",
		}
	},
}

var clusterRenamed = &condition[string]{
	id: "cluster-renamed", severity: Critical, wait: soon, position: 740,
	detect: func(s *nodeState) []string {
		p, former := from(s.Cluster, Cluster.Placement), s.FormerCluster
		if p == nil || former == nil {
			return nil
		}
		isLivePeer := func(n placement.Node) bool { return n.ID != s.Cluster.Self() && s.Cluster.Alive(n.ID) }
		isRenamed := *former != "" && *former != s.Flags.Cluster.Name
		return when(isRenamed && len(p.Nodes) > 1 && !slices.ContainsFunc(p.Nodes, isLivePeer), *former)
	},
	describe: func(l *list, n *cluster.NodeStatus, former string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s finds no other node. It has --cluster.name=%s, but last ran with %s.", n.Name, l.Status.Cluster, former),
			Mend: "Give all nodes the same --cluster.name.",
		}
	},
}

// factors are the replication factor in the flag of a node, and that of its cluster.
type factors struct{ flag, inForce int64 }

func (f *factors) layout() layout { return layout{count: &f.flag, lines: []any{&f.inForce}} }

var factorDiffers = &condition[factors]{
	id: "factor-differs", severity: Warning, wait: rolloutTime, position: 750,
	detect: func(s *nodeState) []factors {
		p, flag := from(s.Cluster, Cluster.Placement), s.Flags.Cluster.ReplicationFactor
		if p == nil || flag == 0 || flag == p.Factor {
			return nil
		}
		return []factors{{int64(flag), int64(p.Factor)}}
	},
	describe: func(_ *list, n *cluster.NodeStatus, f factors) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has --cluster.replication-factor=%d, but the cluster's factor is %d. The value of most nodes takes effect, and a lower one only while all nodes are up.", n.Name, f.flag, f.inForce),
			Mend: "Give all nodes the same --cluster.replication-factor.",
		}
	},
}

// zonesDiffer is a zone that is evidently misspelt or missing.
var zonesDiffer = &kind{
	id: "zones-differ", severity: Warning, wait: soon,
	find: func(l *list) {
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
				l.add(Problem{Text: text, Mend: mend})
				return
			}
		}
		if len(zoneless) > 0 && len(first) > 0 {
			l.add(Problem{Text: fmt.Sprintf("Some nodes have a zone, but not %s.", join(zoneless, "or")), Mend: mend})
		}
	},
}

// remainingNodes returns the number of members that are not draining, and whether they are too few for the replication factor.
// A node that is down has a problem of its own.
func (l *list) remainingNodes() (remaining int, tooFew bool) {
	for _, n := range l.Status.Nodes {
		if n.State != "draining" && n.State != "outside" {
			remaining++
		}
	}
	return remaining, !l.Standalone && l.Status.ClusterID != "" && remaining < l.Status.ReplicationFactor
}

var tooFewNodes = &kind{
	id: "too-few-nodes", severity: Warning, wait: soon,
	find: func(l *list) {
		s := &l.Status
		remaining, tooFew := l.remainingNodes()
		if !tooFew {
			return
		}

		p := Problem{
			Text: fmt.Sprintf("The replication factor is %d, but the number of active nodes is %d, so each shard has too few replicas.", s.ReplicationFactor, remaining),
			Mend: "Add a node. If the cluster is meant to be this small, lower --cluster.replication-factor.",
		}
		for i := range s.Nodes {
			if n := &s.Nodes[i]; n.State == "draining" {
				p.Mend = l.throughAdmin(fmt.Sprintf("Add a node, or give %s its shards back", n.Name))
				p.Command = l.clusterCommand("undrain", l.argument(n))
			}
		}
		l.add(p)
	},
}

// nodeIndispensable says that the stop of one node would stop writes, although the cluster is healthy. A write must be stored in
// two zones, so that is the case if a shard has only one replica in one of two zones.
var nodeIndispensable = &kind{
	id: "node-indispensable", severity: Warning, wait: 30 * time.Second,
	find: func(l *list) {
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
			Text: fmt.Sprintf("Writes would stop if %s stopped, even for a restart. Each write must be stored in two zones, and some shards have only one replica in one of them.",
				join(needed, "or")),
			Mend: remedy,
		})
	},
}
