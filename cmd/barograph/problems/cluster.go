package problems

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
)

// look finds the nodes that are down.
func (l *list) look() {
	for i := range l.Status.Nodes {
		if n := &l.Status.Nodes[i]; n.State != "outside" && n.Health != "alive" {
			l.down = append(l.down, n)
		}
	}
}

// self adds the condition that this node waits for, unless one of its conditions names it already.
func (l *list) self() {
	s := &l.Status
	if l.Standalone || s.Waits == "" && s.ClusterID != "" {
		return
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if n.ID == s.Self && !slices.ContainsFunc(n.Conditions, isStarting) {
			why := s.Waits
			if why == "" {
				why = "it has not joined a cluster yet"
			}
			l.condition(n, Condition{ID: "node-starting", Text: why})
		}
	}
}

func isStarting(s Condition) bool { return s.ID == "node-starting" }

func comesOrGoes(s Condition) bool { return isStarting(s) || s.ID == "node-stopping" }

// names of nodes.
func names(nodes []*cluster.NodeStatus) []string {
	list := make([]string, len(nodes))
	for i, n := range nodes {
		list[i] = n.Name
	}
	return list
}

// start names the nodes to start.
func (l *list) start() string {
	switch len(l.down) {
	case 0:
		return "Add a node."
	case 1:
		return fmt.Sprintf("Start %s.", l.down[0].Name)
	}
	return fmt.Sprintf("Start %s. If the problem remains, start the others, too.", join(names(l.down), "or"))
}

// some is a number of shards as the subject of a sentence.
func (l *list) some(n int) string {
	if n >= l.Status.Shards {
		return "all shards"
	}
	return fmt.Sprintf("%d of %d shards", n, l.Status.Shards)
}

// timeText is as people read it in a sentence.
func timeText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

func (s *Span) String() string {
	switch {
	case s.From.IsZero() && s.To.IsZero():
		return "samples"
	case s.From.IsZero():
		return "samples until " + timeText(s.To)
	case s.To.IsZero():
		return "samples since " + timeText(s.From)
	}
	return fmt.Sprintf("samples from %s to %s", timeText(s.From), timeText(s.To))
}

// shards adds problems of shards that cannot be written or read, or have too few replicas.
func (l *list) shards() {
	s := &l.Status
	if s.Unwritable > 0 {
		zones := ""
		if len(s.Zones) > 1 {
			zones = ", or live replicas in only one zone"
		}
		l.add(Problem{
			ID:   "writes-fail",
			Text: fmt.Sprintf("Writes get 503: %s have too few live replicas%s. Senders retry their samples.", l.some(s.Unwritable), zones),
			Mend: l.start(),
		})
	}
	if u := l.Unanswered; u != nil {
		l.add(Problem{
			ID:   "queries-fail",
			Text: fmt.Sprintf("Queries for %s get 503: the live nodes may lack some of these samples.", u),
			Mend: l.start(),
		})
	} else if s.Unreadable > 0 {
		l.add(Problem{
			ID:   "queries-fail",
			Text: fmt.Sprintf("Queries for recent samples get 503: %s have too few live replicas to return every acknowledged sample.", l.some(s.Unreadable)),
			Mend: l.start(),
		})
	}
	if !l.fewNodes() && s.Thin > 0 && len(l.down) == 0 {
		l.add(Problem{
			ID:   "shards-thin",
			Text: fmt.Sprintf("%s have fewer than %d replicas. Writes and queries continue.", upper(l.some(s.Thin)), min(s.ReplicationFactor, len(s.Nodes))),
			Mend: "Do not shut down any node until the missing replicas have been copied. This happens automatically.",
		})
	}
}

