package forward

import (
	"maps"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// gapLifetime is how long a gap from a coordinator's response is kept. The replica notices the gap within a second, and from
// then on refuses queries that don't allow for it.
const gapLifetime = 3 * time.Second

// recentGaps are the gaps that coordinators have reported, joined into one for each replica.
type recentGaps struct {
	mu struct {
		sync.Mutex
		byNode  map[placement.NodeID]recentGap
		changes uint64
	}
}

type recentGap struct {
	series.Span
	expires time.Time
}

func (r *recentGaps) add(gaps []placement.Gap) {
	if len(gaps) == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.byNode == nil {
		r.mu.byNode = map[placement.NodeID]recentGap{}
	}
	r.expireLocked()
	for _, g := range gaps {
		old, known := r.mu.byNode[g.Node]
		if known {
			g.Mint, g.Maxt = min(g.Mint, old.Mint), max(g.Maxt, old.Maxt)
		}
		if !known || g.Span != old.Span {
			r.mu.changes++
		}
		r.mu.byNode[g.Node] = recentGap{Span: g.Span, expires: time.Now().Add(gapLifetime)}
	}
}

func (r *recentGaps) expireLocked() {
	before := len(r.mu.byNode)
	maps.DeleteFunc(r.mu.byNode, func(_ placement.NodeID, g recentGap) bool { return time.Now().After(g.expires) })
	r.mu.changes += uint64(before - len(r.mu.byNode))
}

// Gaps returns the gaps of the replicas that may lack writes which this node has just forwarded. A gap is included before
// Forward returns.
func (f *Forwarder) Gaps() []placement.Gap {
	f.gaps.mu.Lock()
	defer f.gaps.mu.Unlock()
	f.gaps.expireLocked()
	var gaps []placement.Gap
	for id, g := range f.gaps.mu.byNode {
		gaps = append(gaps, placement.Gap{Node: id, Span: g.Span})
	}
	return gaps
}

// Changes returns how often the result of Gaps has changed.
func (f *Forwarder) Changes() uint64 {
	f.gaps.mu.Lock()
	defer f.gaps.mu.Unlock()
	f.gaps.expireLocked()
	return f.gaps.mu.changes
}
