package regions

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// Either of two active sites may lack samples that the other one has. So while there is a choice, a request names its time range, and
// a site that lacks some of it declines:
//
//	primary, if complete ─► secondary, if complete ─► primary, with a warning
//
// After a lost uplink, both sites decline, since neither can tell which of them was cut off. This node can, if it has lost only the
// primary. A global rule then stays with the secondary, because it would page for the primary's gap. A site records its
// gap only when it reaches the other one again. If this node reaches it sooner, the request tells it that it was away.

const (
	// needsHeader has the time range, in Unix milliseconds, without which a site is to decline.
	needsHeader = "Barograph-Needs"
	needsFormat = "%d,%d"
	// awayHeader says that the client had lost only this site during that time.
	awayHeader = "Barograph-Was-Away"
	// declinedHeader marks the empty response of a site that lacks some of it.
	declinedHeader = "Barograph-Declined"
	// maxDiversions brings a request back to the primary.
	maxDiversions = 2
	// gapMargin is how far a site's gap reaches beyond the return of its link, in milliseconds.
	gapMargin = int64(2 * time.Minute / time.Millisecond)
)

var errDeclined = errors.New("it lacks samples that the other site may have")

// declines reports whether this site lacks samples that a request needs.
func (r *Regions) declines(h http.Header) bool {
	var span series.Span
	if _, err := fmt.Sscanf(h.Get(needsHeader), needsFormat, &span.Mint, &span.Maxt); err != nil || r.opts.Active == nil {
		return false
	}
	if h.Get(awayHeader) != "" && r.opts.OutOfTouch != nil && r.opts.OutOfTouch(span) {
		return true
	}
	return !r.opts.Engine.Coverage(span.Mint, span.Maxt).Complete()
}

// needs returns the value of needsHeader for a read, or "" if there is no other site to turn to. span is nil if it reads no samples.
func (m *member) needs(span *series.Span) string {
	m.request.mu.Lock()
	defer m.request.mu.Unlock()
	hasChoice := m.spare != nil && m.spare.isActive() && m.spare.outage.Load() == nil && m.diversions < maxDiversions
	if span == nil || !hasChoice {
		return ""
	}
	return fmt.Sprintf(needsFormat, span.Mint, span.Maxt)
}

// divert turns to the other site after one has declined. A query has either of them, never half of each.
func (m *member) divert(declined *region, span *series.Span) {
	q := m.request
	q.mu.Lock()
	defer q.mu.Unlock()
	if m.other.Load() != declined || m.spare == nil || m.diversions == maxDiversions { // Another part of the query was faster.
		return
	}
	if q.rule != nil && m.diversions == maxDiversions-1 && m.spare.wasAwayAlone(span) {
		m.diversions++
		return
	}

	m.other.Store(m.spare)
	m.spare = declined
	m.diversions++
	q.mu.again = q.mu.again || m.used
}

// wasAway reports whether this node has been without the site since shortly before a time range began.
func (g *region) wasAway(span *series.Span) bool {
	found := g.foundAt.Load()
	return span != nil && found != 0 && found+gapMargin >= span.Mint
}

// wasAwayAlone reports whether that holds for the site, but not for the other site of its region.
func (g *region) wasAwayAlone(span *series.Span) bool {
	return g.wasAway(span) && g.sibling != nil && !g.sibling.wasAway(span)
}
