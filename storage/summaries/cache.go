package summaries

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxIdle keeps the summaries of a rule that runs every two hours.
	maxIdle = 3 * time.Hour
	// minIdle keeps those of the usual rules while the cache is full.
	minIdle = 10 * time.Minute
	// evictInterval limits how often a full cache looks for idle summaries.
	evictInterval = time.Minute
)

// key identifies a table.
type key struct {
	matchers string
	kind     series.SummaryKind
}

func keyOf(sel *series.Selector) key {
	return key{matchers: string(series.AppendMatchersKey(nil, sel.Matchers)), kind: sel.Summaries.Kind}
}

// Cache has the summaries of one store.
type Cache struct {
	maxBytes int64
	started  time.Time
	metrics  *metrics

	// changing is held while tables are replaced, which takes too long to keep selections waiting. It is locked before mu.
	changing struct {
		sync.Mutex
		bytes     int64
		evictedAt time.Time
	}
	mu struct {
		sync.RWMutex
		tables map[key]*table // is modified with both locks held
	}
}

// NewCache returns a cache that takes up to maxBytes.
func NewCache(maxBytes int64, reg prometheus.Registerer) *Cache {
	c := &Cache{maxBytes: maxBytes, started: time.Now(), metrics: newMetrics(reg)}
	c.mu.tables = map[key]*table{}
	return c
}

// now returns the seconds since the cache was created.
func (c *Cache) now() int64 { return int64(time.Since(c.started) / time.Second) }

// tableOf returns an empty table if there is none.
func (c *Cache) tableOf(k key) *table {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if t := c.mu.tables[k]; t != nil {
		return t
	}
	return &table{}
}

func (c *Cache) replaceLocked(k key, old, next *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changing.bytes -= old.bytes
	if len(next.parts) == 0 {
		delete(c.mu.tables, k)
	} else {
		c.mu.tables[k] = next
		c.changing.bytes += next.bytes
	}
	c.metrics.bytes.Set(float64(c.changing.bytes))
}

// Evict removes the summaries that have long been unused, and those of parts that no longer exist.
func (c *Cache) Evict(exists func(PartID) bool) {
	c.changing.Lock()
	defer c.changing.Unlock()
	c.evictLocked(maxIdle, exists)
}

func (c *Cache) evictLocked(idle time.Duration, exists func(PartID) bool) {
	oldest := c.now() - int64(idle/time.Second)
	for k, t := range c.mu.tables {
		next := t.without(k, func(id PartID, part *coverage) bool { return part.used.Load() < oldest || !exists(id) })
		if next != t {
			c.metrics.evicted.Add(float64(len(t.parts) - len(next.parts)))
			c.replaceLocked(k, t, next)
		}
	}
}

// summarizedPart is a part that a selection has summarized.
type summarizedPart struct {
	id      PartID
	entries []entry
}

// admit adds as many parts as fit, beginning with the last, which stays in a window longest. merged has the entries of all of them.
func (c *Cache) admit(k key, prefixes prefixSet, parts []summarizedPart, merged []entry) {
	c.changing.Lock()
	defer c.changing.Unlock()

	added := c.fittingLocked(k, prefixes, parts, merged)
	if len(added) < len(parts) && time.Since(c.changing.evictedAt) >= evictInterval {
		c.changing.evictedAt = time.Now()
		c.evictLocked(minIdle, func(PartID) bool { return true })
		added = c.fittingLocked(k, prefixes, parts, merged)
	}

	c.metrics.refused.Add(float64(len(parts) - len(added)))
	if len(added) > 0 {
		old := c.tableOf(k)
		c.replaceLocked(k, old, old.with(k, added, merged))
	}
}

// fittingLocked returns the coverage of the last parts for which there is room.
func (c *Cache) fittingLocked(k key, prefixes prefixSet, parts []summarizedPart, merged []entry) map[PartID]*coverage {
	old := c.tableOf(k)
	room := c.maxBytes - c.changing.bytes
	if len(old.parts) == 0 {
		room -= tableBytes + int64(len(k.matchers))
	}

	costs, added := costsOf(old, parts, merged), map[PartID]*coverage{}
	for i, p := range slices.Backward(parts) {
		// A slice of ranges may have twice the capacity that it needs.
		ranges := len(prefixes)
		if before := old.parts[p.id]; before != nil {
			ranges += len(before.prefixes)
		}
		if room -= costs[i] + coverageBytes + 2*int64(ranges)*rangeBytes; room < 0 {
			break
		}

		part := &coverage{prefixes: prefixes, series: len(p.entries)}
		for _, e := range p.entries {
			if e.records.first().samples() < 0 {
				part.withoutSummary++
			}
		}
		part.used.Store(c.now())
		added[p.id] = part
	}
	return added
}

// costsOf returns by how much the entries of each part enlarge a table that has the parts after it.
func costsOf(t *table, parts []summarizedPart, merged []entry) []int64 {
	places := make(map[PartID]int, len(parts))
	for i, p := range parts {
		places[p.id] = i
	}

	costs := make([]int64, len(parts))
	for _, e := range merged {
		last := 0
		for r := range e.records.all() {
			place := places[r.part()]
			costs[place] += int64(len(r) + len(r)/16 + 1) // as in allocated
			last = max(last, place)
		}
		if _, known := slices.BinarySearchFunc(t.entries, &e, func(a entry, b *entry) int { return compareEntries(&a, b) }); !known {
			costs[last] += entryBytes + allocated(len(e.labels)) + allocated(0)
		}
	}
	return costs
}
