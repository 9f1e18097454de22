package block

import (
	"cmp"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/series"
)

// Assumptions about the memory besides chunk rows.
const (
	labelBytes      = 32
	samplesPerChunk = 480
)

// EstimateSeries returns about how many series a selection would return, whatever its shards.
func (p *Part) EstimateSeries(r pebble.Reader, sel series.Selector) (int64, error) {
	live, err := p.candidates(r, sel)
	if err != nil {
		return 0, err
	}
	return int64(live.GetCardinality()), nil
}

// candidates returns the series whose rows a selection of all shards would read. The result is read-only.
func (p *Part) candidates(r pebble.Reader, sel series.Selector) (*roaring.Bitmap, error) {
	if !p.meta.overlaps(sel.Mint, sel.Maxt) {
		return roaring.New(), nil
	}
	days, err := p.daysOf(r, sel)
	if err != nil {
		return nil, err
	}
	matching, err := p.matching(r, sel)
	if err != nil {
		return nil, err
	}
	s := selection{part: p, reader: r, sel: sel, days: days, matching: matching}
	return s.liveWithin(nil)
}

// EstimateBytes returns about how much memory the series, labels and chunks of a selection would take, whatever its shards.
func (p *Part) EstimateBytes(r pebble.Reader, sel series.Selector) (int64, error) {
	live, err := p.candidates(r, sel)
	if err != nil || live.IsEmpty() {
		return 0, err
	}
	h, err := p.header(r)
	if err != nil {
		return 0, err
	}
	sum, err := p.summary(r)
	if err != nil {
		return 0, err
	}

	// Without postings of days, all series are assumed to live as long as the part.
	shareOfSeries := float64(live.GetCardinality()) / float64(h.Series)
	shareOfSamples := shareOfSeries * float64(min(h.MaxT, sel.Maxt)-max(h.MinT, sel.Mint)+1) / float64(h.MaxT-h.MinT+1)
	if sum.days > 0 && !p.areRare(live) {
		seriesDays, err := p.seriesDays(r, h.daysBetween(sel.Mint, sel.Maxt), live)
		if err == nil {
			shareOfSamples = float64(seriesDays) / float64(sum.seriesDays)
		} else if p.unlessCorrupt(err) != nil {
			return 0, err
		}
	}

	// Most series of a part are constant, but those in long ranges are not. So their size is more than the average.
	const bytesPerSample = 2
	samples := max(h.ChunkBytes, bytesPerSample*h.Samples)
	labels := cmp.Or(sum.labelBytes, int64(h.labels)*labelBytes)
	headers := 2 * h.Series * (entryBytes + chunkBytes) // Joining the parts makes a copy.
	return int64(shareOfSeries*float64(labels+headers) + shareOfSamples*float64(samples)), nil
}

// seriesDays returns how many of the series have samples on each of the days, in total.
func (p *Part) seriesDays(r pebble.Reader, days dayRange, ordinals *roaring.Bitmap) (total uint64, _ error) {
	for n := days.first; n < days.end; n++ {
		day, err := p.day(r, n)
		if err != nil {
			return 0, err
		}
		total += day.AndCardinality(ordinals)
	}
	return total, nil
}

// EstimateShards calls visit for each shard that is not hidden, with its first fingerprint, and about how much memory a bulk
// selection of all its series would take. It reads only the header.
func (p *Part) EstimateShards(r pebble.Reader, visit func(first series.Fingerprint, bytes int64)) error {
	h, err := p.header(r)
	if err != nil {
		return err
	}

	// A selection describes each series and chunk twice, since it joins those of all parts.
	chunks := h.Series + h.Samples/samplesPerChunk
	total := h.ChunkBytes + int64(h.labels)*labelBytes + 2*(h.Series*entryBytes+chunks*chunkBytes)
	perSeries := total / max(h.Series, 1)

	hidden := p.Hidden()
	for i, shard := range h.shards {
		if hidden == nil || !hidden.Contains(shard) {
			first, _ := shard.Fingerprints(h.ShardBits)
			visit(first, int64(h.seriesOf(i))*perSeries)
		}
	}
	return nil
}
