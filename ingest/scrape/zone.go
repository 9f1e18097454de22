package scrape

import (
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/ingest/scrape/job"
	"github.com/barograph-db/barograph/ingest/share"
)

// zoneChange records that discovery has moved a target to another zone, and so to another owner.
type zoneChange struct {
	from *job.Target
	at   time.Time
}

// lastZoneChange returns the latest change of a target's zone, or nil. before is its previous plan, if any.
func (s *Scraper) lastZoneChange(before *plan, t *job.Target) *zoneChange {
	switch {
	case before == nil:
		return nil
	case before.target.Zone == t.Zone:
		return before.moved
	}
	return &zoneChange{from: before.target, at: s.opts.Now()}
}

// isMine reports whether this node scrapes the target of a plan.
func (s *Scraper) isMine(p *plan) bool {
	if s.opts.Mine(p.target) {
		return true
	}

	// The new owner may discover the new zone later than this node. Continue until that difference would be reported.
	movedRecently := p.moved != nil && s.opts.Now().Sub(p.moved.at) < share.DifferFor
	return movedRecently && s.opts.Mine(p.moved.from)
}

// zoneDigest returns a target's term in the sum share.Job.Zones.
func zoneDigest(t *job.Target) uint64 {
	if t.Zone == "" {
		return 0
	}
	// The product also changes the sum if two targets swap their zones.
	return t.Hash() * xxhash.Sum64String(t.Zone)
}
