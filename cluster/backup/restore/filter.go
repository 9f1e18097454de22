package restore

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// filter decides which samples of one object are sent.
type filter struct {
	parts     *series.ShardSet
	selectors [][]*labels.Matcher
	span      series.Span
	deletions []archive.Deletion // those that the object does not reflect yet
}

func (p *Plan) filter(it item) *filter {
	f := &filter{parts: it.segment.Partitions.Shards(), selectors: p.selectors, span: p.span}
	for _, d := range p.backup.Deletions {
		// A deletion removes each window that it touches, and a window reaches beyond its samples, but not beyond its day.
		if d.Number > it.segment.Deleted && d.Span.Overlaps(widened(it.Span())) {
			f.deletions = append(f.deletions, d.Deletion)
		}
	}
	return f
}

// widened returns a span with a day more at both ends.
func widened(s series.Span) series.Span {
	const day = 24 * 60 * 60 * 1000
	// min and max guard against overflow.
	return series.Span{Mint: min(s.Mint, s.Mint-day), Maxt: max(s.Maxt, s.Maxt+day)}
}

// apply returns the chunks of a series that are sent.
func (f *filter) apply(s chunk.Series) ([]chunk.Chunk, error) {
	selects := s.Labels.Matches
	if !f.parts.Has(s.Fingerprint) || len(f.selectors) > 0 && !slices.ContainsFunc(f.selectors, selects) {
		return nil, nil
	}
	return archive.Remaining(s, f.span, f.deletions)
}
