package block

import (
	"bytes"
	"cmp"
	"errors"
	"math"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
)

// Verify reads the whole part and returns an error for inconsistent data: rows that do not decode, series out of order or in
// the wrong shard, postings that differ from the labels, chunks without the samples that they declare. Chunks of hidden
// shards are not checked. All postings and labels are in memory meanwhile.
func (p *Part) Verify(r pebble.Reader) error {
	h, err := p.header(r)
	if err != nil {
		return err
	}
	v := verifier{part: p, reader: r, header: h, summary: newSummarizer()}
	if err := v.readPostings(); err != nil {
		return err
	}
	if err := v.readTimes(); err != nil {
		return err
	}
	if err := v.readSeries(); err != nil {
		return err
	}
	return v.checkSummary()
}

type verifier struct {
	part     *Part
	reader   pebble.Reader
	header   *header
	postings map[string]map[string]*roaring.Bitmap // by name and value
	summary  *summarizer

	labels, samples, chunkBytes uint64
	minT, maxT                  int64
}

func (v *verifier) fail(format string, args ...any) error {
	return v.part.readError("verify", decodeErrorf(format, args...))
}

func (v *verifier) readPostings() error {
	start, end := keys.SectionSpan(v.part.meta.Part, keys.Postings)
	it, err := v.part.scan(v.reader, start, end)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // it.Error returns the errors.
	v.postings = map[string]map[string]*roaring.Bitmap{}
	total := uint64(0)
	for ok := it.First(); ok; ok = it.Next() {
		k, err := keys.ParseIndex(it.Key())
		if err != nil {
			return v.fail("%v", err)
		}
		b, err := decodePostings(bytes.Clone(it.Value()), v.header.count())
		if err != nil {
			return v.part.readError("postings", err)
		}
		values := v.postings[string(k.Name)]
		if values == nil {
			values = map[string]*roaring.Bitmap{}
			v.postings[string(k.Name)] = values
		}
		values[string(k.Value)] = b
		total += b.GetCardinality()
	}
	if err := it.Error(); err != nil {
		return v.part.readError("postings", err)
	}
	if total != v.header.labels {
		return v.fail("postings of %d labels, not %d", total, v.header.labels)
	}
	return nil
}

// readTimes checks every block of columns of timestamps. Columns that chunks use are unpacked with them.
func (v *verifier) readTimes() error {
	left := int(v.header.times)
	for n := uint32(0); left > 0; n++ {
		b, err := v.part.timesBlock(v.reader, n, v.part.hasTransientTimes(v.header))
		if err != nil {
			return err
		}
		if len(b.columns) != min(left, timesPerBlock) {
			return v.fail("block %d of times has %d columns", n, len(b.columns))
		}
		left -= len(b.columns)
	}
	return nil
}

// readSeries checks all series. Each of their labels must be in the postings. As the numbers of labels and postings agree,
// the postings have no others.
func (v *verifier) readSeries() error {
	n := v.header.count()
	rows, err := v.part.chunkRows(v.reader, v.header, 0, n-1)
	if err != nil {
		return err
	}
	defer rows.close()
	s := selection{part: v.part, reader: v.reader, header: v.header, picks: make([]pick, n)}
	for i := range s.picks {
		s.picks[i].ordinal = uint32(i)
	}
	if err := s.readLabels(); err != nil {
		return err
	}
	if err := v.checkShards(s.result); err != nil {
		return err
	}
	h, hidden := v.header, v.part.Hidden()
	times := newTimesReader(&s)
	v.minT, v.maxT = math.MaxInt64, math.MinInt64
	var chunks []chunk.Chunk
	for i := range s.picks {
		at := s.result[i]
		if i > 0 && h.order().compare(new(entryOf(s.result[i-1])), new(entryOf(at))) >= 0 {
			return v.fail("series %d is not after the one before", i)
		}
		if err := v.checkLabels(uint32(i), at); err != nil {
			return err
		}
		if hidden != nil && hidden.Has(at.Fingerprint) {
			v.summary.add(uint32(i), at.Labels, nil)
			continue
		}
		row, err := rows.at(uint32(i))
		if err != nil {
			return err
		}
		if chunks, err = chunk.DecodeRow(chunks[:0], row, times.column); errors.Is(err, chunk.ErrCorrupt) {
			return v.fail("series %d: %v", i, err)
		} else if err != nil {
			return err
		}
		v.chunkBytes += uint64(len(row))
		if err := v.checkChunks(uint32(i), chunks); err != nil {
			return err
		}
		v.summary.add(uint32(i), at.Labels, chunks)
	}
	if hidden != nil && v.labels == h.labels {
		return nil // The other figures include hidden shards.
	}
	if v.labels != h.labels || v.samples != uint64(h.Samples) || v.chunkBytes != uint64(h.ChunkBytes) ||
		v.minT != h.MinT || v.maxT != h.MaxT {
		return v.fail("header says %d labels, %d samples, %d bytes, [%d, %d]; there are %d, %d, %d, [%d, %d]",
			h.labels, h.Samples, h.ChunkBytes, h.MinT, h.MaxT, v.labels, v.samples, v.chunkBytes, v.minT, v.maxT)
	}
	return nil
}

