package block

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// Meta describes a part and its size.
type Meta struct {
	Part keys.Part
	// The part distinguishes 1<<ShardBits shards, and its ordinals are sorted by bands of 1<<BandBits of them.
	ShardBits, BandBits uint8
	// MinT and MaxT are the times of the first and the last sample, in milliseconds.
	MinT, MaxT int64
	Series     int64
	Samples    int64
	// ChunkBytes of chunk rows, before Pebble's compression.
	ChunkBytes int64
	// Bytes is the size on disk, chunks and index. It comes from Pebble and is not stored in the header.
	Bytes int64
	// FlushedBefore and FlushedSegment are the mark of the flush that wrote the part: samples with t < FlushedBefore in WAL
	// segments < FlushedSegment are in Pebble.
	FlushedBefore  int64
	FlushedSegment uint64
	// Replaces are parts whose samples this part has taken over, sorted by keys.Compare. They count as dropped once this part
	// exists. At most MaxReplaces.
	Replaces []keys.Part
}

// MaxReplaces is the maximum number of parts that one part replaces.
const MaxReplaces = 4096

// overlaps reports whether the part may have samples in [mint, maxt].
func (m *Meta) overlaps(mint, maxt int64) bool { return m.MinT <= maxt && m.MaxT >= mint }

// header is the first row of the index. A part exists if its header does.
type header struct {
	Meta
	symbols uint32 // number of symbols
	labels  uint64 // number of labels over all series
	times   uint32 // number of columns of timestamps
	// shards that have series, ascending. starts[i] is the number of series in those before shards[i], which is an ordinal of
	// that shard's band; the last of starts is the number of all series.
	shards []series.Shard
	starts []uint32
}

// A header has the lowest version that can describe its part, so that earlier releases can read as many as possible.
const (
	headerVersion  = 4
	headerOfFolded = 5
	headerOfBands  = 6
	maxShardBits   = 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// count returns the number of series.
func (h *header) count() uint32 { return h.starts[len(h.starts)-1] }

func (h *header) encode(dst []byte) []byte {
	version := byte(headerVersion)
	if slices.ContainsFunc(h.Replaces, func(p keys.Part) bool { return p.Tier != h.Part.Tier }) {
		version = headerOfFolded
	}
	if h.BandBits > 0 {
		version = headerOfBands
	}
	dst = append(dst, version, 0, 0, 0, 0)
	body := len(dst)
	dst = append(dst, byte(h.Part.Tier), h.ShardBits)
	if version == headerOfBands {
		dst = append(dst, h.BandBits)
	}
	dst = binary.AppendVarint(dst, h.Part.Start)
	dst = binary.AppendUvarint(dst, uint64(h.Part.Seq))
	dst = binary.AppendVarint(dst, h.MinT)
	dst = binary.AppendVarint(dst, h.MaxT)
	for _, v := range []uint64{uint64(h.Samples), uint64(h.ChunkBytes)} {
		dst = binary.AppendUvarint(dst, v)
	}
	dst = binary.AppendVarint(dst, h.FlushedBefore)
	for _, v := range []uint64{h.FlushedSegment, uint64(h.symbols), h.labels, uint64(h.times), uint64(len(h.shards))} {
		dst = binary.AppendUvarint(dst, v)
	}
	next := 0
	for i, shard := range h.shards {
		dst = binary.AppendUvarint(dst, uint64(int(shard)-next))
		dst = binary.AppendUvarint(dst, uint64(h.starts[i+1]-h.starts[i]))
		next = int(shard) + 1
	}
	dst = h.encodeReplaces(dst, version >= headerOfFolded)
	binary.LittleEndian.PutUint32(dst[body-4:], crc32.Checksum(dst[body:], castagnoli))
	return dst
}

func (h *header) encodeReplaces(dst []byte, tiers bool) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(h.Replaces)))
	last := h.Part.Start
	for _, p := range h.Replaces {
		if tiers {
			dst = append(dst, byte(p.Tier))
		}
		dst = binary.AppendVarint(dst, p.Start-last)
		dst = binary.AppendUvarint(dst, uint64(p.Seq))
		last = p.Start
	}
	return dst
}

func decodeHeader(b []byte) (*header, error) {
	if len(b) < 5 {
		return nil, decodeErrorf("header of %d bytes", len(b))
	}
	if b[0] < headerVersion || b[0] > headerOfBands {
		return nil, decodeErrorf("header version %d is not known", b[0])
	}
	if crc32.Checksum(b[5:], castagnoli) != binary.LittleEndian.Uint32(b[1:]) {
		return nil, decodeErrorf("header checksum does not match")
	}
	c := fields.Reader{Rest: b[5:]}
	h := &header{}
	h.Part.Tier = keys.Tier(c.Byte())
	h.ShardBits = c.Byte()
	if b[0] == headerOfBands {
		h.BandBits = c.Byte()
	}
	h.Part.Start = c.Varint()
	h.Part.Seq = uint32(c.UpTo(math.MaxUint32))
	h.MinT, h.MaxT = c.Varint(), c.Varint()
	h.Samples = int64(c.UpTo(math.MaxInt64))
	h.ChunkBytes = int64(c.UpTo(math.MaxInt64))
	h.FlushedBefore = c.Varint()
	h.FlushedSegment = c.Uvarint()
	h.symbols = uint32(c.UpTo(math.MaxUint32))
	h.labels = c.Uvarint()
	h.times = uint32(c.UpTo(math.MaxUint32))
	if h.ShardBits > maxShardBits {
		return nil, decodeErrorf("header has %d shard bits", h.ShardBits)
	}
	if h.BandBits > min(h.ShardBits, MaxBandBits) {
		return nil, decodeErrorf("header has %d band bits", h.BandBits)
	}
	h.decodeShards(&c)
	h.decodeReplaces(&c, b[0] >= headerOfFolded)
	if c.End() != nil || h.MinT > h.MaxT {
		return nil, decodeErrorf("header fields")
	}
	h.Series = int64(h.count())
	return h, nil
}

func (h *header) decodeShards(c *fields.Reader) {
	n := c.Count(2)
	h.shards = make([]series.Shard, 0, n)
	h.starts = make([]uint32, 1, n+1)
	next, count := uint64(0), uint64(0)
	for range n {
		shard := next + c.UpTo(1<<h.ShardBits)
		size := c.UpTo(math.MaxUint32)
		count += size
		if size == 0 || shard >= 1<<h.ShardBits || count > math.MaxUint32 {
			c.Invalid()
			return
		}
		h.shards = append(h.shards, series.Shard(shard))
		h.starts = append(h.starts, uint32(count))
		next = shard + 1
	}
}

// decodeReplaces rejects duplicates and the part itself: a part that replaces itself would be dropped.
func (h *header) decodeReplaces(c *fields.Reader, tiers bool) {
	n := c.Count(2)
	if n > MaxReplaces {
		c.Invalid()
		return
	}
	if n > 0 {
		h.Replaces = make([]keys.Part, 0, n)
	}
	last := h.Part.Start
	for i := range n {
		tier := h.Part.Tier
		if tiers {
			tier = keys.Tier(c.Byte())
		}
		last += c.Varint()
		p := keys.Part{Tier: tier, Start: last, Seq: uint32(c.UpTo(math.MaxUint32))}
		if p.Validate() != nil || p == h.Part || i > 0 && keys.Compare(h.Replaces[i-1], p) >= 0 {
			c.Invalid()
			return
		}
		h.Replaces = append(h.Replaces, p)
	}
}
