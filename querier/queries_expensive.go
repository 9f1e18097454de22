package querier

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
)

const (
	// ExpensiveWindow is how long a node remembers its most expensive queries. It forgets one expensivePeriod at a time.
	ExpensiveWindow = time.Hour
	expensivePeriod = 5 * time.Minute
	// MaxExpensive is the length of a list of expensive queries.
	MaxExpensive = 100
	// minExpensive is the time in a slot from which a query is recorded, which spares most queries the lock.
	minExpensive = 10 * time.Millisecond
)

// QueryKey identifies the repetitions of a query by one reader.
type QueryKey struct {
	// User is as in Running, and the other fields as in Asker. IP is only set without GrafanaRule, Person and Dashboard.
	User, Person, Dashboard, Panel, IP string
	Rule                               bool
	Query                              string
	GrafanaRule                        string `json:",omitempty"`
}

// Expensive has the cost of all repetitions of a query.
type Expensive struct {
	QueryKey
	Cost
	Runs, Failures int
	Last           time.Time
}

func (x *Expensive) add(other Expensive) {
	x.Evaluated += other.Evaluated
	x.Samples += other.Samples
	x.PeakBytes = max(x.PeakBytes, other.PeakBytes)
	x.Runs += other.Runs
	x.Failures += other.Failures
	if other.Last.After(x.Last) {
		x.Last = other.Last
	}
}

// MostExpensive adds up the entries with equal keys, and returns the MaxExpensive that were evaluated longest, in that order.
func MostExpensive(all []Expensive) []Expensive {
	sums := map[QueryKey]Expensive{}
	for _, x := range all {
		x.add(sums[x.QueryKey])
		sums[x.QueryKey] = x
	}
	ranked := slices.SortedFunc(maps.Values(sums), func(a, b Expensive) int {
		return cmp.Or(cmp.Compare(b.Evaluated, a.Evaluated), b.Last.Compare(a.Last), cmp.Compare(a.Query, b.Query))
	})
	return ranked[:min(len(ranked), MaxExpensive)]
}

// expensiveLog has at most MaxExpensive queries for each period.
type expensiveLog struct {
	mu struct {
		sync.Mutex
		periods []costPeriod // oldest first
	}
}

type costPeriod struct {
	began   time.Time
	queries map[QueryKey]*costEntry
}

// costEntry is a counter of the Space-Saving algorithm. It inherits the weight of the entry that it has replaced, so that the many
// cheap runs of a newcomer can add up.
type costEntry struct {
	Expensive
	inherited time.Duration
}

func (e *costEntry) weight() time.Duration { return e.Evaluated + e.inherited }

func queryKeyOf(user string, a *Asker, text string) QueryKey {
	key := QueryKey{User: user, Person: a.Person, Dashboard: a.Dashboard, Panel: a.Panel, Rule: a.Rule, Query: shownQuery(text), GrafanaRule: a.GrafanaRule}
	if a.GrafanaRule == "" && a.Person == "" && a.Dashboard == "" {
		key.IP = a.IP
	}
	return key
}

func (l *expensiveLog) record(user string, f *Finished, now time.Time) {
	if f.Cost.Evaluated < minExpensive {
		return
	}
	x := Expensive{QueryKey: queryKeyOf(user, &f.Asker, f.Query), Cost: f.Cost, Runs: 1, Last: now}
	if f.Err != nil {
		x.Failures = 1
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.mu.periods); n == 0 || now.Sub(l.mu.periods[n-1].began) >= expensivePeriod {
		l.mu.periods = slices.DeleteFunc(l.mu.periods, func(p costPeriod) bool { return now.Sub(p.began) >= ExpensiveWindow+expensivePeriod })
		l.mu.periods = append(l.mu.periods, costPeriod{began: now, queries: map[QueryKey]*costEntry{}})
	}
	current := l.mu.periods[len(l.mu.periods)-1]
	if known := current.queries[x.QueryKey]; known != nil {
		known.add(x)
		return
	}

	x.Query = strings.Clone(x.Query) // It may be part of a large form.
	entry := &costEntry{Expensive: x}
	if len(current.queries) == MaxExpensive {
		entry.inherited = current.evict().weight()
	}
	current.queries[x.QueryKey] = entry
}

// evict removes the cheapest query of the user with the most entries, since users with a scope see only their own.
func (p costPeriod) evict() *costEntry {
	entries := map[string]int{}
	for _, x := range p.queries {
		entries[x.User]++
	}
	victim := slices.MinFunc(slices.Collect(maps.Values(p.queries)), func(a, b *costEntry) int {
		return cmp.Or(cmp.Compare(entries[b.User], entries[a.User]), cmp.Compare(a.weight(), b.weight()))
	})
	delete(p.queries, victim.QueryKey)
	return victim
}

// since returns the entries of all periods whose last repetition has ended after a time.
func (l *expensiveLog) since(t time.Time) (all []Expensive) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.mu.periods {
		for _, x := range p.queries {
			if x.Last.After(t) {
				all = append(all, x.Expensive)
			}
		}
	}
	return all
}

// Expensive returns the most expensive queries that have ended on this node within ExpensiveWindow. If any users are named, it
// returns only theirs.
func (e *Engine) Expensive(users ...string) []Expensive {
	all := e.expensive.since(time.Now().Add(-ExpensiveWindow))
	return MostExpensive(slices.DeleteFunc(all, func(x Expensive) bool { return len(users) > 0 && !slices.Contains(users, x.User) }))
}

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
