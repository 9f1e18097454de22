package server

import (
	"fmt"
	"net/http"
	"sync"
	"time"
)

// retryAfter is the Retry-After header of requests that are rejected while the node starts or stops.
const retryAfter = "5"

// Unavailable responds with 503, the reason and the ID of the error.
func Unavailable(w http.ResponseWriter, id, reason string) {
	w.Header().Set("Retry-After", retryAfter)
	http.Error(w, fmt.Sprintf("%s (err-barograph-%s)", reason, id), http.StatusServiceUnavailable)
}

// Gate lets requests through until it is closed, and then waits for them.
type Gate struct {
	mu struct {
		sync.Mutex
		inside int
		empty  chan struct{} // nil until the gate is closed; closed when no request is left inside
	}
}

// Guard returns a handler that passes requests through the gate to h.
func (g *Gate) Guard(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !g.enter() {
			Unavailable(w, "stopping", "Barograph is stopping and takes no more writes.")
			return
		}
		defer g.leave()
		h.ServeHTTP(w, r)
	})
}

func (g *Gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.empty != nil {
		return false
	}
	g.mu.inside++
	return true
}

func (g *Gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.inside--; g.mu.inside == 0 && g.mu.empty != nil {
		close(g.mu.empty)
	}
}

// Close rejects all later requests, and waits for the earlier ones, but at most for the timeout. It reports whether
// they are done. It may be called only once, and the gate stays closed.
func (g *Gate) Close(timeout time.Duration) bool {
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

// SiteHeader has the value ActiveSite in the responses to writes, if the node belongs to one of two active sites.
const (
	SiteHeader = "X-Barograph-Site"
	ActiveSite = "active"
)