func upper(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// noLeader begins the text of a Raft group without a leader; voters replaces it where the group has lost its quorum.
const noLeader = "The Raft group has no leader. "

// voters adds that the Raft group has no leader, and the reason.
func (l *list) voters() {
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
		ID: "voters-no-leader",
		Text: noLeader + "Rules are not evaluated, firing alerts expire in Alertmanager after four minutes or four evaluation intervals, " +
			"and nodes cannot be added or removed.",
		Mend: "The voters elect a leader within seconds if they can reach each other. Check that the ports of --cluster.rpc-address are open between the nodes.",
	}
	switch {
	case slices.ContainsFunc(s.Nodes, isHalted):
		p.Mend = "A replicated state has failed. See the problem " + raftStateFailed + "."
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
	l.add(p)
}

// silent adds a node that is alive, but does not answer.
func (l *list) silent(n *cluster.NodeStatus) {
	p := Problem{
		ID: "node-silent", Node: n.Name,
		Text: fmt.Sprintf("%s is alive, but does not answer at %s. Writes may wait for it. Queries read other replicas.", n.Name, n.Address),
		Mend: "Check that the other nodes can reach this address, and that the machine is not overloaded.",
	}
	if err := l.DialErrors[n.ID]; err != "" {
		p.Text += " The last attempt to connect failed: " + strings.TrimSuffix(err, ".") + "."
	}
	l.add(p)
}

// incompatible adds a node that gossips, but can't be called. A member keeps its shards meanwhile, since it does not count as dead.
func (l *list) incompatible(n *cluster.NodeStatus) {
	p := Problem{
		ID: "node-incompatible", Node: n.Name,
		Text: fmt.Sprintf("%s runs %s, which has no protocol version in common with this node.", n.Name, n.Software),
		Mend: "Upgrade the older of the two nodes to the release of the other.",
	}
	if n.Replicas > 0 {
		p.Text += " Its replicas get no samples, and are not replaced while it runs."
	}
	l.add(p)
}

// nodes adds the nodes that are down, do not answer, are not in the cluster or may lack samples.
func (l *list) nodes() {
	if l.Standalone {
		return
	}
	s := &l.Status
	for i := range s.Nodes {
		n := &s.Nodes[i]
		switch {
		case n.Incompatible && n.Health == "alive":
			l.incompatible(n)
		case n.State == "outside":
			l.outside(n)
		case n.Health == "left":
			l.isDown(n, Problem{ID: "node-stopped", Since: n.Since, Text: n.Name + " was shut down.", Mend: "Start it again."})
		case n.Health == "unknown":
			l.isDown(n, Problem{ID: "node-dead", Text: n.Name + " has not been seen since this node started.", Mend: "Start it."})
		case n.Health != "alive":
			l.isDown(n, Problem{
				ID: "node-dead", Since: n.Since, Text: fmt.Sprintf("%s is dead: it does not answer at %s.", n.Name, n.Address),
				Mend: "Start it again. If its process is running, it may be hung or still replaying its write-ahead log, or the others may not reach its gossip port (11015 by default).",
			})
		case slices.Contains(l.Silent, n.ID) && !slices.ContainsFunc(n.Conditions, comesOrGoes) && !l.hasBrokenLink(n.ID):
			l.silent(n)
		}
		if n.Region != "" && n.Region != s.Region && n.Health == "alive" {
			l.add(Problem{
				ID: "node-region", Node: n.Name,
				Text: fmt.Sprintf("%s has --cluster.region=%s, but other nodes have %s. Shards are still replicated between them, so writes wait for both regions.", n.Name, n.Region, s.Region),
				Mend: "Set the same --cluster.region on all nodes. Use --cluster.zone for failure domains within a cluster, and a different --cluster.name for an independent cluster.",
			})
		}
	}
	if l.missing() {
		return
	}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; len(n.Gaps) > 0 && n.State != "outside" {
			l.add(Problem{
				ID: "samples-missing", Node: n.Name,
				Text: fmt.Sprintf("%s may lack %s. Queries for that time read other replicas.", n.Name, gapsOf(n)),
				Mend: "Do not shut down any other node until it has fetched them from other replicas. This happens automatically.",
			})
		}
	}
}

// missing reports whether the list already has the reason for the gaps of nodes.
func (l *list) missing() bool { return len(l.down) > 0 || l.Unanswered != nil }

