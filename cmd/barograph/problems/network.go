package problems

import (
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/links"
)

const (
	// maxListedLinks keeps the list readable if all ports are closed.
	maxListedLinks = 6
	// maxClockDifference is the largest difference between clocks that is not reported where no majority tells which clock is right.
	maxClockDifference = time.Second

	setClock = "timedatectl set-ntp true"
)

// addressUnusable says what the node advertises, and what is wrong with that.
var addressUnusable = &condition[string]{
	id: "address-unusable", severity: Critical, position: 700,
	detect: func(s *nodeState) []string { return nonZero(from(s.Cluster, Cluster.GossipFaults).Address) },
	describe: func(_ *list, n *cluster.NodeStatus, fault string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s %s.", n.Name, fault),
			Mend: "Give each node a --cluster.advertise-host that is its own, and that the others can reach. A host name may resolve to loopback through /etc/hosts.",
		}
	},
}

var udpBlocked = &condition[examples]{
	id: "udp-blocked", severity: Warning, wait: 30 * time.Second, linger: soon, position: 710,
	detect: func(s *nodeState) []examples { return exampleMembers(from(s.Cluster, Cluster.GossipFaults).WithoutUDP) },
	describe: func(_ *list, n *cluster.NodeStatus, nodes examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s reaches %s over TCP, but not over UDP. Gossip is slower, and these nodes cannot compare their clocks.", n.Name, firstAndOthers(nodes)),
			Mend: "Open the port of --cluster.gossip-address for UDP as well as TCP, in both directions, and check --cluster.advertise-host.",
		}
	},
}

var clusterNameShared = &condition[examples]{
	id: "cluster-name-shared", severity: Warning, position: 720,
	detect: func(s *nodeState) []examples { return exampleMembers(from(s.Cluster, Cluster.GossipFaults).Strangers) },
	describe: func(_ *list, n *cluster.NodeStatus, nodes examples) Problem {
		return Problem{
			Text: fmt.Sprintf("%s has refused %s, which belongs to another cluster with the same --cluster.name. The two share no data.", n.Name, firstAndOthers(nodes)),
			Mend: "If they are meant to be separate, check that neither has an address of the other in --cluster.join. " +
				"Otherwise move that node's data directory away, restart it, and run barograph import with the old directory.",
		}
	},
}

// exampleMembers returns the payload for some nodes, unless there are none.
func exampleMembers(nodes []gossip.Member) []examples {
	if len(nodes) == 0 {
		return nil
	}
	return []examples{{nodes[0].Name + " at " + nodes[0].GossipAddr, int64(len(nodes))}}
}

// firstAndOthers names the nodes of a condition.
func firstAndOthers(nodes examples) string { return nodes.first + others(nodes.count, "(and %d more)") }

// nodeDisconnected has no detect; see addUnfit.
var nodeDisconnected = &condition[none]{
	id: "node-disconnected", severity: Critical,
	describe: func(_ *list, n *cluster.NodeStatus, _ none) Problem {
		return Problem{
			Text: fmt.Sprintf("%s is running, but its connections with other nodes fail. The others have taken over its work.", n.Name),
			Mend: "Repair the links that the problem " + linkBroken.id + " names. The node resumes its work a minute later. Do not stop another node meanwhile.",
		}
	},
}

// linkBroken is listed for each direction in which connections fail.
var linkBroken = &kind{
	id: "link-broken", severity: Warning,
	find: func(l *list) {
		failing := slices.DeleteFunc(slices.Clone(l.Links), links.Link.IsHealing)
		if len(failing) == 0 {
			return
		}
		nodes := map[string]cluster.NodeStatus{}
		for _, n := range l.Status.Nodes {
			nodes[n.ID] = n
		}

		for _, link := range failing[:min(len(failing), maxListedLinks)] {
			from, to := nodes[link.From.String()], nodes[link.To.String()]
			l.add(Problem{
				Node: from.Name, about: to.ID,
				Text: fmt.Sprintf("%s cannot reach %s at %s, although both are alive: %s.", from.Name, to.Name, to.Address, link.Fault),
				Mend: "Check the firewalls, routes and MTU between the two. The port is that of --cluster.rpc-address, and the host that of --cluster.advertise-host.",
			})
		}
	},
}

