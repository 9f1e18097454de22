package querier

import (
	"sync/atomic"
	"time"
)

const (
	// longWait is the time without a slot from which a query counts as held up.
	longWait = 5 * time.Second
	// congestionTimeout is how long a node counts as congested after it has held up or rejected a query. It bridges the time between
	// two refreshes of a dashboard.
	congestionTimeout = 35 * time.Second
)

// lastEvent has the time at which something last happened. It is safe for concurrent use.
type lastEvent struct{ at atomic.Pointer[time.Time] }

func (l *lastEvent) record() { l.at.Store(new(time.Now())) }

func (l *lastEvent) within(d time.Duration) bool {
	at := l.at.Load()
	return at != nil && time.Since(*at) < d
}

// Congestion describes a node on which the queries of clients wait for long, or are rejected.
type Congestion struct {
	Waiting int
	// Top is the dashboard, person or address that has recently used most of the node. It has no query and no panel, and is
	// empty if only other nodes' requests run here.
	Top QueryKey
}

// Congestion returns nil if the node is not congested.
func (e *Engine) Congestion() *Congestion {
	var c Congestion
	now, congested := time.Now(), e.metrics.heldUp.within(congestionTimeout)
	recent := e.expensive.since(now.Add(-congestionTimeout))
	for _, r := range e.Running() {
		if r.Rule {
			continue
		}
		used := max(r.Evaluated, minExpensive) // so that a flood of small queries shows too
		switch {
		case r.Waiting:
			c.Waiting++
			congested = congested || now.Sub(r.Began)-r.Evaluated >= longWait
		case r.Sending: // It holds memory.
			used = now.Sub(r.Began)
		}
		recent = append(recent, Expensive{QueryKey: queryKeyOf(r.User, &r.Asker, ""), Evaluated: used})
	}
	if !congested {
		return nil
	}

	used := map[QueryKey]time.Duration{}
	for _, x := range recent {
		key := QueryKey{User: x.User, GrafanaRule: x.GrafanaRule, Dashboard: x.Dashboard, IP: x.IP}
		if key.GrafanaRule == "" && key.Dashboard == "" {
			key.Person = x.Person
		}
		if x.Rule || key == (QueryKey{}) {
			continue
		}
		used[key] += x.Evaluated
		if used[key] > used[c.Top] {
			c.Top = key
		}
	}
	return &c
}
