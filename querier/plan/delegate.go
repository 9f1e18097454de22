package plan

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Delegate is Split for partial results. If the nodes support it, a shard that has to be read from several replicas is
// delegated to one of them, which reads the others and evaluates the merged series. Such parts are in the first plan,
// and have Sources. The second plan has the shards that this node has to merge itself, among them those
// of parts that would have more than maxSources.
func (p Plan) Delegate(maxSources int) (pushed, rest Plan) {
	pushed, rest = p.Split()
	if len(rest.Parts) == 0 || !p.layout.placement.Forwarding {
		return pushed, rest
	}
	l := p.layout
	shards := &series.ShardSet{Bits: l.placement.Bits}
	for _, part := range rest.Parts {
		for s := range part.Shards.All() {
			shards.Add(s)
		}
	}
	// The replica that merges should read as much as possible from its own storage, so this node now comes last.
	others := *l
	if l.self >= 0 {
		others.rank = slices.Clone(l.rank)
		others.rank[l.self] = len(l.rank)
	}
	sources, _ := others.lay(p.Mint, p.Maxt, shards, nil) // What is missing does not depend on the order of the nodes.
	rest.Parts = nil
	for _, part := range others.delegate(sources, p.Mint, p.Maxt) {
		if part.Node == p.Self || len(part.Sources) > maxSources {
			rest.Parts = append(rest.Parts, part.Sources...)
		} else {
			pushed.Parts = append(pushed.Parts, part)
		}
	}
	return pushed, rest
}

// delegate groups parts by the node that merges their shards.
func (l *layout) delegate(sources []Part, mint, maxt int64) []Part {
	merger := l.mergers(sources)
	var parts []Part
	index := map[int]int{} // By node: the index of its part.
	for _, source := range sources {
		split := map[int]*series.ShardSet{} // By node: the shards of the source that it merges.
		for s := range source.Shards.All() {
			node := merger[s]
			i, ok := index[node]
			if !ok {
				i, index[node] = len(parts), len(parts)
				parts = append(parts, Part{
					Node: l.node(node), Shards: &series.ShardSet{Bits: l.placement.Bits}, Mint: mint, Maxt: maxt, Merged: true,
				})
			}
			if split[node] == nil {
				piece := source
				piece.Shards = &series.ShardSet{Bits: l.placement.Bits}
				split[node], parts[i].Sources = piece.Shards, append(parts[i].Sources, piece)
			}
			split[node].Add(s)
			parts[i].Shards.Add(s)
		}
	}
	return parts
}

// mergers returns the node that merges each shard of the parts. It is the one that reads the longest time, so that the
// fewest samples cross the network.
func (l *layout) mergers(parts []Part) map[series.Shard]int {
	type replica struct {
		shard series.Shard
		node  int
	}
	millis := map[replica]float64{} // An int64 could overflow.
	for _, part := range parts {
		node := l.place[part.Node.ID]
		for s := range part.Shards.All() {
			millis[replica{s, node}] += float64(part.Maxt) - float64(part.Mint) + 1
		}
	}
	merger := map[series.Shard]int{}
	for r, long := range millis {
		best, ok := merger[r.shard]
		if most := millis[replica{r.shard, best}]; !ok || long > most || long == most && l.rank[r.node] < l.rank[best] {
			merger[r.shard] = r.node
		}
	}
	return merger
}

// Reads reports whether the part's samples, or some of them, are read from the node.
func (p Part) Reads(n Node) bool {
	return p.Node == n || slices.ContainsFunc(p.Sources, func(s Part) bool { return s.Node == n })
}

// Replaceable reports whether a delegated part could be read without one of its nodes other than this one.
func (p *Plan) Replaceable(part Part) bool {
	needed := map[Node]bool{p.Self: true}
	for _, s := range part.Sources {
		if !needed[s.Node] {
			_, missing := p.Instead(s, []Node{s.Node})
			needed[s.Node] = len(missing) > 0
		}
	}
	return slices.ContainsFunc(part.Sources, func(s Part) bool { return !needed[s.Node] })
}

// Within returns the plan for some of its shards; nil stands for all. It must have no delegated parts.
func (p Plan) Within(shards *series.ShardSet) Plan {
	if shards == nil {
		return p
	}
	var parts []Part
	for _, part := range p.Parts {
		part.Shards = cmp.Or(part.Shards, shards).Intersect(shards) // The part of a standalone node has nil.
		if part.Shards.Len() > 0 {
			parts = append(parts, part)
		}
	}
	p.Parts = parts
	return p
}
