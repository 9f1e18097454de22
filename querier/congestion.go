package querier

import (
	"time"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
)

// congestionTimeout is how long a node counts as congested after it has held up or rejected a query. It bridges the time between
// two refreshes of a dashboard.
const congestionTimeout = 35 * time.Second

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
	now, congested := time.Now(), e.scheduler.HeldUpWithin(congestionTimeout)
	recent := e.expensive.since(now.Add(-congestionTimeout))
	for _, r := range e.Running() {
		if r.Rule {
			continue
		}
		used := max(r.Evaluated, minExpensive) // so that a flood of small queries shows too
		switch {
		case r.Waiting:
			c.Waiting++
			congested = congested || now.Sub(r.Began)-r.Evaluated >= scheduler.LongWait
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
