package merge

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// deletionsSince returns the deletions that users have made at this site since a time, and that affect a span.
func (m *Merger) deletionsSince(since int64, span series.Span) (found []feed.Deletion, _ error) {
	for _, d := range m.opts.Deletions() {
		deleted := series.Span{Mint: d.Mint, Maxt: d.Maxt}
		if d.At < since || !deleted.Overlaps(span) {
			continue
		}
		matchers, err := series.RestoreMatchers(d.Matchers)
		if err != nil {
			return nil, fmt.Errorf("read deletion %d: %w", d.Number, err)
		}
		found = append(found, feed.Deletion{Span: deleted, Matchers: matchers})
	}
	return found, nil
}

// withoutDeleted returns the batch of a span without the samples that have been deleted since a time.
func (m *Merger) withoutDeleted(batch []chunk.Series, since int64, span series.Span) (kept []chunk.Series, _ error) {
	deletions, err := m.deletionsSince(since, span)
	if err != nil {
		return nil, err
	}

	for _, s := range batch {
		var gone []chunk.Interval
		for _, d := range deletions {
			if s.Labels.Matches(d.Matchers) {
				gone = append(gone, chunk.Interval{MinT: d.Mint, MaxT: d.Maxt})
			}
		}
		if s.Chunks, err = chunk.Without(s.Chunks, gone); err != nil {
			return nil, fmt.Errorf("leave out the deleted samples of %s: %w", s.Labels, err)
		}
		if len(s.Chunks) > 0 {
			kept = append(kept, s)
		}
	}
	return kept, nil
}

// markRestored marks the series of an import whose samples in a span have been deleted since a time.
func (m *Merger) markRestored(all []contested, since int64, span series.Span) error {
	deletions, err := m.deletionsSince(since, span)
	if err != nil {
		return err
	}
	for i, s := range all {
		all[i].class.restores = slices.ContainsFunc(deletions, func(d feed.Deletion) bool { return s.Labels.Matches(d.Matchers) })
	}
	return nil
}
