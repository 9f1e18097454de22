package block

import (
	"bytes"
	"errors"
	"fmt"
	"unsafe"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// checkEvery is the number of series between two calls of Take(0), which checks for cancellation.
	checkEvery = 1024
	// rowSkip is the number of chunk rows up to which stepping is cheaper than seeking.
	rowSkip = 16
	// blockSkip is the same for the blocks of the index, which are larger.
	blockSkip = 3
)

// readLabels reads the labels of the picks, and keeps only those in the requested shards; with SkipChunks up to the limit.
func (s *selection) readLabels() error {
	shards, limit := s.sel.Shards, len(s.picks)
	if shards != nil && shards.Bits <= s.header.ShardBits {
		shards = nil // The ordinals already decided.
	}
	if s.sel.SkipChunks {
		limit = s.limit()
	}
	if err := s.take(int64(limit) * int64(unsafe.Sizeof(chunk.Series{}))); err != nil {
		return err
	}
	s.result = make([]chunk.Series, 0, limit)
	kept := arena[byte]{take: s.take}

	var current band
	err := s.eachLabels(s.picks, func(p pick, ls series.Labels) (bool, error) {
		if p.ordinal >= current.end {
			current = s.header.bandAt(p.ordinal)
		}
		fingerprint := ls.Fingerprint()
		if err := s.part.checkBand(current, p.ordinal, fingerprint); err != nil {
			return false, err
		}
		if !shards.Has(fingerprint) {
			return true, nil
		}

		if len(s.result) == 0 && shards == nil {
			kept.expect(limit * len(ls) / 2) // Half, since the first series may have the longest labels.
		}
		own, err := kept.clone(ls)
		if err != nil {
			return false, err
		}
		s.picks[len(s.result)] = p
		s.result = append(s.result, chunk.Series{Fingerprint: fingerprint, Labels: own})
		return len(s.result) < limit, nil
	})
	s.picks, s.labelBytes = s.picks[:len(s.result)], int64(kept.total)
	return err
}

// readChunks reads the chunk rows of the picks and keeps the chunks that overlap the time range. Series without such chunks
// are removed; the rest is cut to the limit.
func (s *selection) readChunks() error {
	rows, err := s.part.chunkRows(s.reader, s.header, s.picks[0].ordinal, s.picks[len(s.picks)-1].ordinal)
	if err != nil {
		return err
	}
	defer rows.close()
	times := newTimesReader(s)
	var (
		limit  = s.limit()
		data   = arena[byte]{take: s.take}
		chunks = arena[chunk.Chunk]{take: s.take}
		found  []chunk.Chunk
		apart  bool // the current picks are not adjacent to others
		n      int
		size   int
	)
	if s.team != nil {
		data.peers, chunks.peers = s.team.size-1, s.team.size-1
	}
	data.expect(limit * int(s.header.ChunkBytes/s.header.Series+1) / 4) // The series may be constant, or the range short.
	chunks.expect(limit)
	for i, end := 0, 0; i < len(s.picks) && n < limit; i++ {
		if i%checkEvery == 0 {
			if err := s.take(0); err != nil {
				return err
			}
		}
		p := s.picks[i]
		if i == end {
			end = s.near(i)
			apart = end-i <= few && s.isCached()
		}
		row, err := s.chunkRow(rows, p.ordinal, apart)
		if err != nil {
			return err
		}
		if found, err = chunk.DecodeRow(found[:0], row, times.column); errors.Is(err, chunk.ErrCorrupt) {
			return s.part.readError("chunks", decodeErrorf("row of series %d: %v", p.ordinal, err))
		} else if err != nil {
			return err // The reader of the times has reported and counted the error.
		}
		if !apart {
			row = nil // The next read reuses its memory.
		}
		kept, err := s.keepChunks(&chunks, &data, found, row)
		if err != nil {
			return err
		}
		for j := range kept {
			size += len(kept[j].Data)
		}
		if len(kept) > 0 {
			s.result[p.place].Chunks = kept
			s.picks[n] = p
			n++
		}
	}
	s.picks = s.picks[:n]
	s.part.cache.metrics.selectedRows.Add(float64(rows.read))
	s.part.cache.metrics.selectedBytes.Add(float64(size))
	return nil
}

// near returns the end of the run of picks that begins at i, each close to the previous one.
func (s *selection) near(i int) int {
	for i++; i < len(s.picks) && s.picks[i].ordinal-s.picks[i-1].ordinal <= rowSkip; {
		i++
	}
	return i
}

// few is the number of adjacent picks up to which their chunk rows are cached. The series of a host are scattered over
// the shards, and a dashboard requests the same ones all day.
const few = 4

