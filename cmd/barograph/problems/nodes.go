package problems

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage"
)

// nodeStartingID is the ID of nodeStarting, whose declaration can't refer to itself.
const nodeStartingID = "node-starting"

// nodeStarting has what the node waits for as its payload.
var nodeStarting = &condition[string]{
	id: nodeStartingID, severity: Info, position: 70,
	detect: func(s *nodeState) []string {
		if s.phase != Starting {
			return nil
		}
		return []string{from(s.Cluster, Cluster.Waits)}
	},
	describe: describeStart,
	// This node may wait for its cluster without having the condition.
	find: func(l *list) {
		s := &l.Status
		if l.Standalone || s.Waits == "" && s.ClusterID != "" {
			return
		}
		for i := range s.Nodes {
			if n := &s.Nodes[i]; n.ID == s.Self && !hasCondition(n, nodeStartingID) {
				l.add(describeStart(l, n, cmp.Or(s.Waits, "it has not joined a cluster yet")))
			}
		}
	},
}

func describeStart(l *list, n *cluster.NodeStatus, why string) Problem {
	if n.ID == l.Status.Self && l.Status.Waits != "" {
		why = l.Status.Waits
	}
	p := Problem{Node: n.Name, Text: n.Name + " is starting. It accepts no writes or queries until it is ready.", Mend: "Wait until it has replayed its write-ahead log."}
	if l.Replay != nil { // It knows of no other node yet.
		p.Text = fmt.Sprintf("%s is starting: %s. It accepts no writes or queries until it is ready.", n.Name, DescribeReplay(l.Replay))
	}
	if why != "" {
		p.Severity, p.Text, p.Mend = Warning, fmt.Sprintf("%s is not ready: %s.", n.Name, strings.TrimSuffix(why, ".")), "Check its cluster flags, and that the nodes can reach each other on both cluster ports. Its /-/ready endpoint has the full reason."
		if slices.ContainsFunc(n.Conditions, hasJustStarted) { // Every new node waits for a moment.
			p.Severity = Info
		}
	}
	return p
}

func hasJustStarted(c Condition) bool {
	return c.ID == nodeStartingID && time.Since(c.Since).Abs() < soon
}

// DescribeReplay returns the progress of a replay as the end of a sentence about its node.
func DescribeReplay(r *storage.ReplayProgress) string {
	return fmt.Sprintf("it has replayed %d %% of its write-ahead log, and needs about %s for the rest", r.Percent, r.Remaining)
}

// startTime is how long a start has taken, and the hold time of the cluster.
type startTime struct {
	seconds int64
	hold    string
}

func (t *startTime) layout() layout { return layout{count: &t.seconds, lines: []any{&t.hold}} }

// slowStart is a start that has come close to having the node's shards copied to other nodes.
var slowStart = &condition[startTime]{
	id: "slow-start", severity: Warning, position: 670,
	detect: func(s *nodeState) []startTime {
		flags := &s.Flags.Cluster
		took, hold := time.Duration(s.monitor.startTook.Load()), cmp.Or(time.Duration(flags.HoldTime), cluster.DefaultHold)
		if s.Cluster != nil {
			hold = s.Cluster.Hold()
		}
		return when(flags.Name != "" && took > hold/2, startTime{int64((took + time.Second - 1) / time.Second), hold.String()})
	},
	describe: func(_ *list, n *cluster.NodeStatus, start startTime) Problem {
		// This start may not have been at the worst moment, and a restart of the machine takes time too.
		const reserve = 3
		took := time.Duration(start.seconds) * time.Second
		minutes := int64(reserve*took/time.Minute) + 1
		return Problem{
			Text: fmt.Sprintf("%s took %s to start, which is over half of the hold time of %s. If a restart exceeds that, its shards are copied to other nodes.",
				n.Name, took, start.hold),
			Mend: fmt.Sprintf("Set --cluster.hold-time=%dm or more on all nodes at their next restart, or add nodes so that each has fewer series.", minutes),
		}
	},
}

var nodeStopping = &condition[none]{
	id: "node-stopping", severity: Info, position: 80,
	detect: func(s *nodeState) []none { return when(s.phase == Stopping, none{}) },
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{Text: n.Name + " is shutting down. It rejects new writes.", Mend: "Start it again after its process has exited."}
	},
}

