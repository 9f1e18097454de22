package block

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// matchCount is the cached number of series that match a selector. Only estimates use it, so its key is just a hash.
type matchCount int

func (matchCount) size() int64 { return 0 }

// countSection is the section of these entries in the cache; the index has no such section.
const countSection keys.Section = 0xfc

// EstimateBytes returns about how much memory the chunks of a selection would take, whatever its shards.
func (p *Part) EstimateBytes(r pebble.Reader, sel series.Selector) (int64, error) {
	m := &p.meta
	if !m.overlaps(sel.Mint, sel.Maxt) || m.Series == 0 {
		return 0, nil
	}

	key := cacheKey{part: m.Part, section: countSection, block: hashSelector(appendMatchers(nil, sel.Matchers), nil)}
	matches, ok := p.cache.get(key).(matchCount)
	if !ok {
		s := selection{part: p, reader: r, sel: series.Selector{Matchers: sel.Matchers, Take: sel.Take}}
		if err := s.match(); err != nil {
			return 0, err
		}
		matches = matchCount(len(s.picks))
		p.cache.put(key, matches)
	}

	// Most series of a part are constant, but those in long ranges are not. So their size is more than the average.
	const bytesPerSample = 2
	perSeries := max(float64(m.ChunkBytes), bytesPerSample*float64(m.Samples)) / float64(m.Series)
	share := float64(min(m.MaxT, sel.Maxt)-max(m.MinT, sel.Mint)+1) / float64(m.MaxT-m.MinT+1)
	return int64(float64(matches) * perSeries * share), nil
}

// EstimateShards calls visit for each shard that is not hidden, with its first fingerprint, and about how much memory a bulk
// selection of all its series would take. It reads only the header.
func (p *Part) EstimateShards(r pebble.Reader, visit func(first series.Fingerprint, bytes int64)) error {
	h, err := p.header(r)
	if err != nil {
		return err
	}

	// The memory besides chunk rows. A selection describes each series and chunk twice, since it joins those of all parts.
	const (
		labelBytes      = 32
		samplesPerChunk = 480
	)
	chunks := h.Series + h.Samples/samplesPerChunk
	total := h.ChunkBytes + int64(h.labels)*labelBytes + 2*(h.Series*entryBytes+chunks*chunkBytes)
	perSeries := total / max(h.Series, 1)

	hidden := p.Hidden()
	for i, shard := range h.shards {
		if hidden == nil || !hidden.Contains(shard) {
			first, _ := shard.Fingerprints(h.ShardBits)
			visit(first, int64(h.starts[i+1]-h.starts[i])*perSeries)
		}
	}
	return nil
}