// hasBrokenLink reports whether a link explains why a node is silent, and which end is at fault.
func (l *list) hasBrokenLink(id string) bool {
	return slices.ContainsFunc(l.Links, func(link links.Link) bool { return link.From.String() == id || link.To.String() == id })
}

// clockJumped is a forward jump that no other node has confirmed. Its payload is the minutes until it is believed.
var clockJumped = &condition[int64]{
	id: "clock-jumped", severity: Warning, position: 210,
	detect: func(s *nodeState) []int64 {
		return when(s.retention.ClockProbation > 0, max(int64(s.retention.ClockProbation.Minutes()), 1))
	},
	describe: func(_ *list, n *cluster.NodeStatus, minutes int64) Problem {
		return Problem{
			Text: fmt.Sprintf("The clock of %s has jumped ahead by more than an hour. In %s, the node begins to delete and downsample samples by the new date.",
				n.Name, model.Duration(time.Duration(minutes)*time.Minute)),
			Mend:    "If the date is right, as after the machine was suspended, do nothing. Otherwise run this on the node's machine:",
			Command: setClock,
		}
	},
}

var clockWrong = &kind{
	id: "clock-wrong", severity: Critical, linger: soon,
	find: func(l *list) {
		right, wrong := l.clocks()
		if len(right) == 0 {
			return
		}
		for _, n := range wrong {
			l.add(Problem{
				Node:    n.Name,
				Text:    fmt.Sprintf("The clock of %s is %s the clocks of most nodes. The node does not evaluate rules until this is fixed.", n.Name, apart(clock(n)-clock(right[len(right)/2]))),
				Mend:    "Synchronize its clock with NTP. Run this on the node's machine:",
				Command: setClock,
			})
		}
	},
}

var clocksDiffer = &kind{
	id: "clocks-differ", severity: Warning, wait: soon, linger: soon,
	find: func(l *list) {
		right, wrong := l.clocks()
		if len(right) == 0 || len(wrong) > 0 {
			return
		}
		first, last := right[0], right[len(right)-1]
		if by := clock(last) - clock(first); by > maxClockDifference {
			l.add(Problem{
				Text: fmt.Sprintf("The clock of %s is %s the clock of %s, and too few nodes agree to tell which is right. Writes get 503 if one of the two considers their samples too new or too old.",
					last.Name, apart(by), first.Name),
				Mend:    "Synchronize both clocks with NTP. Run this on each machine:",
				Command: setClock,
			})
		}
	},
}

// clocks divides the live nodes by whether most nodes contradict their clocks. Those that are right are sorted by their time.
func (l *list) clocks() (right, wrong []*cluster.NodeStatus) {
	for _, n := range l.alive {
		switch {
		case n.Clock == nil:
		case n.Clock.Wrong:
			wrong = append(wrong, n)
		default:
			right = append(right, n)
		}
	}
	slices.SortFunc(right, func(a, b *cluster.NodeStatus) int { return int(clock(a) - clock(b)) })
	return right, wrong
}

// clock is the time by which the clock of a node is ahead of this node's clock.
func clock(n *cluster.NodeStatus) time.Duration {
	return time.Duration(n.Clock.Offset * float64(time.Second))
}

// apart formats the difference between two clocks.
func apart(d time.Duration) string {
	way := "ahead of"
	if d < 0 {
		d, way = -d, "behind"
	}
	if d > time.Minute {
		return d.Round(time.Second).String() + " " + way
	}
	return d.Round(100*time.Millisecond).String() + " " + way
}
