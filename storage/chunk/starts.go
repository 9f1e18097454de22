package chunk

import (
	"encoding/binary"
	"math"
	"slices"
)

// The byte that begins the start timestamps of a chunk. No scale of a Decimal chunk and no width of windows begins with it.
const (
	decimalStarts = 127
	windowsStarts = 0
)

// The bases from which start timestamps are counted.
const (
	fromFirstStart = iota // cumulative values keep their start
	fromPrevious          // a delta starts at the previous sample
	fromOwnTime           // some gauges start at their own time, and so do deltas, less an interval
	startBases
)

// cutStarts splits what follows the timestamps of a chunk into its start timestamps, nil if there are none, and the rest.
func (c *Chunk) cutStarts(b []byte) (base uint64, starts, rest []byte, err error) {
	if len(b) == 0 || (c.Enc != Decimal || b[0] != decimalStarts) && (c.Enc != Windows || b[0] != windowsStarts) {
		return 0, nil, b, nil
	}
	b = b[1:]
	head, ok := cutUvarint(&b)
	base, size := head&3, head>>2
	if !ok || base >= startBases || size == 0 || size > uint64(len(b)) {
		return 0, nil, nil, corruptf("start timestamps cut short")
	}
	return base, b[:size], b[size:], nil
}

// PackedStarts reports whether c is a Decimal or Windows chunk with start timestamps. Releases up to 0.3 can't read it.
func (c Chunk) PackedStarts() bool {
	if c.Enc != Decimal && c.Enc != Windows {
		return false
	}
	_, _, b, err := c.splitTimes()
	if err != nil {
		return false
	}
	_, starts, _, _ := c.cutStarts(b)
	return starts != nil
}

// decodeStarts appends the start timestamps of a Decimal or Windows chunk with the timestamps ts, or nothing if it has none.
func (c Chunk) decodeStarts(dst, ts []int64) ([]int64, error) {
	_, _, b, err := c.splitTimes()
	if err != nil {
		return dst, err
	}
	base, b, _, err := c.cutStarts(b)
	if b == nil {
		return dst, err
	}
	age, ok := cutVarint(&b)
	if !ok || len(ts) == 0 || len(ts) == 1 && len(b) > 0 {
		return dst, corruptf("start timestamps of %d samples", len(ts))
	}
	all := grown(dst, len(ts))
	starts := all[len(dst):]
	if clear(starts); len(b) > 0 {
		if b, err = decodeInts(starts[1:], b); err != nil {
			return dst, err
		}
	}
	if len(b) > 0 {
		return dst, corruptf("%d bytes too many", len(b))
	}
	starts[0] = ts[0] - age
	for i := 1; i < len(ts); i++ {
		starts[i] += startBase(base, ts, starts[0], i)
	}
	return all, nil
}

func startBase(base uint64, ts []int64, first int64, i int) int64 {
	switch base {
	case fromPrevious:
		return ts[i-1]
	case fromOwnTime:
		return ts[i]
	}
	return first
}

// withStarts returns a Decimal or Windows chunk that has no start timestamps with the given ones, in new memory. If all are
// unknown it returns c.
func (e *encoder) withStarts(c Chunk, ts, starts []int64) Chunk {
	_, _, rest, err := c.splitTimes()
	if err != nil || !slices.ContainsFunc(starts, func(st int64) bool { return st != 0 }) {
		return c
	}
	var best []byte
	var bestBase uint64
	offsets := make([]int64, len(ts)-1)
	for base := range uint64(startBases) {
		all := int64(0)
		for i := range offsets {
			offsets[i] = starts[i+1] - startBase(base, ts, starts[0], i+1)
			all |= offsets[i]
		}
		column := binary.AppendVarint(nil, ts[0]-starts[0])
		if all == 0 {
			best, bestBase = column, base
			break
		}
		if column = e.appendInts(column, offsets); best == nil || len(column) < len(best) {
			best, bestBase = column, base
		}
	}
	marker := byte(decimalStarts)
	if c.Enc == Windows {
		marker = windowsStarts
	}
	data := append(make([]byte, 0, len(c.Data)+len(best)+4), c.Data[:len(c.Data)-len(rest)]...)
	data = binary.AppendUvarint(append(data, marker), uint64(len(best))<<2|bestBase)
	c.Data = append(append(data, best...), rest...)
	return c
}

// startedFloats are the decoded samples of chunks that follow each other. Unknown start timestamps are 0.
type startedFloats struct {
	ts, starts []int64
	vs         []float64
}

