package summaries

import (
	"fmt"
	"slices"
	"unsafe"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// maxDrops is the most counter resets in a record. The samples of a series with more take hardly more space.
const maxDrops = 64

// Selection has the summaries for one selector.
type Selection struct {
	cache    *Cache
	key      key
	prefixes prefixSet
	take     func(bytes int64) error
	table    *table
	parts    []PartID

	// summarized has the results of Summarize by the index of the part, and merged those of all parts.
	summarized [][]entry
	merged     []entry
}

// Select begins a selection from parts that lie within the span of sel.Summaries, in the order of time. The methods of the result
// refer to a part by its index in that list.
func (c *Cache) Select(sel *series.Selector, parts []PartID) *Selection {
	s := &Selection{cache: c, key: keyOf(sel), prefixes: prefixesOf(sel.Shards), take: sel.Take, parts: parts}
	if s.take == nil {
		s.take = func(int64) error { return nil }
	}
	s.table, s.summarized = c.tableOf(s.key), make([][]entry, len(parts))
	return s
}

// IsCached reports whether the summaries of a part are known. Otherwise the caller must pass the part to Summarize.
func (s *Selection) IsCached(part int) bool { return s.table.covers(s.parts[part], s.prefixes) }

// ShareToRead returns about what share of a part's selected series must be read, from 0 to 1.
func (s *Selection) ShareToRead(part int) float64 {
	if !s.IsCached(part) {
		return 1
	}
	c := s.table.parts[s.parts[part]]
	return float64(c.withoutSummary) / float64(max(c.series, 1))
}

// EstimateBytes returns about how much memory Join takes for the cached summaries.
func (s *Selection) EstimateBytes() int64 {
	const seriesBytes = 2 * int64(unsafe.Sizeof(chunk.Series{})+unsafe.Sizeof(chunk.Chunk{}))
	total := int64(0)
	for _, r := range s.prefixes {
		if entries := r.of(s.table.entries); len(entries) > 0 {
			total += int64(len(entries)) * (seriesBytes + int64(len(entries[len(entries)/2].labels)))
		}
	}
	return total
}

// Summarize summarizes all selected series of a part, including those that are deleted or have expired.
func (s *Selection) Summarize(part int, all []chunk.Series) error {
	const checkInterval, usualRecordBytes = 256, 64
	if err := s.take(int64(len(all)) * 2 * (entryBytes + usualRecordBytes)); err != nil { // Merging the parts makes a copy.
		return err
	}

	entries, buffer := make([]entry, len(all)), make([]byte, 0, len(all)*usualRecordBytes)
	var summary chunk.Summary
	var data []byte
	for i := range all {
		if i%checkInterval == 0 {
			if err := s.take(0); err != nil {
				return err
			}
		}
		one := &all[i]
		summary.Reset(s.key.kind)
		samples, err := summarize(&summary, one)
		if err != nil {
			return fmt.Errorf("summarize %s: %w", one.Labels, err)
		}

		data = data[:0]
		if samples > 0 {
			data = summary.AppendData(data)
		}
		from := len(buffer)
		buffer = appendRecord(buffer, s.parts[part], samples, spanOf(one.Chunks), data)
		entries[i] = entry{fingerprint: one.Fingerprint, labels: one.Labels, records: buffer[from:len(buffer):len(buffer)]}
	}
	s.summarized[part] = entries
	return nil
}

// summarize adds a series to a summary. It returns the number of samples, or why there is no summary.
func summarize(to *chunk.Summary, s *chunk.Series) (samples int, err error) {
	if s.Labels.IsDelta() || slices.ContainsFunc(s.Chunks, func(c chunk.Chunk) bool { return !c.Enc.Float() || c.Downsampled() }) {
		return unsupported, nil
	}
	if chunk.AnyOverlap(s.Chunks) {
		return unsummarized, nil
	}
	for _, c := range s.Chunks {
		if err := to.AddChunk(c); err != nil {
			return 0, err
		}
		if to.Drops() > maxDrops || to.MayOverflow() {
			return unsummarized, nil
		}
	}
	return to.Count(), nil
}

// spanOf returns the times of sorted chunks.
func spanOf(chunks []chunk.Chunk) series.Span {
	span := series.Span{Mint: chunks[0].MinT, Maxt: chunks[0].MaxT}
	for i := range chunks {
		span.Maxt = max(span.Maxt, chunks[i].MaxT)
	}
	return span
}

// Admit offers the new summaries to the cache, and records that the cached ones were used. Call it once all parts are summarized.
func (s *Selection) Admit() {
	var parts []summarizedPart
	now := s.cache.now()
	for i, id := range s.parts {
		if c := s.table.parts[id]; c != nil {
			c.used.Store(now)
		}
		if !s.IsCached(i) {
			parts = append(parts, summarizedPart{id: id, entries: s.summarized[i]})
		}
	}
	s.cache.metrics.hits.Add(float64(len(s.parts) - len(parts)))
	if len(parts) == 0 {
		return
	}

	s.cache.metrics.misses.Add(float64(len(parts)))
	s.merged = mergeAll(s.summarized)
	s.cache.admit(s.key, s.prefixes, parts, s.merged)
}
