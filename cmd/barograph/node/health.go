package node

import (
	"fmt"
	"net/http"

	"github.com/barograph-db/barograph/cmd/barograph/server"
)

func healthy(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "Barograph is healthy.")
}

// ready answers 200 while the node accepts writes and queries. With whole=true the node must also have complete
// replicas, so that another node may be stopped. caught_up=true is the same for startup probes, except that it does not
// wait for a node that is down.
func (n *Node) ready(w http.ResponseWriter, r *http.Request) {
	switch phase(n.phase.Load()) {
	case starting:
		server.Unavailable(w, "starting", "Barograph is starting"+n.waits()+".")
	case stopping:
		server.Unavailable(w, "stopping", "Barograph is stopping.")
	default:
		lacks := n.lacks()
		if lacks != "" && r.FormValue("whole") == "true" {
			server.Unavailable(w, "starting", lacks)
			return
		}
		if c := n.cluster.Load(); c != nil && r.FormValue("caught_up") == "true" {
			if why := c.CatchingUp(); why != "" {
				server.Unavailable(w, "starting", "Barograph is catching up: "+why+".")
				return
			}
		}
		fmt.Fprintln(w, "Barograph is ready.")
		if lacks != "" {
			fmt.Fprintln(w, lacks)
		}
	}
}

// phase is a phase of a node's life.
type phase int32

const (
	starting phase = iota
	serving
	stopping
)
