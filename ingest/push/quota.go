package push

import (
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/scope"
)

// quotas keep one scope from using up max_groups or max_bytes: a scope may not take more than it leaves free. So it gets
// half of a limit if it is alone, and there is always room for another user.
//
// While less than half of a limit is used, that holds for every scope, and nothing is counted.
type quotas struct {
	mu      sync.Mutex
	counted time.Time
	used    map[string]*usage // by encoded scope
}

// usage counts the groups of this node, and the bytes of the lists of all nodes.
type usage struct{ groups, bytes int }

// recountInterval is the minimum time between two passes over all lists. What is admitted in between is added up.
const recountInterval = time.Second

// reserve admits the growth of a scope's groups, or returns an error. total includes the growth.
func (g *Gateway) reserve(s *scope.Scope, growth, total usage) error {
	maxGroups, maxBytes := g.settings.Load().MaxGroups, g.maxBytes()
	if s == nil || (growth.groups <= 0 || 2*total.groups <= maxGroups) && (growth.bytes <= 0 || 2*total.bytes <= maxBytes) {
		return nil
	}
	q := &g.quotas
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.counted) >= recountInterval {
		q.used = map[string]*usage{}
		for key, list := range g.opts.Lists.All() {
			if encoded := grouping.ScopeOf(list); len(encoded) > 0 {
				u := q.ofLocked(encoded)
				u.bytes += len(key) + len(list)
				if mine, _ := g.mine(key.Hash()); mine {
					u.groups++
				}
			}
		}
		q.counted = time.Now()
	}
	const rule = "the user has reached its share of barograph.push.%s, which is %d; a user with a scope may use only as much as remains free"
	u := q.ofLocked(grouping.EncodeScope(s))
	switch {
	case growth.groups > 0 && u.groups > 0 && u.groups+growth.groups > maxGroups-total.groups:
		g.metrics.refused[tooManyGroups].Inc()
		return ingest.Errorf(ingest.TooManyPushGroups, rule, tooManyGroups, maxGroups)
	case growth.bytes > 0 && u.bytes+growth.bytes > maxBytes-total.bytes:
		g.metrics.refused[tooManyBytes].Inc()
		return ingest.Errorf(ingest.TooManyPushGroups, rule, tooManyBytes, maxBytes)
	}
	u.groups += growth.groups
	u.bytes += max(growth.bytes, 0)
	return nil
}

func (q *quotas) ofLocked(encoded []byte) *usage {
	u := q.used[string(encoded)]
	if u == nil {
		u = &usage{}
		q.used[string(encoded)] = u
	}
	return u
}
