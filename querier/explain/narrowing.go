package explain

import (
	"fmt"
	"strings"

	"github.com/barograph-db/barograph/querier/narrow"
	"github.com/barograph-db/barograph/storage/series"
)

// Narrowing is a selector that has got matchers from the other side of a join.
type Narrowing struct {
	// Selector has all matchers, and Copied the new ones.
	Selector string `json:"selector"`
	Copied   string `json:"copied"`
}

// NarrowingsOf describes the first copies of a query, up to as many as an explanation has reads.
func NarrowingsOf(copies []narrow.Copy) (all []Narrowing) {
	for _, c := range copies[:min(len(copies), maxReads)] {
		all = append(all, Narrowing{Selector: clip(series.SelectorText(c.Selector.LabelMatchers)), Copied: clip(series.SelectorText(c.Matchers))})
	}
	return all
}

// Narrowed records the matchers that were copied across the joins of the query.
func (t *Trace) Narrowed(copies []narrow.Copy) {
	t.change(func(x *Explanation) { x.Narrowed = NarrowingsOf(copies) })
}

func printNarrowings(b *strings.Builder, all []Narrowing) {
	for _, n := range all {
		fmt.Fprintf(b, "%s was copied across a join, which gives %s\n", line(n.Copied), line(n.Selector))
	}
}
