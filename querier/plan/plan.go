package plan

import (
	"cmp"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Node names a node.
type Node struct {
	ID   placement.NodeID
	Name string
	Zone string
}

// String is the node's name, or its ID if it has none.
func (n Node) String() string {
	if n.Name == "" {
		return n.ID.String()
	}
	return n.Name
}

// Query is what is to be read.
type Query struct {
	Matchers []*labels.Matcher
	// Mint and Maxt are inclusive, in milliseconds.
	Mint, Maxt int64
}

// Plan says which node reads which part of a query. Parts and Missing together cover the query.
type Plan struct {
	Query
	// Others are the matchers of other selectors that are read together with the query.
	Others [][]*labels.Matcher
	Epoch  uint64
	// Self is the node that makes the plan.
	Self  Node
	Parts []Part
	// Missing is the shards and times without enough replicas.
	Missing []Missing
	// IsSpread says that the parts are of about equal size, and on more nodes than the query needs.
	IsSpread bool

	layout *layout
}

// Part is what one node reads.
type Part struct {
	Node       Node
	Shards     *series.ShardSet // nil is all of them
	Mint, Maxt int64
	// Merged says that other nodes read the same shards and times, since each of them may lack samples. Parts that are
	// not merged have no shard and time in common.
	Merged bool
	// Gaps says that the node is known to lack samples of the part.
	Gaps bool
	// Sources are set if the part is delegated: the node reads them, from itself and from other replicas, and returns a
	// partial result for their merged series. Such a part is Merged, and has the times of the whole query.
	Sources []Part
}

// Missing is some shards and times for which too few replicas can be read.
type Missing struct {
	Shards     *series.ShardSet
	Mint, Maxt int64
	Cause      coverage.Cause
	// Why has the details.
	Why string
}

func newMissing(shards *series.ShardSet, t timeRange, cause coverage.Cause, why string) Missing {
	return Missing{Shards: shards, Mint: t.mint, Maxt: t.maxt, Cause: cause, Why: why}
}

// CoverageOf returns the coverage of a read without the missing shards and times.
func CoverageOf(missing []Missing) coverage.Coverage {
	entries := make([]coverage.Missing, len(missing))
	for i, m := range missing {
		entries[i] = coverage.Missing{Cause: m.Cause, Shards: m.Shards, Mint: m.Mint, Maxt: m.Maxt, Reason: m.Why}
	}
	return coverage.Lacking(entries...)
}

// Refused returns the entries of a list that a policy does not accept.
func Refused(policy coverage.Policy, missing []Missing) []Missing {
	return slices.DeleteFunc(slices.Clone(missing), func(m Missing) bool {
		// A new replica would count as complete, although it may lack samples that the node which is down still has.
		mustWait := policy == coverage.Move && m.Why == whyLostBesideDownNode
		return policy.Accepts(m.Cause) && !mustWait
	})
}

// Temporary returns the entries of a list for which a query fails, and should be retried.
func Temporary(missing []Missing) []Missing { return Refused(coverage.Query, missing) }

// Make plans a query over the nodes of a view.
func Make(q Query, v View) Plan {
	p := Plan{Query: q, Epoch: v.Epoch, Self: v.Self, layout: v.layout}
	switch {
	case q.Mint > q.Maxt:
	case v.layout == nil:
		p.Parts = []Part{{Node: v.Self, Mint: q.Mint, Maxt: q.Maxt}}
	default:
		p.Parts, p.Missing = v.layout.query(q.Mint, q.Maxt)
		if lost := v.layout.lost; lost.Shards != nil && q.Mint < lost.Before {
			const why = "replicas have lost data, or a node that was removed may have had the last copy of some samples"
			p.Missing = append(p.Missing, newMissing(lost.Shards, timeRange{q.Mint, min(q.Maxt, lost.Before-1)}, coverage.Lost, why))
		}
	}
	return p
}

// Over returns the plan with another view for Instead.
func (p Plan) Over(v View) Plan {
	p.Epoch, p.layout = v.Epoch, v.layout
	return p
}

// With returns the plan with one more gap for Instead.
func (p Plan) With(g placement.Gap) Plan {
	p.layout = p.layout.with(g)
	return p
}

// Standalone reports whether this is the only node.
func (p *Plan) Standalone() bool { return p.layout == nil }

// Whole reports whether the part has all samples of its series, so that no other part has any of them.
func (p *Plan) Whole(part Part) bool {
	return !part.Merged && part.Mint == p.Mint && part.Maxt == p.Maxt
}

// Split returns one plan with the parts that are whole and with everything that is missing, and another with the other
// parts.
func (p Plan) Split() (whole, rest Plan) {
	whole, rest = p, p
	whole.Parts, rest.Parts, rest.Missing = nil, nil, nil
	for _, part := range p.Parts {
		if p.Whole(part) {
			whole.Parts = append(whole.Parts, part)
		} else {
			rest.Parts = append(rest.Parts, part)
		}
	}
	return whole, rest
}

// Once returns parts in which no shard is read twice, even if samples are lacking then: for counts, which can't be
// merged. Each part has the times of the whole query. A shard is read by the node that was to read most of its times.
func Once(parts []Part) []Part {
	var out []Part
	var seen *series.ShardSet
	if len(parts) == 0 {
		return nil
	}
	mint, maxt := parts[0].Mint, parts[0].Maxt
	for _, part := range parts {
		mint, maxt = min(mint, part.Mint), max(maxt, part.Maxt)
	}
	parts = slices.Clone(parts)
	slices.SortStableFunc(parts, func(a, b Part) int { return cmp.Compare(b.Maxt-b.Mint, a.Maxt-a.Mint) })
	for _, part := range parts {
		part.Mint, part.Maxt = mint, maxt
		if part.Shards != nil {
			if seen == nil {
				seen = &series.ShardSet{Bits: part.Shards.Bits}
			}
			if part.Shards = part.Shards.Without(seen); part.Shards == nil {
				continue
			}
		}
		part.Merged, part.Gaps = false, true
		out = append(out, part)
	}
	return out
}

// Everywhere returns the plan with all reachable replicas read and merged. It is for exemplars, which are not copied to
// new replicas, and for samples of failed writes. Nothing more is missing in it.
func (p Plan) Everywhere() Plan {
	if p.layout == nil || p.Mint > p.Maxt {
		return p
	}
	parts := slices.Clone(p.Parts)
	for i, n := range p.layout.placement.Nodes {
		if !p.layout.alive[i] || p.layout.silent[i] {
			continue
		}
		read := func(s series.Shard) bool {
			return slices.ContainsFunc(p.Parts, func(part Part) bool {
				return part.Node.ID == n.ID && part.Mint == p.Mint && part.Maxt == p.Maxt && part.Shards.Contains(s)
			})
		}
		shards, some := &series.ShardSet{Bits: p.layout.placement.Bits}, false
		for s, whole := range p.layout.whole {
			if slices.Contains(whole, int32(i)) && !read(series.Shard(s)) {
				shards.Add(series.Shard(s))
				some = true
			}
		}
		if some {
			parts = append(parts, Part{
				Node: Node{ID: n.ID, Name: n.Name, Zone: n.Zone}, Shards: shards, Mint: p.Mint, Maxt: p.Maxt, Merged: true, Gaps: true,
			})
		}
	}
	p.Parts = parts
	return p
}

// Instead plans a part anew without some nodes. The result has as many samples as the part, except what is missing.
func (p *Plan) Instead(part Part, without []Node) ([]Part, []Missing) {
	if p.layout == nil {
		return nil, []Missing{{Shards: part.Shards, Mint: part.Mint, Maxt: part.Maxt, Cause: coverage.Unreachable, Why: "there is no other node"}}
	}
	if bits := p.layout.placement.Bits; part.Shards != nil && part.Shards.Bits > bits {
		part.Shards = part.Shards.Overlapping(bits) // The result has shards of the placement, so it may have more series.
	}
	return p.layout.lay(part.Mint, part.Maxt, part.Shards, without)
}

// Ordered returns the parts in the order of printed plans: this node first, then by node and time.
func (p *Plan) Ordered() []Part { return slices.SortedStableFunc(slices.Values(p.Parts), p.before) }

func (p *Plan) before(a, b Part) int {
	return cmp.Or(compareNodes(p.Self, a.Node, b.Node), cmp.Compare(a.Mint, b.Mint), cmp.Compare(a.Maxt, b.Maxt))
}

func compareNodes(self, a, b Node) int {
	switch {
	case a == b:
		return 0
	case a == self:
		return -1
	case b == self:
		return 1
	}
	return a.ID.Compare(b.ID)
}