// inCluster returns a find that does nothing on a standalone node, and otherwise checks each node that is known.
func inCluster(check func(*list, *cluster.NodeStatus)) func(*list) {
	return func(l *list) {
		if l.Standalone {
			return
		}
		for i := range l.Status.Nodes {
			check(l, &l.Status.Nodes[i])
		}
	}
}

var nodeStopped = &kind{
	id: "node-stopped", severity: Warning,
	find: inCluster(func(l *list, n *cluster.NodeStatus) {
		if n.State != "outside" && n.Health == "left" {
			l.add(l.describeDown(n, Problem{Since: n.Since, Text: n.Name + " was shut down.", Mend: "Start it again."}))
		}
	}),
}

var nodeDead = &kind{
	id: "node-dead", severity: Critical,
	find: inCluster(func(l *list, n *cluster.NodeStatus) {
		if n.State == "outside" || n.Health == "alive" || n.Health == "left" {
			return
		}
		p := Problem{
			Since: n.Since, Text: fmt.Sprintf("%s is dead: it does not answer at %s.", n.Name, n.Address),
			Mend: "Start it again. If its process is running, it may be hung or still replaying its write-ahead log, or the others may not reach its gossip port (11015 by default).",
		}
		if n.Health == "unknown" {
			p = Problem{Text: n.Name + " has not been seen since this node started.", Mend: "Start it."}
		}
		l.add(l.suspectKeys(l.describeDown(n, p)))
	}),
}

// describeDown completes the problem of a node that is down: the consequences, and how to remove the node.
func (l *list) describeDown(n *cluster.NodeStatus, p Problem) Problem {
	s := &l.Status
	p.Node = n.Name
	failing := s.Unwritable > 0 || s.Unreadable > 0 || l.Unanswered != nil
	switch {
	case n.Replicas == 0:
		p.Severity = Warning
		if n.State == "draining" && n.Health == "left" { // It was drained and then shut down, as it should be.
			p.Severity = Info
		}
		p.Text += " It holds no shards."
		p.Mend = "Start it again, or remove it:"
	default:
		if !failing {
			p.Text += " Writes and queries continue without it."
		}
		p.Mend += " If its machine is permanently lost, remove the node so that its shards are copied to other nodes:"
	}
	if s.Leader != "" {
		p.Command = l.clusterCommand("remove", l.argument(n))
		p.Mend = l.throughAdmin(strings.TrimSuffix(p.Mend, ":"))
	} else if i := strings.Index(p.Mend, " If its machine"); i >= 0 {
		p.Mend = p.Mend[:i]
	} else {
		p.Mend = "Start it again."
	}
	return p
}

// nodeIncompatible is a node that gossips, but can't be called. A member keeps its shards meanwhile, since it does not count as dead.
var nodeIncompatible = &kind{
	id: "node-incompatible", severity: Critical,
	find: inCluster(func(l *list, n *cluster.NodeStatus) {
		if !n.Incompatible || n.Health != "alive" {
			return
		}
		p := Problem{
			Node: n.Name,
			Text: fmt.Sprintf("%s runs %s, which has no protocol version in common with this node.", n.Name, n.Software),
			Mend: "Upgrade the older of the two nodes to the release of the other.",
		}
		if n.Replicas > 0 {
			p.Text += " Its replicas get no samples, and are not replaced while it runs."
		}
		l.add(p)
	}),
}

// isCallable reports whether a node is alive, and has a protocol version in common with this one.
func isCallable(n *cluster.NodeStatus) bool { return n.Health == "alive" && !n.Incompatible }

var nodeSilent = &kind{
	id: "node-silent", severity: Warning, wait: soon, linger: soon,
	find: inCluster(func(l *list, n *cluster.NodeStatus) {
		isExplained := hasCondition(n, nodeStarting.id, nodeStopping.id) || l.hasBrokenLink(n.ID)
		if !isCallable(n) || n.State == "outside" || !slices.Contains(l.Silent, n.ID) || isExplained {
			return
		}
		p := Problem{
			Node: n.Name,
			Text: fmt.Sprintf("%s is alive, but does not answer at %s. Writes may wait for it. Queries read other replicas.", n.Name, n.Address),
			Mend: "Check that the other nodes can reach this address, and that the machine is not overloaded.",
		}
		if err := l.DialErrors[n.ID]; err != "" {
			p.Text += " The last attempt to connect failed: " + strings.TrimSuffix(err, ".") + "."
		}
		l.add(p)
	}),
}