func decodeStarted(chunks []Chunk) (s startedFloats, err error) {
	var cur cursor
	for _, c := range chunks {
		if n := len(s.ts); n > 0 && c.MinT <= s.ts[n-1] {
			return s, corruptf("chunk begins at %d, before the end of another at %d", c.MinT, s.ts[n-1])
		}
		if cur.open(c, math.MinInt64); cur.err != nil {
			return s, cur.err
		}
		s.ts, s.vs, s.starts = append(s.ts, cur.times...), append(s.vs, cur.values...), append(s.starts, cur.starts...)
		s.starts = append(s.starts, make([]int64, len(s.ts)-len(s.starts))...)
	}
	return s, nil
}

// recodeStarted appends chunks of floats that follow each other as Decimal chunks with their start timestamps.
func (e *encoder) recodeStarted(dst, chunks []Chunk) ([]Chunk, error) {
	s, err := decodeStarted(chunks)
	if err != nil {
		return dst, err
	}
	if len(s.ts) > 0 && s.ts[len(s.ts)-1]-s.ts[0] < 0 { // The span overflows.
		return append(dst, chunks...), nil
	}
	for from := 0; from < len(s.ts); from += MaxDecimalSamples {
		to := min(from+MaxDecimalSamples, len(s.ts))
		e.buf, _ = e.appendDecimal(e.buf[:0], s.ts[from:to], s.vs[from:to])
		c := Chunk{Enc: Decimal, Samples: to - from, MinT: s.ts[from], MaxT: s.ts[to-1], Data: slices.Clone(e.buf)}
		dst = append(dst, e.withStarts(c, s.ts[from:to], s.starts[from:to]))
	}
	return dst, nil
}

// Unpacked reports whether the chunk has floats with start timestamps in Prometheus' encoding. Recode and Downsample keep it as
// it is.
func (c Chunk) Unpacked() bool { return c.Enc == XOR2 }

// PackStarts returns the chunks with Decimal ones in place of those that are Unpacked, or chunks itself if there are none.
func PackStarts(chunks []Chunk) (out []Chunk, err error) {
	if !slices.ContainsFunc(chunks, Chunk.Unpacked) {
		return chunks, nil
	}
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	for n := 0; len(chunks) > 0 && err == nil; chunks = chunks[n:] {
		if n = 1; !chunks[0].Unpacked() {
			out = append(out, chunks[0])
			continue
		}
		for samples := chunks[0].Samples; n < len(chunks) && chunks[n].Unpacked() && chunks[n].MinT > chunks[n-1].MaxT; n++ {
			if samples += chunks[n].Samples; samples > MaxDecimalSamples {
				break
			}
		}
		out, err = e.recodeStarted(out, chunks[:n])
	}
	return out, err
}

// DropWindowStarts replaces each Windows chunk by one without start timestamps. Sums of deltas do not need them.
func DropWindowStarts(chunks []Chunk) {
	for i, c := range chunks {
		if c.Enc == Windows && c.PackedStarts() {
			_, _, with, _ := c.splitTimes() // PackedStarts has read both.
			_, _, without, _ := c.split()
			chunks[i].Data = slices.Concat(c.Data[:len(c.Data)-len(with)], without)
		}
	}
}

// windowsWithStarts gives Windows chunks the start timestamps of the samples that they keep.
func (e *encoder) windowsWithStarts(windows []Chunk, s *startedFloats) (err error) {
	var held, starts []int64
	at := 0
	for i, c := range windows {
		if held, _, err = c.appendTimes(held[:0]); err != nil {
			return err
		}
		starts = starts[:0]
		for k, t := range held {
			mixed := false // A dropped sample has another start timestamp than the previous one that is kept.
			for ; s.ts[at] < t; at++ {
				mixed = mixed || k > 0 && !isMark(s.vs[at]) && s.starts[at] != starts[k-1]
			}
			st := s.starts[at]
			if k > 0 && isMark(s.vs[at]) {
				st = starts[k-1]
			} else if mixed && st == starts[k-1] {
				starts[k-1] = held[k-1] // See Window.FirstST.
			}
			starts = append(starts, st)
		}
		windows[i] = e.withStarts(c, held, starts)
	}
	return nil
}

// SteadyStart reports whether all floats in the chunks have, or had before downsampling, the same start timestamp, and that is
// before mint. Then it changes no result over a later range.
func SteadyStart(chunks []Chunk, mint int64) bool {
	var cur cursor
	first, seen := int64(0), false
	for _, c := range chunks {
		if !c.Enc.Float() {
			return false
		}
		if cur.open(c, math.MinInt64); cur.err != nil {
			return false
		}
		for ; cur.i < len(cur.times); cur.i++ {
			if isMark(cur.values[cur.i]) {
				continue
			}
			if !seen {
				first, seen = cur.st(), true
			}
			if cur.st() != first {
				return false
			}
		}
	}
	return first == 0 || first < mint
}