// chunkRow reads a chunk row, through the cache if the pick is nearly alone: then finding the row takes longer than reading
// it. A cached row stays valid.
func (s *selection) chunkRow(rows *rowReader, ordinal uint32, apart bool) ([]byte, error) {
	if !apart {
		return rows.at(ordinal)
	}
	key := cacheKey{part: s.part.meta.Part, section: chunkSection, block: ordinal}
	if row, ok := s.part.cache.get(key).(cachedRow); ok {
		return row, nil
	}
	row, err := rows.at(ordinal)
	if err == nil {
		row = bytes.Clone(row)
		s.part.cache.put(key, cachedRow(row))
	}
	return row, err
}

// cachedRow is a cached chunk row.
type cachedRow []byte

func (r cachedRow) size() int64 { return int64(len(r)) + 24 }

// chunkSection is the section of chunk rows in the cache; the index has no such section.
const chunkSection keys.Section = 0xff

// keepChunks copies the chunks that overlap the time range. It copies their data too, unless row is given, which the chunks
// then refer to.
func (s *selection) keepChunks(
	chunks *arena[chunk.Chunk], data *arena[byte], found []chunk.Chunk, row []byte,
) ([]chunk.Chunk, error) {
	n, size := 0, 0
	for _, c := range found {
		if c.MinT <= s.sel.Maxt && c.MaxT >= s.sel.Mint {
			found[n] = c
			n++
			size += len(c.Data)
		}
	}
	if n == 0 {
		return nil, nil
	}
	kept, err := chunks.clone(found[:n])
	if err != nil {
		return nil, err
	}
	if row != nil {
		return kept, s.take(int64(len(row)))
	}
	bytes, err := data.alloc(size)
	if err != nil {
		return nil, err
	}
	for i := range kept {
		from := len(bytes)
		bytes = append(bytes, kept[i].Data...)
		kept[i].Data = bytes[from:len(bytes):len(bytes)]
	}
	return kept, nil
}

// rowReader reads numbered rows in ascending order with one iterator. Numbers have no holes except for trimmed bands, so
// the distance to a row tells how far to step.
type rowReader struct {
	part  *Part
	what  string
	it    *pebble.Iterator
	key   []byte
	name  func(key []byte, n uint32) // writes n into key
	skip  uint32                     // maximum number of rows to step over
	read  int
	first bool
	last  uint32
	value []byte
}

// chunkRows reads chunk rows by ordinal, from first to last.
func (p *Part) chunkRows(r pebble.Reader, h *header, first, last uint32) (*rowReader, error) {
	current := h.bandAt(first)
	key := keys.AppendChunk(nil, p.meta.Part, current.first, first)
	end := append(keys.AppendChunk(nil, p.meta.Part, h.bandAt(last).first, last), 0)
	it, err := p.scan(r, bytes.Clone(key), end)
	if err != nil {
		return nil, err
	}
	return &rowReader{
		part: p, what: "chunks", it: it, key: key, skip: rowSkip, first: true,
		name: func(key []byte, n uint32) {
			if n >= current.end {
				current = h.bandAt(n)
			}
			keys.SetChunk(key, current.first, n)
		},
	}, nil
}

// blocks returns a reader of the blocks of an index section.
func (p *Part) blocks(r pebble.Reader, s keys.Section) (*rowReader, error) {
	start, end := keys.SectionSpan(p.meta.Part, s)
	it, err := p.scan(r, start, end)
	if err != nil {
		return nil, err
	}
	return &rowReader{
		part: p, what: fmt.Sprintf("index section %d", s), it: it, skip: blockSkip, first: true,
		key:  keys.AppendBlock(nil, p.meta.Part, s, 0),
		name: keys.SetBlock,
	}, nil
}

// close closes the iterator. Its errors were checked when it was used.
func (r *rowReader) close() { _ = r.it.Close() }

// at returns row n, which is valid until the next call. Only blocks of the index may be requested out of order.
func (r *rowReader) at(n uint32) ([]byte, error) {
	if !r.first && n == r.last {
		return r.value, nil
	}
	r.name(r.key, n)
	ok := true
	if r.first || n < r.last || n-r.last > r.skip {
		ok = r.it.SeekGE(r.key)
	} else {
		for ; ok && r.last < n; r.last++ {
			ok = r.it.Next()
		}
		if r.it.Error() == nil && (!ok || !bytes.Equal(r.it.Key(), r.key)) {
			ok = r.it.SeekGE(r.key) // Rows in between were trimmed.
		}
	}
	r.first, r.last = false, n
	if err := r.it.Error(); err != nil {
		return nil, r.part.readError(r.what, err)
	}
	if !ok || !bytes.Equal(r.it.Key(), r.key) {
		return nil, r.part.readError(r.what, decodeErrorf("row %d is missing", n))
	}
	value, err := r.it.ValueAndErr()
	if err != nil {
		return nil, r.part.readError(r.what, err)
	}
	r.read++
	r.value = value
	return value, nil
}
