package scrape

import (
	"slices"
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

// recentZoneChanges returns the changes of a target's zone that other nodes may not have discovered yet. before is its previous plan,
// if any.
func (s *Scraper) recentZoneChanges(before *plan, t *job.Target) []zoneChange {
	if before == nil {
		return nil
	}

	var changes []zoneChange
	for _, change := range before.moves {
		if s.isRecent(change) && change.from.Zone != t.Zone {
			changes = append(changes, change)
		}
	}
	if before.target.Zone != t.Zone {
		changes = append(changes, zoneChange{from: before.target, at: s.opts.Now()})
	}
	return changes
}

// isRecent reports whether the new owner may still be unaware of a change. A longer delay is reported as a difference between the nodes.
func (s *Scraper) isRecent(change zoneChange) bool {
	return s.opts.Now().Sub(change.at) < share.DifferFor
}

// isMine reports whether this node scrapes the target of a plan, as the owner in its zone or in a recent one.
func (s *Scraper) isMine(p *plan) bool {
	wasMine := func(change zoneChange) bool { return s.isRecent(change) && s.opts.Mine(change.from) }
	return s.opts.Mine(p.target) || slices.ContainsFunc(p.moves, wasMine)
}

// zoneDigest returns a target's term in the sum share.Job.Zones.
func zoneDigest(t *job.Target) uint64 {
	if t.Zone == "" {
		return 0
	}
	// The product also changes the sum if two targets swap their zones.
	return t.Hash() * xxhash.Sum64String(t.Zone)
}
