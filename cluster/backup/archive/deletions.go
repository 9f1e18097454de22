package archive

import (
	"cmp"
	"fmt"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// maxMatcherBytes bounds the memory for the regular expressions of all deletions of a backup.
const maxMatcherBytes = 128 << 20

// Deletion is a deletion that the cluster carried out before a backup.
type Deletion struct {
	Number uint64
	// At is the time of the request.
	At       int64
	Span     series.Span
	Matchers []*labels.Matcher
}

// Compile compiles the matchers of deletions, each within the limits of a query. It leaves out those that are invalid or
// exceed a limit, and returns the others together with the first error.
func Compile(all []catalog.Deletion, limits series.RegexLimits) (compiled []Deletion, first error) {
	bytes := int64(0)
	for _, d := range all {
		if bytes > maxMatcherBytes {
			return compiled, fmt.Errorf("deletion %d: the regular expressions of the deletions take more than %d bytes", d.Number, maxMatcherBytes)
		}
		one, budget := Deletion{Number: d.Number, At: d.At, Span: series.Span{Mint: d.Mint, Maxt: d.Maxt}}, series.RegexBudget{Limits: limits}
		for _, kept := range d.Matchers {
			m, err := budget.Matcher(kept.Type, kept.Name, kept.Value)
			if err != nil {
				first = cmp.Or(first, fmt.Errorf("deletion %d: %w", d.Number, err))
				break
			}
			one.Matchers = append(one.Matchers, m)
		}
		if len(one.Matchers) == len(d.Matchers) {
			compiled, bytes = append(compiled, one), bytes+budget.Bytes()
		}
	}
	return compiled, first
}

// Remaining returns the chunks of a series within a span, without the samples that some deletions have removed.
func Remaining(s chunk.Series, span series.Span, deletions []Deletion) (kept []chunk.Chunk, _ error) {
	var deleted []chunk.Interval
	for _, d := range deletions {
		if s.Labels.Matches(d.Matchers) {
			deleted = append(deleted, chunk.Interval{MinT: d.Span.Mint, MaxT: d.Span.Maxt})
		}
	}
	chunks, err := chunk.Clip(s.Chunks, span.Mint, span.Maxt)
	if err != nil || len(deleted) == 0 {
		return chunks, err
	}
	for i, c := range chunks { // One at a time, to keep the width of the windows of each Thinned chunk.
		rest, err := chunk.Without(chunks[i:i+1], deleted)
		if err != nil {
			return nil, err
		}
		for _, r := range rest {
			r.WindowMinutes = c.WindowMinutes
			kept = append(kept, r)
		}
	}
	chunk.Sort(kept)
	return kept, nil
}
