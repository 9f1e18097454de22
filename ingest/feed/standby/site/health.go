package site

import (
	"cmp"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/ingest/feed/standby"
)

const (
	// unreachableTimeout lets a standalone primary restart. stalledTimeout is shorter, since the primary has already waited.
	unreachableTimeout = 2 * time.Minute
	stalledTimeout     = time.Minute
)

// health tracks whether the primary of a standby works. Every node does that, so that paging needs no Raft leader.
type health struct {
	mu               sync.Mutex
	missing, stalled stopwatch
	failure          *sitestatus.PrimaryFailure
}

func (h *health) observe(m standby.Cursor, v view, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()

	primary := v.source(m)
	isStandby := !m.IsPrimary()
	missingFor := h.missing.observe(isStandby && primary == nil, now)
	stalledFor := h.stalled.observe(isStandby && primary != nil && primary.RulesStalled, now)

	// Replication shows that the primary is there, even if this node can't reach it.
	polled := now.Sub(time.UnixMilli(m.At)).Abs() < unreachableTimeout
	switch {
	case missingFor >= unreachableTimeout && !polled:
		h.failure = &sitestatus.PrimaryFailure{Since: h.missing.since.UTC(), Error: cmp.Or(v.err, errNoPrimary).Error()}
	case stalledFor >= stalledTimeout:
		h.failure = &sitestatus.PrimaryFailure{Since: h.stalled.since.UTC(), Stalled: true}
	default:
		h.failure = nil
	}
}

// current returns the failure of the primary once it has lasted long enough to page somebody, or else nil.
func (h *health) current() *sitestatus.PrimaryFailure {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}
