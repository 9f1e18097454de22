package bundle

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	magic   = "BGB"
	version = 1
	// startsVersion is that of a bundle with a series that is chunk.Series.NewSince03, so that earlier releases refuse it.
	startsVersion = 2
)

// The limits of a bundle.
const (
	// MaxBytes is the maximum size, compressed or not.
	MaxBytes = 32 << 20
	// MaxMemory is the most memory that a decoded bundle takes, including its columns of timestamps once they are read.
	MaxMemory = 128 << 20
	// MaxSamples is the maximum number of samples. It limits the work for a request, since constant series take no space.
	MaxSamples = 128 << 20

	// fullShare is the part of each limit at which a Writer is full.
	fullShare = 4
)

// The memory of decoded values, beside their bytes.
const (
	seriesMemory = int64(unsafe.Sizeof(chunk.Series{}))
	chunkMemory  = int64(unsafe.Sizeof(chunk.Chunk{}))
	columnMemory = 128
)

// A small window compresses as well here, and is cheaper to slide.
var encoder = zstdpool.Encoder(zstd.WithWindowSize(512<<10), zstd.WithLowerEncoderMem(false))

// ErrOrder is returned for a series that does not come after the previous one.
var ErrOrder = errors.New("the series of a bundle must be in ascending order")

// size is what a bundle, or a part of one, counts towards the limits.
type size struct{ bytes, memory, samples int64 }

func (s size) plus(o size) size {
	return size{s.bytes + o.bytes, s.memory + o.memory, s.samples + o.samples}
}

// reaches reports whether the size is at least 1/share of any limit.
func (s size) reaches(share int64) bool {
	return s.bytes >= MaxBytes/share || s.bytes+s.memory >= MaxMemory/share || s.samples >= MaxSamples/share
}

// maxSize returns an upper bound for the size of a chunk, which may bring its own column.
func maxSize(c chunk.Chunk) size {
	const header = 64
	s := size{int64(len(c.Data)) + header, chunkMemory + columnMemory + 8*int64(c.Samples), int64(c.Samples)}
	if c.Times != nil {
		s.bytes += 8 * int64(c.Samples)
	}
	return s
}

// Split returns a series in pieces that each fit into a Writer that is not full. Nearly always there is one. Each further
// piece needs a new bundle.
func Split(s chunk.Series) []chunk.Series {
	return appendPieces(make([]chunk.Series, 0, 1), s) // Once inlined, this needs no allocation.
}

func appendPieces(pieces []chunk.Series, s chunk.Series) []chunk.Series {
	var sum size
	from := 0
	for i, c := range s.Chunks {
		if sum = sum.plus(maxSize(c)); i > from && (sum.reaches(2) || i-from == chunk.MaxRowChunks) {
			pieces = append(pieces, chunk.Series{Fingerprint: s.Fingerprint, Labels: s.Labels, Chunks: s.Chunks[from:i]})
			from, sum = i, maxSize(c)
		}
	}
	s.Chunks = s.Chunks[from:]
	return append(pieces, s)
}

// Writer encodes bundles, one after another. The zero value is ready. It is not safe for concurrent use.
type Writer struct {
	labels, columns, rows []byte
	numbers               map[string]uint32 // of the columns
	series, chunks        int
	size                  size
	span                  series.Span
	last                  chunk.Series // without chunks
	version               byte

	row, column, content []byte
	used                 []uint32
}

