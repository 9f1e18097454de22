package node

import (
	"fmt"
	"net/http"
	"sync"
	"time"
)

// retryAfter is the Retry-After header of requests that are rejected while the node starts or stops.
const retryAfter = "5"

// unavailable answers 503 with the reason.
func unavailable(w http.ResponseWriter, id, reason string) {
	w.Header().Set("Retry-After", retryAfter)
	http.Error(w, fmt.Sprintf("%s (err-barograph-%s)", reason, id), http.StatusServiceUnavailable)
}

func healthy(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintln(w, "Barograph is healthy.")
}

// ready answers 200 while the node accepts writes and queries. With whole=true the node must also have complete
// replicas, so that another node may be stopped. caught_up=true is the same for startup probes, except that it does not
// wait for a node that is down.
func (n *Node) ready(w http.ResponseWriter, r *http.Request) {
	switch phase(n.phase.Load()) {
	case starting:
		unavailable(w, "starting", "Barograph is starting"+n.waits()+".")
	case stopping:
		unavailable(w, "stopping", "Barograph is stopping.")
	default:
		lacks := n.lacks()
		if lacks != "" && r.FormValue("whole") == "true" {
			unavailable(w, "starting", lacks)
			return
		}
		if c := n.cluster.Load(); c != nil && r.FormValue("caught_up") == "true" {
			if why := c.CatchingUp(); why != "" {
				unavailable(w, "starting", "Barograph is catching up: "+why+".")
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

// gate lets requests through until it is closed, and then waits for them.
type gate struct {
	mu struct {
		sync.Mutex
		inside int
		empty  chan struct{} // nil until the gate is closed; closed when no request is left inside
	}
}

// guard returns a handler that passes requests through the gate to h.
func (g *gate) guard(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !g.enter() {
			unavailable(w, "stopping", "Barograph is stopping and takes no more writes.")
			return
		}
		defer g.leave()
		h.ServeHTTP(w, r)
	})
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.empty != nil {
		return false
	}
	g.mu.inside++
	return true
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.inside--; g.mu.inside == 0 && g.mu.empty != nil {
		close(g.mu.empty)
	}
}

// close rejects all later requests, and waits for the earlier ones, but at most for the timeout. It reports whether
// they are done. It may be called only once, and the gate stays closed.
func (g *gate) close(timeout time.Duration) bool {
	g.mu.Lock()
	empty := make(chan struct{})
	g.mu.empty = empty
	if g.mu.inside == 0 {
		close(empty)
	}
	g.mu.Unlock()
	select {
	case <-empty:
		return true
	case <-time.After(timeout):
		return false
	}
}
