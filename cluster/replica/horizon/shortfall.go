package horizon

import (
	"math"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// Shortfall describes the samples within the retention that some replicas have dropped, while others still have them.
type Shortfall struct {
	// Nodes are the sorted names of the nodes that lack samples. If there are none, the other fields mean nothing.
	Nodes []string
	// Shards is the number of affected shards, and Span covers the affected times of all of them.
	Shards int
	Span   series.Span
	// SizeLimited is set if this node has a size limit, under which replicas routinely drop a day at different times.
	SizeLimited bool
}

// Shortfall returns the samples that have fewer replicas than their shards.
func (t *Tracker) Shortfall() (short Shortfall) {
	t.withSurvey(func(_ *record, s *survey) { short = s.shortfall() })
	short.SizeLimited = t.opts.SizeLimited
	return short
}

func (s *survey) shortfall() Shortfall {
	if len(s.gaps()) == 0 { // That is usual, and cheaper to find out.
		return Shortfall{}
	}

	short := Shortfall{Span: series.Span{Mint: math.MaxInt64, Maxt: math.MinInt64}}
	lacking := map[placement.NodeID]bool{}
	for i := range s.placement.Shards {
		shard := series.Shard(i)
		complete, _ := s.placement.Replicas(shard)
		keptFrom := s.keptFrom(shard, complete)

		wholeFrom := keptFrom
		for _, r := range complete {
			if a := s.announced[r.Node]; a != nil && a.horizon(shard) > keptFrom {
				lacking[r.Node] = true
				wholeFrom = max(wholeFrom, a.horizon(shard))
			}
		}
		if wholeFrom > keptFrom {
			short.Shards++
			short.Span = series.Span{Mint: min(short.Span.Mint, keptFrom), Maxt: max(short.Span.Maxt, wholeFrom-1)}
		}
	}

	for id := range lacking {
		n, _ := s.placement.Node(id)
		short.Nodes = append(short.Nodes, n.Name)
	}
	slices.Sort(short.Nodes)
	return short
}

// keptFrom returns the earliest time within the retention for which one of a shard's replicas is known to have its samples.
func (s *survey) keptFrom(shard series.Shard, replicas []placement.Replica) int64 {
	from := int64(math.MaxInt64)
	for _, r := range replicas {
		if a := s.announced[r.Node]; a != nil {
			from = min(from, max(a.Oldest, a.horizon(shard), s.retained))
		}
	}
	return from
}
