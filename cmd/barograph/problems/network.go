package problems

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/links"
)

const (
	nodeDisconnected = "node-disconnected"
	linkBroken       = "link-broken"
	addressUnusable  = "address-unusable"    // Text: what the node advertises, and what is wrong with that
	udpBlocked       = "udp-blocked"         // Text: a node and its address; Count: such nodes
	nameShared       = "cluster-name-shared" // likewise

	// maxListedLinks keeps the list readable if all ports are closed.
	maxListedLinks = 6
)

func (m *Monitor) networkConditions() (conditions []Condition) {
	member := m.member.Load()
	if member == nil {
		return nil
	}
	faults := member.Cluster.GossipFaults()
	if faults.Address != "" {
		conditions = append(conditions, Condition{ID: addressUnusable, Text: faults.Address})
	}

	add := func(id string, nodes []gossip.Member) {
		if len(nodes) > 0 {
			conditions = append(conditions, Condition{ID: id, Text: nodes[0].Name + " at " + nodes[0].GossipAddr, Count: int64(len(nodes))})
		}
	}
	add(udpBlocked, faults.WithoutUDP)
	add(nameShared, faults.Strangers)
	return conditions
}

// firstAndOthers names the nodes of a condition.
func firstAndOthers(s Condition) string {
	return s.Text + others(s.Count, "(and %d more)")
}

func describeAddressUnusable(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s %s.", n.Name, s.Text),
		Mend: "Give each node a --cluster.advertise-host that is its own, and that the others can reach. A host name may resolve to loopback through /etc/hosts.",
	}
}

func describeUDPBlocked(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s reaches %s over TCP, but not over UDP. Gossip is slower, and these nodes cannot compare their clocks.", n.Name, firstAndOthers(s)),
		Mend: "Open the port of --cluster.gossip-address for UDP as well as TCP, in both directions, and check --cluster.advertise-host.",
	}
}

func describeNameShared(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s has refused %s, which belongs to another cluster with the same --cluster.name. The two share no data.", n.Name, firstAndOthers(s)),
		Mend: "If they are meant to be separate, check that neither has an address of the other in --cluster.join. " +
			"Otherwise move that node's data directory away, restart it, and run barograph import with the old directory.",
	}
}

func describeNodeDisconnected(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s is running, but its connections with other nodes fail. The others have taken over its work.", n.Name),
		Mend: "Repair the links that the problem " + linkBroken + " names. The node resumes its work a minute later. Do not stop another node meanwhile.",
	}
}

// brokenLinks adds each direction in which connections fail.
func (l *list) brokenLinks() {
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
			ID: linkBroken, Node: from.Name, about: to.ID,
			Text: fmt.Sprintf("%s cannot reach %s at %s, although both are alive: %s.", from.Name, to.Name, to.Address, link.Fault),
			Mend: "Check the firewalls, routes and MTU between the two. The port is that of --cluster.rpc-address, and the host that of --cluster.advertise-host.",
		})
	}
}

// hasBrokenLink reports whether a link explains why a node is silent, and which end is at fault.
func (l *list) hasBrokenLink(id string) bool {
	return slices.ContainsFunc(l.Links, func(link links.Link) bool { return link.From.String() == id || link.To.String() == id })
}
