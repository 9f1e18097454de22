package stream

import (
	"encoding/binary"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/frame"
)

// The shape of a frame is the indexes, timestamps and start timestamps of its float samples.
//
// Usually the samples of a scrape have consecutive indexes and one timestamp, which takes a few bytes for all of them. Where
// that does not hold, the steps tend to repeat: a Prometheus that has resharded takes series from several ranges of indexes in
// turn, and cAdvisor repeats the timestamps of its containers for each metric. So a long shape is compressed.

const (
	// The usual differences between consecutive samples.
	indexStep = 1
	timeStep  = 0

	// minCompressedShape is the size from which a shape is compressed.
	minCompressedShape = 128
	// maxShape is the maximum size of an uncompressed shape, which has up to three columns.
	maxShape = 3 * maxFloats * binary.MaxVarintLen64
)

var (
	// Without entropy coding of all literals, a shape that has no repetitions would not shrink.
	shapeEncoder = zstdpool.Encoder(zstd.WithWindowSize(64<<10), zstd.WithAllLitEntropyCompression(true))
	shapeDecoder = zstdpool.Decoder(maxShape)
)

// appendShape appends the shape of f.
func (s *scratch) appendShape(dst []byte, f *frame.Frame) []byte {
	s.indexes = sized(s.indexes, len(f.Refs))
	for i, ref := range f.Refs {
		s.indexes[i] = int64(ref.Index())
	}
	s.shape = appendColumn(s.shape[:0], s.indexes, indexStep)
	s.shape = appendColumn(s.shape, f.Times, timeStep)
	s.shape = appendColumn(s.shape, f.Starts, timeStep)

	body, compressed := s.shape, false
	if len(s.shape) >= minCompressedShape {
		s.compressed = shapeEncoder().EncodeAll(s.shape, s.compressed[:0])
		if len(s.compressed) < len(s.shape) {
			body, compressed = s.compressed, true
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(body)<<1|btoi(compressed)))
	return append(dst, body...)
}

// readShape fills s.indexes, f.Times and f.Starts, which must have their final lengths. It reports whether the input is valid.
func (s *scratch) readShape(c *cutter, f *frame.Frame) bool {
	head := c.Uvarint()
	body, compressed := c.Bytes(head>>1), head&1 != 0
	if compressed {
		shape, err := shapeDecoder().DecodeAll(body, s.shape[:0])
		if err != nil {
			return false
		}
		s.shape, body = shape, shape
	}

	columns := cutter{fields.Of(body, errMessage)}
	columns.column(s.indexes, indexStep)
	columns.column(f.Times, timeStep)
	columns.column(f.Starts, timeStep)
	return columns.End() == nil
}

// appendColumn appends the differences between consecutive numbers. The usual step is followed by the number of its repetitions.
func appendColumn(dst []byte, numbers []int64, usualStep int64) []byte {
	last := int64(0)
	for len(numbers) > 0 {
		step, n := numbers[0]-last, 1
		dst = binary.AppendVarint(dst, step)
		if step == usualStep {
			for n < len(numbers) && numbers[n]-numbers[n-1] == step {
				n++
			}
			dst = binary.AppendUvarint(dst, uint64(n-1))
		}
		last, numbers = numbers[n-1], numbers[n:]
	}
	return dst
}

// column fills numbers with what appendColumn wrote.
func (c *cutter) column(numbers []int64, usualStep int64) {
	last := int64(0)
	for len(numbers) > 0 {
		step, n := c.Varint(), 1
		if step == usualStep {
			n += int(c.UpTo(uint64(len(numbers) - 1)))
		}
		for i := range numbers[:n] {
			last += step
			numbers[i] = last
		}
		numbers = numbers[n:]
	}
}