// Add adds a copy of a series, whose chunks are sorted by MinT. A series without chunks is skipped. After an error the
// Writer has the series that it had before.
func (w *Writer) Add(s chunk.Series) (err error) {
	if len(s.Chunks) == 0 {
		return nil
	}
	if w.series > 0 && series.Compare(w.last.Fingerprint, w.last.Labels, s.Fingerprint, s.Labels) >= 0 {
		return ErrOrder
	}
	if err := w.number(s.Chunks); err != nil {
		return fmt.Errorf("chunks of %s: %w", s.Labels, err)
	}
	if w.row, err = chunk.AppendRowWithWidths(w.row[:0], s.Chunks, w.used); err != nil {
		return fmt.Errorf("chunks of %s: %w", s.Labels, err)
	}
	const lengths = 2 * binary.MaxVarintLen32
	added := size{bytes: int64(len(s.Labels)+len(w.row)) + lengths, memory: seriesMemory + chunkMemory*int64(len(s.Chunks))}
	span := series.Span{Mint: s.Chunks[0].MinT, Maxt: s.Chunks[0].MaxT}
	for _, c := range s.Chunks {
		added.samples += int64(c.Samples)
		span.Maxt = max(span.Maxt, c.MaxT)
	}
	if w.size.plus(added).plus(size{bytes: MaxBytes / 64}).reaches(1) { // Compression may add a little.
		return fmt.Errorf("chunks of %s: %w", s.Labels, ErrTooLarge)
	}
	if w.version == 0 && s.NewSince03() {
		w.version = startsVersion
	}
	w.labels, w.rows = appendText(w.labels, s.Labels), appendText(w.rows, w.row)
	if w.series > 0 {
		span = series.Span{Mint: min(span.Mint, w.span.Mint), Maxt: max(span.Maxt, w.span.Maxt)}
	}
	w.span, w.size, w.series, w.chunks = span, w.size.plus(added), w.series+1, w.chunks+len(s.Chunks)
	w.last = chunk.Series{Fingerprint: s.Fingerprint, Labels: w.labels[len(w.labels)-len(s.Labels):]}
	return nil
}

// appendText is fields.AppendText, but doubles a full buffer. Growing by a quarter, as append does, would copy it five times.
func appendText(dst, text []byte) []byte {
	if need := len(text) + binary.MaxVarintLen32; cap(dst)-len(dst) < need {
		dst = slices.Grow(dst, len(dst)+need)
	}
	return fields.AppendText(dst, text)
}

// number sets w.used to the column of each chunk, and adds the columns that are new.
func (w *Writer) number(chunks []chunk.Chunk) (err error) {
	if w.numbers == nil {
		w.numbers = map[string]uint32{}
	}
	w.used = w.used[:0]
	for _, c := range chunks {
		if !c.HasTimes() {
			w.used = append(w.used, chunk.NoColumn)
			continue
		}
		if w.column, err = c.AppendTimes(w.column[:0]); err != nil {
			return err
		}
		n, ok := w.numbers[string(w.column)]
		if !ok {
			if _, err := chunk.DecodeTimes(w.column); err != nil { // It would make the whole bundle unreadable.
				return err
			}
			n = uint32(len(w.numbers))
			w.numbers[string(w.column)] = n
			before := len(w.columns)
			w.columns = fields.AppendText(w.columns, w.column)
			w.size = w.size.plus(size{bytes: int64(len(w.columns) - before), memory: columnMemory + 8*int64(c.Samples)})
		}
		w.used = append(w.used, n)
	}
	return nil
}

// Full reports whether the bundle should be finished before another series is added.
func (w *Writer) Full() bool { return w.size.reaches(fullShare) }

// Len returns the number of series.
func (w *Writer) Len() int { return w.series }

// Bytes returns the approximate size before compression.
func (w *Writer) Bytes() int64 { return w.size.bytes }

// Samples returns the number of samples. A window counts with its first and last one.
func (w *Writer) Samples() int64 { return w.size.samples }

// Span returns the time range of the samples. It is undefined without series.
func (w *Writer) Span() series.Span { return w.span }

// Finish appends the bundle to dst, and empties the Writer.
func (w *Writer) Finish(dst []byte) []byte {
	b := slices.Grow(w.content[:0], 3*binary.MaxVarintLen64+len(w.labels)+len(w.columns)+len(w.rows))
	for _, n := range []int{w.series, w.chunks, len(w.numbers)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	w.content = append(append(append(b, w.labels...), w.columns...), w.rows...)
	dst = encoder().EncodeAll(w.content, append(append(dst, magic...), max(w.version, version)))
	clear(w.numbers)
	w.labels, w.columns, w.rows = w.labels[:0], w.columns[:0], w.rows[:0]
	w.series, w.chunks, w.size, w.last, w.version = 0, 0, size{}, chunk.Series{}, 0
	return dst
}
