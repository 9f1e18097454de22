package completeness

import (
	"iter"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// State is what a node knows of the gaps of all replicas at one moment. In the zero value, all are complete.
type State struct{ gaps []Gap }

// NewState takes ownership of the gaps.
func NewState(gaps []Gap) State { return State{gaps} }

// counted returns the gaps of single nodes that count for a decision.
func (s State) counted(d Decision) iter.Seq[Gap] {
	return func(yield func(Gap) bool) {
		for _, g := range s.gaps {
			if g.Cause != Lost && d.Counts(g.Cause) && !yield(g) {
				return
			}
		}
	}
}

// Gaps returns the gaps of all nodes that count for a decision. The loss is not among them.
func (s State) Gaps(d Decision) (gaps []placement.Gap) {
	for g := range s.counted(d) {
		gaps = append(gaps, g.Gap)
	}
	return gaps
}

// Loss returns the recorded loss, if there is one and it counts for a decision.
func (s State) Loss(d Decision) placement.Loss {
	for _, g := range s.gaps {
		if g.Cause == Lost && d.Counts(Lost) {
			return placement.Loss{Shards: g.Shards, Before: g.Maxt + 1}
		}
	}
	return placement.Loss{}
}

// Complete reports whether nothing counts for a decision.
func (s State) Complete(d Decision) bool {
	return !slices.ContainsFunc(s.gaps, func(g Gap) bool { return d.Counts(g.Cause) })
}

// GapsOf returns the gaps of one node that count for a decision.
func (s State) GapsOf(d Decision, node placement.NodeID) (gaps []Gap) {
	for g := range s.counted(d) {
		if g.Node == node {
			gaps = append(gaps, g)
		}
	}
	return gaps
}

// Lacks reports whether a node has any such gap.
func (s State) Lacks(d Decision, node placement.NodeID) bool { return len(s.GapsOf(d, node)) > 0 }

// Lacking returns the nodes that have such a gap within some times, each once.
func (s State) Lacking(d Decision, within series.Span) (nodes []placement.NodeID) {
	for g := range s.counted(d) {
		if g.Overlaps(within) && !slices.Contains(nodes, g.Node) {
			nodes = append(nodes, g.Node)
		}
	}
	return nodes
}

// Reporters returns the nodes that have published such a gap of a node, each once.
func (s State) Reporters(d Decision, node placement.NodeID) (reporters []placement.NodeID) {
	for _, g := range s.GapsOf(d, node) {
		if !slices.Contains(reporters, g.By) {
			reporters = append(reporters, g.By)
		}
	}
	return reporters
}
