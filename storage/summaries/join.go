package summaries

import (
	"math"
	"slices"
	"time"
	"unsafe"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Joined is the result of Selection.Join.
type Joined struct {
	// Series have summaries in place of the samples in the parts, as far as that is possible.
	Series []chunk.Series
	// Missing has, for each part, the sorted series whose samples the caller must add. They have no chunks.
	Missing [][]chunk.Series
}

// Altered reports whether some of the samples that a part has of a series, from a time on, may be hidden or corrected.
type Altered func(part int, s *chunk.Series, mint int64) bool

// Join joins the summaries with all other selected samples, which are sorted by series. Call it after Admit.
func (s *Selection) Join(others []chunk.Series, isAltered Altered) (Joined, error) {
	j := &joiner{Selection: s, isAltered: isAltered, places: make(map[PartID]int, len(s.parts))}
	for i, id := range s.parts {
		j.places[id] = i
	}
	j.result.Missing = make([][]chunk.Series, len(s.parts))

	// The table may have other shards too, and the records of other windows.
	lists, count := make([][]entry, len(s.prefixes)), 0
	for i, r := range s.prefixes {
		lists[i] = mergeEntries(r.of(s.table.entries), r.of(s.merged))
		count += len(lists[i])
	}
	if err := s.take(int64(count+len(others)) * int64(unsafe.Sizeof(chunk.Series{}))); err != nil {
		return Joined{}, err
	}
	j.result.Series = make([]chunk.Series, 0, count+len(others))

	for _, list := range lists {
		for i := range list {
			one := chunk.Series{Fingerprint: list[i].fingerprint, Labels: list[i].labels}
			for len(others) > 0 {
				order := chunk.CompareSeries(others[0], one)
				if order > 0 {
					break
				}
				if order < 0 {
					j.result.Series = append(j.result.Series, others[0])
				} else {
					one.Chunks = others[0].Chunks
				}
				others = others[1:]
			}
			if err := j.add(&one, list[i].records); err != nil {
				return Joined{}, err
			}
		}
	}
	j.result.Series = append(j.result.Series, others...)

	s.cache.metrics.bypassed.Add(float64(j.bypassed))
	return j.result, s.take(j.untaken)
}

// joiner is a Join in progress.
type joiner struct {
	*Selection
	isAltered Altered
	places    map[PartID]int
	result    Joined
	bypassed  int
	untaken   int64 // bytes of the result for which take has not been called yet

	// These belong to the current series.
	series  chunk.Series
	wanted  []placedRecord
	chunks  []chunk.Chunk
	summary chunk.Summary
	merging series.Span // the times of the records in summary
	merges  bool        // whether it has any
	data    []byte

	// The result is allocated from these blocks.
	chunkBlock []chunk.Chunk
	dataBlock  []byte
}

// placedRecord is a record with the index of its part.
type placedRecord struct {
	record
	part int
}

// add adds a series with its other chunks to the result.
func (j *joiner) add(s *chunk.Series, all records) error {
	const takeInterval = 64 << 10
	j.series, j.chunks = chunk.Series{Fingerprint: s.Fingerprint, Labels: s.Labels}, j.chunks[:0]
	j.joinChunks(s.Chunks, j.selectRecords(all))
	if len(j.chunks) > 0 {
		j.series.Chunks = cloneInto(&j.chunkBlock, j.chunks, 256)
		j.result.Series = append(j.result.Series, j.series)
		j.untaken += int64(len(s.Labels)) + int64(len(j.chunks))*int64(unsafe.Sizeof(chunk.Chunk{}))
	}

	if j.untaken < takeInterval {
		return nil
	}
	bytes := j.untaken
	j.untaken = 0
	if err := j.take(bytes); err != nil {
		return err
	}
	return j.take(0)
}

// selectRecords sets wanted to the records of the selected parts. It reports whether any of them is unsupported.
func (j *joiner) selectRecords(all records) (hasUnsupported bool) {
	j.wanted = j.wanted[:0]
	next := 0 // A series that lives on has a record for the next part, which saves looking it up.
	for r := range all.all() {
		part, selected := next, next < len(j.parts) && j.parts[next] == r.part()
		if !selected {
			part, selected = j.places[r.part()]
		}
		if selected {
			j.wanted, next = append(j.wanted, placedRecord{r, part}), part+1
			hasUnsupported = hasUnsupported || r.samples() == unsupported
		}
	}
	return hasUnsupported
}

// joinChunks walks over the wanted records and the other chunks of the series, in the order of time.
func (j *joiner) joinChunks(others []chunk.Chunk, hasUnsupported bool) {
	// A record that begins at or before this time overlaps an earlier one, or needs its samples for another reason.
	taken := summariesAfter(others)
	if hasUnsupported {
		taken = math.MaxInt64
	}

	for i, r := range j.wanted {
		mint, maxt := r.mint(), r.maxt()
		for ; len(others) > 0 && others[0].MinT < mint; others = others[1:] {
			j.endSummary()
			j.chunks, taken = append(j.chunks, others[0]), max(taken, others[0].MaxT)
		}
		overlapsChunk := len(others) > 0 && others[0].MinT <= maxt
		overlapsRecord := i+1 < len(j.wanted) && j.wanted[i+1].mint() <= maxt

		if mint <= taken || overlapsChunk || overlapsRecord || r.samples() < 0 || j.isAltered(r.part, &j.series, mint) {
			j.bypass(r.part)
		} else {
			j.merge(r.record)
		}
		taken = max(taken, maxt)
	}
	j.endSummary()
	j.chunks = append(j.chunks, others...)
}

// summariesAfter returns the time after which a series with these chunks may have summaries. Histograms allow none. The samples of a
// downsampled day are joined with its windows, so summaries may only follow the last such day.
func summariesAfter(chunks []chunk.Chunk) int64 {
	after := int64(math.MinInt64)
	for i := range chunks {
		switch c := &chunks[i]; {
		case !c.Enc.Float():
			return math.MaxInt64
		case c.Downsampled():
			after = max(after, series.Aligned(c.MaxT, (24*time.Hour).Milliseconds()).Maxt)
		}
	}
	return after
}

// bypass records that the samples of the series in a part are needed. They will lie between the summaries before and after.
func (j *joiner) bypass(part int) {
	j.endSummary()
	j.result.Missing[part] = append(j.result.Missing[part], j.series)
	j.untaken += 2 * int64(unsafe.Sizeof(j.series))
	j.bypassed++
}

// merge adds a record to the current summary.
func (j *joiner) merge(r record) {
	if !j.merges {
		j.summary.Reset(j.key.kind)
		j.merges, j.merging.Mint = true, r.mint()
	}
	j.summary.AddSummarized(r.samples(), r.data())
	j.merging.Maxt = r.maxt()
}

// endSummary appends the current summary to the chunks, if there is one.
func (j *joiner) endSummary() {
	if !j.merges {
		return
	}
	j.merges, j.data = false, j.summary.AppendData(j.data[:0])
	j.chunks = append(j.chunks, chunk.Chunk{
		Enc: chunk.Summarized, Samples: j.summary.Count(), MinT: j.merging.Mint, MaxT: j.merging.Maxt,
		Data: cloneInto(&j.dataBlock, j.data, 4<<10),
	})
	j.untaken += int64(len(j.data))
}

// cloneInto copies a slice to the end of a block, which it replaces by one of at least blockSize if it is full.
func cloneInto[T any](block *[]T, s []T, blockSize int) []T {
	if len(s) > cap(*block)-len(*block) {
		*block = make([]T, 0, max(len(s), blockSize))
	}
	from := len(*block)
	*block = append(*block, s...)
	return slices.Clip((*block)[from:])
}
