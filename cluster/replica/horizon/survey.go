package horizon

import (
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	day = 24 * time.Hour
	// slot is the time range of the smallest parts.
	slot = 2 * time.Hour
)

// floor rounds a time in Unix ms down to a multiple of unit.
func floor(t int64, unit time.Duration) int64 {
	ms := unit.Milliseconds()
	return t - (t%ms+ms)%ms
}

// survey is what this node knows of all nodes at one moment.
type survey struct {
	self      placement.NodeID
	placement *placement.Placement
	// holders are the nodes with complete replicas.
	holders map[placement.NodeID]bool
	alive   func(placement.NodeID) bool
	// announced lacks the nodes that were shut down, and those that have been dead for long.
	announced map[placement.NodeID]*announcement
	// retained is the start of the oldest day within this node's retention time.
	retained int64
	// unsureOfDate is set until other nodes have confirmed the time from which retained follows.
	unsureOfDate bool
	// settling is set while a holder is absent, and for settleTime afterwards.
	settling bool
	// recentOldest is the earliest result of oldest within the last settleTime. It counts only while settling.
	recentOldest int64
}

func holdersOf(p *placement.Placement) map[placement.NodeID]bool {
	holders := map[placement.NodeID]bool{}
	for s := range p.Shards {
		complete, _ := p.Replicas(series.Shard(s))
		for _, r := range complete {
			holders[r.Node] = true
		}
	}
	return holders
}

// oldest returns the time from which a query may expect samples. It is exact if every node has confirmed that it has no older ones.
func (s *survey) oldest() (t int64, exact bool) {
	t, exact = math.MaxInt64, true
	for id := range s.holders {
		a := s.announced[id]
		switch {
		case a == nil:
			t, exact = min(t, s.retained), false
		case !s.alive(id): // It expires nothing while it is down, but nobody expects those samples.
			t, exact = min(t, max(a.Oldest, s.retained)), false
		default:
			t = min(t, a.Oldest)
		}
	}
	return t, exact
}

// hasHeardPeers reports whether all living peers have announced their records, and there is one unless this node is alone.
func (s *survey) hasHeardPeers() bool {
	others, living := 0, 0
	for _, n := range s.placement.Nodes {
		if n.ID == s.self {
			continue
		}
		others++
		if !s.alive(n.ID) {
			continue
		}
		if s.announced[n.ID] == nil {
			return false
		}
		living++
	}
	return living > 0 || others == 0
}

// next returns this node's record after the survey.
func (s *survey) next(r record) record {
	for _, a := range s.announced {
		r.mergeLoss(a.Loss, a.Acknowledged)
	}

	// Neither imports nor repair bring samples that are beyond this node's retention.
	oldest, exact := s.oldest()
	skipped := min(floor(s.announced[s.self].Oldest, day), s.retained)
	if s.holders[s.self] && oldest < skipped && !s.unsureOfDate {
		r.Before = max(r.Before, skipped)
	}

	// A node that is absent, or has only just returned, may have older samples than it has announced.
	if !exact || s.settling {
		return r
	}

	// A node that is still copying may be about to drop samples too.
	oldest = min(oldest, s.announced[s.self].Oldest)
	if r.Before <= oldest {
		r.Before = none
	}
	if r.Unrecorded <= oldest {
		r.Unrecorded = 0
	}
	if r.Copied.Before <= oldest {
		r.Copied = cut{}
	}
	return r
}

// copied returns this node's record after it has copied the samples of some shards from mint on.
func (s *survey) copied(r record, shards *series.ShardSet, mint int64) record {
	oldest, _ := s.oldest()
	for shard := range shards.All() {
		before := s.retained
		if inherited := s.bestHorizon(shard); inherited > mint {
			before = max(before, inherited)
		}
		if before <= oldest {
			continue
		}
		if r.Copied.Shards != nil {
			before = max(before, r.Copied.Before)
		}
		r.Copied = cut{Shards: r.Copied.Shards.union(bitmapOf(shard)), Before: before}
	}
	return r
}

// bestHorizon returns the earliest horizon among the living replicas of a shard.
func (s *survey) bestHorizon(shard series.Shard) int64 {
	var horizons []int64
	complete, _ := s.placement.Replicas(shard)
	for _, r := range complete {
		switch a := s.announced[r.Node]; {
		case !s.alive(r.Node):
		case a == nil:
			return none
		default:
			horizons = append(horizons, a.horizon(shard))
		}
	}
	if len(horizons) == 0 {
		return none
	}
	return slices.Min(horizons)
}

// gaps returns the times between the oldest sample in the cluster and each horizon.
func (s *survey) gaps() (gaps []placement.Gap) {
	oldest, _ := s.oldest()
	if s.settling {
		oldest = min(oldest, s.recentOldest)
	}

	add := func(id placement.NodeID, shards *series.ShardSet, before int64, kind placement.GapKind) {
		gaps = append(gaps, placement.Gap{Node: id, Shards: shards, Mint: oldest, Maxt: before - 1, Kind: kind})
	}
	for _, n := range s.placement.Nodes {
		// As in oldest, nobody expects expired samples of a node that is down. Other nodes can have a few, because a copy takes
		// whole chunks, and backups would otherwise wait for the rest.
		if s.holders[n.ID] && !s.alive(n.ID) && s.retained > oldest && !s.unsureOfDate {
			add(n.ID, nil, s.retained, placement.Expired)
		}

		a := s.announced[n.ID]
		if a == nil {
			continue
		}
		if a.Before > oldest {
			add(n.ID, nil, a.Before, placement.Expired)
		}
		if a.Unrecorded != 0 && s.knowsOfSamplesBefore(a.Unrecorded) && a.Unrecorded > oldest {
			add(n.ID, nil, a.Unrecorded, placement.MayHaveExpired)
		}
		if a.Copied.Shards != nil && a.Copied.Before > oldest {
			add(n.ID, a.Copied.Shards.set(s.placement.Bits), a.Copied.Before, placement.Expired)
		}
	}
	return gaps
}

func (s *survey) knowsOfSamplesBefore(t int64) bool {
	for _, a := range s.announced {
		if a.Oldest < t {
			return true
		}
	}
	return false
}

// keptOnlyBy returns the shards in which a node has times that the other replicas have dropped, and the end of those.
func (s *survey) keptOnlyBy(id placement.NodeID) (only cut) {
	own := s.announced[id]
	if own == nil { // It may have anything within the retention.
		own = &announcement{record{Before: none}, s.retained}
	}
	for i := range s.placement.Shards {
		shard := series.Shard(i)
		complete, _ := s.placement.Replicas(shard)
		holds, others := false, int64(math.MaxInt64)
		for _, r := range complete {
			switch a := s.announced[r.Node]; {
			case r.Node == id:
				holds = true
			case a == nil:
				others = none
			default:
				others = min(others, a.horizon(shard))
			}
		}
		from := max(own.Oldest, own.horizon(shard), s.retained)
		if holds && len(complete) > 1 && others > from {
			only = cut{Shards: only.Shards.union(bitmapOf(shard)), Before: max(only.Before, others)}
		}
	}
	return only
}
