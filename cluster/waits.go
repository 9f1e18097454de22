package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
)

// packageSteps empty the data directory of a package, which may be a mount point.
const packageSteps = "A node's own metrics count as samples too. With the deb or rpm package, run: sudo systemctl stop barograph && " +
	"sudo sh -c 'mkdir /var/lib/barograph.old && mv /var/lib/barograph/* /var/lib/barograph.old' && sudo systemctl start barograph " +
	"(docs/operations/cluster.md)"

// waiting has what a node knows while it has no place in a cluster.
type waiting struct {
	self      placement.NodeID
	clusterID placement.NodeID // zero if it belongs to no cluster
	members   []member
	expect    int      // --cluster.bootstrap-expect
	join      []string // --cluster.join
	unreached []gossip.Unreached
}

// Waits says what the node is waiting for before it can serve its cluster. It is empty if the node waits for nothing.
func (c *Cluster) Waits() string {
	if c.awaitsVoters.Load() {
		return waitingForVoters
	}
	a := c.latest()
	if a.placement != nil {
		if _, placed := a.placement.Node(c.Self()); placed {
			return ""
		}
	}
	if c.isNew { // It may have fetched a placement, but has never been in one.
		a.clusterID = placement.NodeID{}
	}
	why := waiting{
		self: c.Self(), clusterID: a.clusterID, members: c.seen(c.pool.Members(), nil),
		expect: c.opts.BootstrapExpect, join: c.opts.Join, unreached: c.pool.Unreached(),
	}.String()
	if obstacle := c.obstacle(); obstacle != "" {
		return why + ". " + obstacle
	}
	return why
}

func (w waiting) String() string {
	var own *member
	var others, founded, bringing []string
	expect := w.expect
	for i := range w.members {
		m := &w.members[i]
		if m.brings && (m.alive || m.ID == w.self) {
			bringing = append(bringing, m.Name)
		}
		switch {
		case m.ID == w.self:
			own = m
		case !m.alive:
		default:
			others = append(others, m.Name)
			if m.clusterID != (placement.NodeID{}) {
				founded = append(founded, m.Name)
			}
		}
	}
	slices.Sort(others)
	seen := strings.Join(others, ", ")
	switch {
	case len(others) == 0 && len(w.join) == 0:
		return fmt.Sprintf("waiting for %d more nodes (--cluster.bootstrap-expect=%d). This node does not search for others: it has no --cluster.join. "+
			"Set it to the gossip addresses of all initial nodes, on each of them", expect-1, expect)
	case len(others) == 0:
		return "waiting for another node: none answers at the addresses of --cluster.join" + w.tried() +
			". They must be gossip addresses of other nodes (--cluster.gossip-address, port 11015 by default), which must have the same --cluster.name"
	case len(founded) > 0 && own != nil && own.brings:
		return "this node has samples from before it joined a cluster; to keep them it is not added. Move its data directory away, " +
			"restart it, and then run barograph import with that directory. " + packageSteps
	case len(founded) > 0 && w.clusterID == placement.NodeID{}:
		return "waiting for the leader to add this node to the cluster; it sees " + seen +
			". If this takes more than a few seconds, check that they can connect to its --cluster.rpc-address, and run barograph cluster status against one of them"
	case len(founded) > 0:
		return "waiting to be added again: the cluster removed this node while it was down"
	case len(bringing) > 1:
		slices.Sort(bringing)
		return "no cluster can form, because several nodes already have samples. Move their data directories away, " +
			"restart them, and then run barograph import with all these directories. The nodes are " + strings.Join(bringing, ", ") +
			", of which one may keep its directory. " + packageSteps
	case expect == 0:
		return "waiting for a cluster to join: none of the nodes it sees is in one (" + seen + "). " +
			"Start the initial nodes with --cluster.bootstrap-expect set to their number"
	case len(others)+1 < expect:
		return fmt.Sprintf("waiting for %d more of the %d nodes of --cluster.bootstrap-expect; it sees %s. Start them all at once: none becomes ready before. "+
			"A Kubernetes StatefulSet requires podManagementPolicy: Parallel", expect-len(others)-1, expect, seen)
	}
	return "waiting to form the cluster with " + seen
}

// Lacks says what this node still has to copy, and is empty if it has everything. Until then, another node that is
// stopped or replaced may have the only complete copy.
func (c *Cluster) Lacks() string {
	p := c.Placement()
	if p == nil {
		return ""
	}
	held, filling := p.Holding(c.Self())
	for _, m := range c.outlook(p).left {
		if m.To == c.Self() {
			filling++
			held++
		}
	}
	if filling > 0 {
		return fmt.Sprintf("%d of its %d shards are still being copied to this node", filling, held)
	}
	if why := c.newcomerWaits(); why != "" {
		return why
	}
	if c.Completeness().Lacks(completeness.StopNext, c.Self()) {
		return "this node is still catching up"
	}
	return ""
}

// maxTried is how many addresses are named.
const maxTried = 5

// tried lists addresses that did not answer.
func (w waiting) tried() string {
	var list []string
	for i, u := range w.unreached {
		if i == maxTried {
			list = append(list, fmt.Sprintf("%d more", len(w.unreached)-i))
			break
		}
		list = append(list, fmt.Sprintf("%s: %s", u.Address, u.Reason))
	}
	if len(list) == 0 {
		list = w.join
	}
	return " (" + strings.Join(list, "; ") + ")"
}
