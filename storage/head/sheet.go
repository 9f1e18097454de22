package head

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A sheet has closed chunks of one page and slot that were spilled together. Its bytes are in a file, and about one byte for
// each series stays in memory:
//
//	sheet  = stripe...      by the highest bits of the series' fingerprints; one without chunks has no bytes
//	stripe = chunk... | crc32c u32 le
//	chunk  = series in the page u8 | encoding u8 | uvarint samples | varint start | varint length in time
//	         | uvarint len(data) | data
//
// Start and length are relative to those of the chunk before, at first to those of the sheet. A query for one series reads
// one stripe, and so does a flush for each range of shards. Only the process that wrote a sheet reads it, so there is no
// version.
type sheet struct {
	number uint64 // ascends within the head, from 1 on
	span   series.Span
	starts [stripes + 1]uint32
	// Sums over the chunks of members; bytes are those of their data.
	chunks, samples, bytes int64

	// The page's lock guards the rest.
	members  members
	flushing bool
	data     []byte // until it is written
	file     *spillFile
	offset   int64
}

const (
	// StripeBits is the number of bits of a fingerprint by which spilled chunks are sorted. A flush in more than
	// 1<<StripeBits ranges of shards reads them several times.
	StripeBits = 5
	stripes    = 1 << StripeBits
)

func stripeOf(fp series.Fingerprint) int { return int(fp.Shard(StripeBits)) }

// ownedChunk is a chunk with the position of its series in the page.
type ownedChunk struct {
	j uint32
	chunk.Chunk
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// newSheet returns a sheet with copies of some chunks, which are sorted by stripe; stripe returns that of a series. It appends
// the sheet's data to b, which it returns.
func newSheet(b []byte, chunks []ownedChunk, stripe func(j uint32) int) (*sheet, []byte) {
	s := &sheet{span: series.Span{Mint: chunks[0].MinT, Maxt: chunks[0].MaxT}}
	for _, c := range chunks {
		s.span.Mint, s.span.Maxt = min(s.span.Mint, c.MinT), max(s.span.Maxt, c.MaxT)
		s.members.set(c.j, true)
		s.count(c.Chunk, 1)
	}
	from := len(b)
	for n := range stripes {
		start, length := s.span.Mint, s.span.Maxt-s.span.Mint
		for ; len(chunks) > 0 && stripe(chunks[0].j) == n; chunks = chunks[1:] {
			c := &chunks[0]
			b = binary.AppendUvarint(append(b, byte(c.j), byte(c.Enc)), uint64(c.Samples))
			b = binary.AppendVarint(binary.AppendVarint(b, c.MinT-start), c.MaxT-c.MinT-length)
			b = fields.AppendText(b, c.Data)
			start, length = c.MinT, c.MaxT-c.MinT
		}
		if stripe := b[from+int(s.starts[n]):]; len(stripe) > 0 {
			b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(stripe, castagnoli))
		}
		s.starts[n+1] = uint32(len(b) - from)
	}
	s.data = b[from:]
	return s, b
}

// count adds a chunk to the sums, or subtracts it.
func (s *sheet) count(c chunk.Chunk, sign int64) {
	s.chunks += sign
	s.samples += sign * int64(c.Samples)
	s.bytes += sign * int64(len(c.Data))
}

// dropped reports whether the sheet is gone from its page.
func (s *sheet) dropped() bool { return s.data == nil && s.file == nil }

// overlaps reports whether the sheet may have samples in a time range.
func (s *sheet) overlaps(mint, maxt int64) bool { return s.span.Mint <= maxt && s.span.Maxt >= mint }

// decodeStripe appends the chunks of some series in a stripe to dst. They refer to b. ok is false if the stripe is corrupt.
func (s *sheet) decodeStripe(dst []ownedChunk, b []byte, of *members) (_ []ownedChunk, ok bool) {
	if len(b) == 0 {
		return dst, true
	}
	end := len(b) - crc32.Size
	if crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
		return dst, false
	}
	r := fields.Reader{Rest: b[:end]}
	start, length := s.span.Mint, s.span.Maxt-s.span.Mint
	for len(r.Rest) > 0 {
		j, enc, samples := uint32(r.Byte()), chunk.Encoding(r.Byte()), int(r.Uvarint())
		start += r.Varint()
		length += r.Varint()
		if data := r.Text(); of.has(j) {
			dst = append(dst, ownedChunk{j, chunk.Chunk{Enc: enc, Samples: samples, MinT: start, MaxT: start + length, Data: data}})
		}
	}
	return dst, r.Err() == nil
}