// Silent returns the nodes that are alive in gossip, but do not answer this node.
func (m *Member) Silent() (ids []string) {
	if p := m.Cluster.Placement(); p != nil {
		for i := range p.Nodes {
			if id := p.Nodes[i].ID; m.Cluster.Alive(id) && m.Gaps.Silent(id) {
				ids = append(ids, id.String())
			}
		}
	}
	return ids
}

// dialErrors returns why this node last failed to connect to others, by their IDs.
func (m *Member) dialErrors() map[string]string {
	errs := map[string]string{}
	if p := m.Cluster.Placement(); p != nil {
		for i := range p.Nodes {
			if err := m.Cluster.LastDialError(p.Nodes[i].ID); err != "" {
				errs[p.Nodes[i].ID.String()] = err
			}
		}
	}
	return errs
}

var nodeOutside = &kind{
	id: "node-outside", severity: Warning, wait: later,
	find: inCluster(func(l *list, n *cluster.NodeStatus) {
		switch {
		case n.State != "outside" || !isCallable(n):
		case n.BringsSamples:
			l.add(Problem{
				Node: n.Name,
				Text: n.Name + " has samples from before it joined this cluster. It was not added to the cluster, because those samples could be lost.",
				Mend: "Shut it down, move its data directory away and start it again. When it has joined, import the old directory with barograph import.",
			})
		case l.Status.ClusterID != "" && !hasCondition(n, nodeStarting.id) && n.ID != l.Status.Self:
			l.add(Problem{
				Node: n.Name,
				Text: n.Name + " is running, but has not been added to the cluster.",
				Mend: "See its log or its /-/ready endpoint for the reason.",
			})
		}
	}),
}

var nodeRegion = &kind{
	id: "node-region", severity: Warning,
	find: inCluster(func(l *list, n *cluster.NodeStatus) {
		if n.Region != "" && n.Region != l.Status.Region && n.Health == "alive" {
			l.add(Problem{
				Node: n.Name,
				Text: fmt.Sprintf("%s has --cluster.region=%s, but other nodes have %s. Shards are still replicated between them, so writes wait for both regions.", n.Name, n.Region, l.Status.Region),
				Mend: "Set the same --cluster.region on all nodes. Use --cluster.zone for failure domains within a cluster, and a different --cluster.name for an independent cluster.",
			})
		}
	}),
}

// duplicateNodeName is about live nodes only. A dead namesake is normal after a replacement.
var duplicateNodeName = &kind{
	id: "duplicate-node-name", severity: Warning, wait: soon,
	find: func(l *list) {
		addresses := map[string][]string{}
		for _, n := range l.alive {
			addresses[n.Name] = append(addresses[n.Name], n.Address)
		}

		for _, name := range slices.Sorted(maps.Keys(addresses)) {
			if len(addresses[name]) < 2 {
				continue
			}
			l.add(Problem{
				Node: name,
				Text: fmt.Sprintf("The live nodes at %s have the same name, %s. Their metrics and problems cannot be told apart, and one may be taken for the replacement of another.",
					join(addresses[name], "and"), name),
				Mend: "Restart all but one of them with a different --node.name. If one was meant to be replaced, drain and remove it by its ID.",
			})
		}
	},
}

var versionsDiffer = &kind{
	id: "versions-differ", severity: Info, wait: later,
	find: func(l *list) {
		if text := l.differ("run", "runs", func(n *cluster.NodeStatus) string { return n.Software }); text != "" {
			l.add(Problem{Text: text + ".", Mend: "Upgrade all nodes to the same version, one at a time."})
		}
	},
}

// upgradeNotFinalized says that an upgrade can still be undone, and how.
var upgradeNotFinalized = &kind{
	id: "upgrade-not-finalized", severity: Info,
	find: func(l *list) {
		u := l.Status.Upgrade
		if u == nil || u.Finalized {
			return
		}

		rollBack := "To roll back, restart each node with the binary of " + u.Version
		p := Problem{Text: u.String(), Mend: rollBack + "."}
		if len(u.RollbackSteps) > 0 {
			p.Mend = rollBack + ", but change its settings first. " + strings.Join(u.RollbackSteps, " ")
		}
		if len(u.WaitingFor) == 0 {
			p.Mend += l.throughAdmin(" To keep this release for good, finalize the upgrade")
			p.Command = l.clusterCommand("finalize")
		}
		l.add(p)
	},
}
