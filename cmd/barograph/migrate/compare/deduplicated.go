package compare

import "context"

// maxDeduplication is the longest -dedup.minScrapeInterval that is recognized.
const maxDeduplication = hour

// diffRawSamples is diffSamples, but accepts a last sample that the source has only because the range ends there. VictoriaMetrics
// deduplicates when it reads, and returns the last sample of each interval that lies within the range.
func (c *comparison) diffRawSamples(ctx context.Context, p *pair, source, barograph []sample) (verdict, error) {
	v := diffSamples(source, barograph, c.source.victoria)
	if v.problem == "" || !c.source.victoria || len(source) == 0 {
		return v, nil
	}
	withoutLast := diffSamples(source[:len(source)-1], barograph, true)
	if withoutLast.problem != "" {
		return v, nil
	}

	last := source[len(source)-1].t
	longer, err := c.source.history(ctx, p.metric, p.source, span{last, last + maxDeduplication})
	if isFatal(err) {
		return v, err
	}
	if err == nil && len(longer.samples) > 0 && longer.samples[0].t > last {
		v = verdict{reasons: append(withoutLast.reasons, Deduplicated)}
	}
	return v, nil
}
