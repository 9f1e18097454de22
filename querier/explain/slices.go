package explain

import (
	"fmt"
	"slices"
	"strings"
)

// Slice is some steps of a range query that are evaluated together. In a plan, it has only its times.
type Slice struct {
	Start Time `json:"start"`
	End   Time `json:"end"`
	// Series is how many series all nodes read for it.
	Series int64   `json:"series,omitempty"`
	Took   Seconds `json:"took,omitempty"`
}

// WithSlice adds the explanation of the next slice to that of the earlier ones, which is nil before the first. It keeps the tree and
// the reads of the slice with the most series. The caller sets Took at the end. Neither argument may be used afterwards.
func (x *Explanation) WithSlice(next *Explanation) *Explanation {
	if next == nil {
		return x
	}
	slice := Slice{Start: next.Start, End: next.End, Took: next.Took}
	for _, n := range next.Nodes {
		slice.Series += n.Series
	}
	if x == nil {
		next.Slices = []Slice{slice}
		return next
	}

	unlisted := next.Reads
	if !slices.ContainsFunc(x.Slices, func(s Slice) bool { return s.Series >= slice.Series }) {
		unlisted = x.Reads
		x.Tree, x.Reads = next.Tree, next.Reads
	}
	x.MoreReads += next.MoreReads + len(unlisted)
	x.MoreAsks += next.MoreAsks
	for _, r := range unlisted {
		for _, p := range r.Parts {
			x.MoreAsks += len(p.Asks)
		}
	}

	for _, n := range next.Nodes {
		if i := slices.IndexFunc(x.Nodes, func(known *Node) bool { return known.ID == n.ID }); i >= 0 {
			x.Nodes[i].addRequests(n)
		} else {
			x.Nodes = append(x.Nodes, n)
		}
	}
	x.Slices, x.End = append(x.Slices, slice), next.End
	return x
}

// printSlices lists the slices, if there are any, and says which of them the tree and the reads belong to.
func printSlices(b *strings.Builder, all []Slice, described string) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(b, "in %d slices of time, of which the %s is described below\n", len(all), described)
	for _, s := range all {
		fmt.Fprintf(b, "  %s to %s", s.Start, s.End)
		if s.Took > 0 {
			fmt.Fprintf(b, ": %d series, %s", s.Series, s.Took)
		}
		b.WriteByte('\n')
	}
}