// checkSummary compares the summary and its postings, if the part has them, with the series.
func (v *verifier) checkSummary() error {
	stored, err := v.part.readSummary(v.reader)
	if err != nil || stored == (summary{}) {
		return err
	}

	want, hidden := v.summary.summary(&v.header.Meta), roaring.New()
	if shards := v.part.Hidden(); shards != nil {
		want.seriesDays = stored.seriesDays
		hidden, err = v.part.within(v.reader, v.header, shards)
		if err != nil {
			return err
		}
	}
	if stored != want {
		return v.fail("the summary is %+v, not %+v", stored, want)
	}

	for n := range int64(stored.days) {
		got, err := v.part.day(v.reader, n)
		if err != nil {
			return err
		}
		live := cmp.Or(v.summary.days[chunk.Day(v.header.MinT)+n], roaring.New())
		if !roaring.AndNot(got, hidden).Equals(live) {
			return v.fail("the postings of day %d differ from the chunks", n)
		}
	}

	for name, ordinals := range v.summary.names {
		got, found, err := v.part.withName(v.reader, name)
		if err != nil {
			return err
		}
		if !found || !got.Equals(ordinals) {
			return v.fail("the postings of the name %s differ from the labels", clip(name))
		}
	}
	return nil
}

func (v *verifier) checkLabels(ordinal uint32, s chunk.Series) error {
	if err := s.Labels.Validate(); err != nil {
		return v.fail("series %d: %v", ordinal, err)
	}
	for name, value := range s.Labels.All() {
		b := v.postings[string(name)][string(value)]
		if b == nil || !b.Contains(ordinal) {
			return v.fail("series %d is not in the postings of %s", ordinal, clip(string(name)))
		}
		v.labels++
	}
	return nil
}

func (v *verifier) checkChunks(ordinal uint32, chunks []chunk.Chunk) error {
	for i := range chunks {
		c := chunks[i]
		n := 0
		minT, maxT := int64(math.MaxInt64), int64(math.MinInt64)
		it := chunk.NewIterator(chunks[i : i+1])
		for typ := it.Next(); typ != 0; typ = it.Next() {
			minT, maxT = min(minT, it.AtT()), max(maxT, it.AtT())
			n++
		}
		if err := it.Err(); err != nil {
			return v.fail("series %d: chunk %d: %v", ordinal, i, err)
		}
		if n != c.Samples || minT != c.MinT || maxT != c.MaxT {
			return v.fail("series %d: chunk %d says %d samples in [%d, %d] and has %d in [%d, %d]",
				ordinal, i, c.Samples, c.MinT, c.MaxT, n, minT, maxT)
		}
		v.samples += uint64(n)
		v.minT, v.maxT = min(v.minT, minT), max(v.maxT, maxT)
	}
	return nil
}

// checkShards compares the ordinals of each shard with the series of the part. They are as many as the header says, so no series
// can be missing from them.
func (v *verifier) checkShards(all []chunk.Series) error {
	for i, shard := range v.header.shards {
		ordinals, err := v.part.shardOrdinals(v.reader, v.header, i)
		if err != nil {
			return err
		}
		for ordinal := range ordinals.Iterate {
			if all[ordinal].Fingerprint.Shard(v.header.ShardBits) != shard {
				return v.part.wrongShard(ordinal)
			}
		}
	}
	return nil
}
