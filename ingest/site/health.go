package site

import (
	"cmp"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/ingest/standby"
)

const (
	// unreachableTimeout lets a standalone primary restart. stalledTimeout is shorter, since the primary has already waited.
	unreachableTimeout = 2 * time.Minute
	stalledTimeout     = time.Minute
)

// health tracks whether the primary of a standby works, or the other one of two active sites. Every node does that, so that paging needs no Raft leader.
type health struct {
	mu               sync.Mutex
	missing, stalled stopwatch
	failure          *sitestatus.PrimaryFailure
}

func (h *health) observe(m standby.Cursor, v view, now time.Time) {
	h.update(probed{needed: !m.IsPrimary() || m.Site.Drill, site: v.source(m), err: cmp.Or(v.err, errNoPrimary), rejected: v.rejected, lastRead: m.At}, now)
}

func (h *health) observeActive(m standby.Cursor, v view, now time.Time) {
	// A site in another mode is a problem of its own.
	other := cmp.Or(v.partner(), v.find(func(o *Status) bool { return o.Active || o.Primary || o.ID == m.Primary }))
	needed := m.Primary != "" || !m.IsPrimary() || v.err != nil
	h.update(probed{needed: needed, site: other, err: v.whyNoPartner(), rejected: v.rejected, lastRead: m.Site.Pair.Seen}, now)
}

// probed is what a node knows about the site that it watches.
type probed struct {
	needed bool
	// site is nil if it does not respond, and err then says why.
	site *Status
	err  error
	// rejected is set if it refuses this site's credentials.
	rejected bool
	// lastRead is when the leader has last read it, in ms.
	lastRead int64
}

func (h *health) update(p probed, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()

	missingFor := h.missing.observe(p.needed && p.site == nil, now)
	stalledFor := h.stalled.observe(p.needed && p.site != nil && p.site.RulesStalled, now)

	// Replication shows that the site is there, even if this node can't reach it.
	polled := now.Sub(time.UnixMilli(p.lastRead)).Abs() < unreachableTimeout
	switch {
	case missingFor >= unreachableTimeout && !polled:
		h.failure = &sitestatus.PrimaryFailure{Since: h.missing.since.UTC(), Error: p.err.Error(), Rejects: p.rejected}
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