// gapsOf is the time from the first gap of a node to the last.
func gapsOf(n *cluster.NodeStatus) *Span {
	s := &Span{From: time.Unix(1<<40, 0)}
	open := false
	for _, g := range n.Gaps {
		switch {
		case g.From == nil:
			s.From = time.Time{}
		case g.From.Before(s.From):
			s.From = *g.From
		}
		if open = open || g.To == nil; !open && g.To.After(s.To) {
			s.To = *g.To
		}
	}
	if open {
		s.To = time.Time{}
	}
	return s
}

// isDown completes and adds the problem of a node that is down: the consequences, and how to remove the node.
func (l *list) isDown(n *cluster.NodeStatus, p Problem) {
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
	l.add(p)
}

// outside adds the reason why a running node is not in the cluster.
func (l *list) outside(n *cluster.NodeStatus) {
	switch {
	case n.Health != "alive": // It was removed.
	case n.BringsSamples:
		l.add(Problem{
			ID: "node-outside", Node: n.Name,
			Text: n.Name + " has samples from before it joined this cluster. It was not added to the cluster, because those samples could be lost.",
			Mend: "Shut it down, move its data directory away and start it again. When it has joined, import the old directory with barograph import.",
		})
	case l.Status.ClusterID != "" && !slices.ContainsFunc(n.Conditions, isStarting) && n.ID != l.Status.Self:
		l.add(Problem{
			ID: "node-outside", Node: n.Name,
			Text: n.Name + " is running, but has not been added to the cluster.",
			Mend: "See its log or its /-/ready endpoint for the reason.",
		})
	}
}

// versions adds that nodes run different versions.
func (l *list) versions() {
	if text := l.differ("run", "runs", func(n *cluster.NodeStatus) string { return n.Software }); text != "" {
		l.add(Problem{ID: "versions-differ", Text: text + ".", Mend: "Upgrade all nodes to the same version, one at a time."})
	}
}

// retention adds that nodes have different retentions.
func (l *list) retention() {
	if text := l.differ("keep samples for", "keeps samples for", func(n *cluster.NodeStatus) string { return n.Retention }); text != "" {
		l.add(Problem{
			ID: "retention-differs", Text: text + ". Older samples have fewer replicas, and queries warn where none is left.",
			Mend: "Restart the nodes with the same --storage.retention, or the same barograph.retention in the configuration file.",
		})
	}
}

// differ lists the live nodes by a value that they do not all share; "" if they do.
func (l *list) differ(several, one string, value func(*cluster.NodeStatus) string) string {
	by := map[string][]string{}
	for i := range l.Status.Nodes {
		if n := &l.Status.Nodes[i]; n.Health == "alive" && value(n) != "" {
			by[value(n)] = append(by[value(n)], n.Name)
		}
	}
	if len(by) < 2 {
		return ""
	}
	var parts []string
	for v, nodes := range by {
		verb := several
		if len(nodes) == 1 {
			verb = one
		}
		parts = append(parts, fmt.Sprintf("%s %s %s", join(nodes, "and"), verb, v))
	}
	slices.Sort(parts)
	return join(parts, "and")
}

// rules adds the rules that fail.
func (l *list) rules() {
	if len(l.Rules) == 0 {
		return
	}
	r := l.Rules[0]
	text := fmt.Sprintf("The rule %s in the group %s is failing: %s", r.Name, r.Group, r.Err)
	if len(l.Rules) > 1 {
		text = fmt.Sprintf("%d rules are failing. The first is %s in the group %s: %s", len(l.Rules), r.Name, r.Group, r.Err)
	}
	mend := "Correct the rule in " + r.File + ", unless the error comes from the cluster."
	if r.MissingRegion {
		mend = "Check the missing region and the link to it. The rule resumes when the region is back; if it is gone for good, remove it from barograph.regions."
	}
	l.add(Problem{
		ID: "rules-fail", Text: text + ". Alerts keep their last state, and recorded series have a gap.",
		Mend: mend + " The Rules page shows all failing rules.",
	})
}
