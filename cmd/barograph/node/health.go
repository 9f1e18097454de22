package node

import (
	"fmt"
	"net/http"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/fitness"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
)

func healthy(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "Barograph is healthy.")
}

// ready answers 200 while the node accepts writes and queries. With whole=true the node must also have complete
// replicas, so that another node may be stopped. caught_up=true is the same for startup probes, except that it does not
// wait for a node that is down, and ignores that this one is unfit. connected=true also requires a write quorum.
func (n *Node) ready(w http.ResponseWriter, r *http.Request) {
	// The details name other nodes. Callers who may not see them get the same status with a general text.
	explain := func(general, detailed string) string {
		if n.guard.MayReadStatus(r) {
			return detailed
		}
		return general
	}
	switch n.monitor.Phase() {
	case problems.Starting:
		server.Unavailable(w, "starting", explain("Barograph is starting.", "Barograph is starting"+n.waits()+"."))
	case problems.Stopping:
		server.Unavailable(w, "stopping", "Barograph is stopping.")
	default:
		if n.fitness.Withdrawn() && r.URL.Query().Get("caught_up") != "true" {
			const general = "Barograph has left its work to other nodes"
			server.Unavailable(w, "unfit", explain(general+".", fmt.Sprintf("%s, because %s.", general, n.fitness.Own())))
			return
		}

		if n.guard.LacksUsers() && r.URL.Query().Get("caught_up") != "true" {
			server.Unavailable(w, "unfit", access.UsersMissing)
			return
		}

		if n.failsConnected(r) {
			server.Unavailable(w, "unfit", "Barograph cannot reach enough replicas to write to any shard.")
			return
		}

		lacks := n.lacks()
		if lacks != "" {
			lacks = explain("Do not stop or replace another node yet.", lacks)
		}
		if lacks != "" && r.URL.Query().Get("whole") == "true" {
			server.Unavailable(w, "starting", lacks)
			return
		}

		// If all disks are full, no node can catch up, and none would pass its startup probe. Other faults pass by themselves, and
		// Kubernetes does not repeat that probe afterwards.
		canCatchUp := n.fitness.Own() != fitness.Full
		if c := n.cluster(); c != nil && canCatchUp && r.URL.Query().Get("caught_up") == "true" {
			if why := c.CatchingUp(); why != "" {
				server.Unavailable(w, "starting", explain("Barograph is catching up.", "Barograph is catching up: "+why+"."))
				return
			}
		}
		fmt.Fprintln(w, "Barograph is ready.")
		if lacks != "" {
			fmt.Fprintln(w, lacks)
		}
	}
}

// failsConnected reports whether a check has connected=true, and the node can write to no shard.
func (n *Node) failsConnected(r *http.Request) bool {
	c := n.cluster()
	return c != nil && r.URL.Query().Get("connected") == "true" && !c.Connected()
}

// unlessWithdrawn makes another readiness check fail while the node is withdrawn, or refuses all clients.
func (n *Node) unlessWithdrawn(check http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if n.fitness.Withdrawn() || n.guard.LacksUsers() || n.failsConnected(r) {
			n.ready(w, r)
			return
		}
		check(w, r)
	}
}

// waits returns the progress of a starting node, or the condition that it waits for, as the end of a sentence. It may be "".
func (n *Node) waits() string {
	if r := n.monitor.Replay(); r != nil {
		return ": " + problems.DescribeReplay(r)
	}
	if c := n.cluster(); c != nil {
		if why := c.Waits(); why != "" {
			return ": " + why
		}
	}
	return ""
}

// lacks returns the reason why no other node should be stopped or replaced yet, or "" if this node's replicas are
// complete.
func (n *Node) lacks() string {
	if c := n.cluster(); c != nil {
		if why := c.Lacks(); why != "" {
			return "Do not stop or replace another node yet: " + why + "."
		}
	}
	return ""
}

// cluster returns the node's cluster. It is nil on a standalone node, and before the storage is open.
func (n *Node) cluster() *cluster.Cluster {
	if m := n.membership.Load(); m != nil {
		return m.cluster
	}
	return nil
}
