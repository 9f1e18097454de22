package ruler

import (
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ruler/rules"
)

// A query or a write that ignores its timeout stops its whole group. The ledger learns of an evaluation only at its end, so the
// rules would look healthy for as long as that lasts.

// overdueAfter is how long after its timeout an attempt must have ended. It takes less than a second, unless the node is very busy.
const overdueAfter = 5 * time.Second

// attempts has the queries and writes of rules that are in progress. The zero value is ready for use.
type attempts struct {
	mu struct {
		sync.Mutex
		deadlines map[*evaluation]time.Time
	}
}

// begin records the attempt of an evaluation until end is called.
func (a *attempts) begin(e *evaluation, deadline time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.deadlines == nil {
		a.mu.deadlines = map[*evaluation]time.Time{}
	}
	a.mu.deadlines[e] = deadline
}

func (a *attempts) end(e *evaluation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.mu.deadlines, e)
}

// Overdue returns the groups of this node whose evaluation goes on although it has timed out, in order.
func (r *Ruler) Overdue() (groups []rules.Key) {
	a := &r.attempts
	a.mu.Lock()
	defer a.mu.Unlock()
	for e, deadline := range a.mu.deadlines {
		if time.Since(deadline) > overdueAfter {
			groups = append(groups, e.group.Key)
		}
	}
	slices.SortFunc(groups, rules.Key.Compare)
	return groups
}
