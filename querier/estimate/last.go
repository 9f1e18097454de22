package estimate

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Last returns the chunks of a series with only the last sample of each window, its stale markers, and both sides of each
// reset of a histogram. The result is like a series with a long scrape interval. With the first sample too, a client
// would see pairs that are seconds apart across each border, and extrapolate their rate by seconds only.
func Last(chunks []chunk.Chunk) (_ []chunk.Chunk, err error) {
	if !slices.ContainsFunc(chunks, chunk.Chunk.Downsampled) {
		return chunks, nil
	}
	if chunks, err = Settle(chunks); err != nil {
		return nil, err
	}
	var out []chunk.Chunk
	for len(chunks) > 0 {
		n := slices.IndexFunc(chunks, func(c chunk.Chunk) bool { return !c.Downsampled() })
		switch n {
		case 0:
			out, chunks = append(out, chunks[0]), chunks[1:]
			continue
		case -1:
			n = len(chunks)
		}
		if out, err = appendLast(out, chunks[:n]); err != nil {
			return nil, err
		}
		chunks = chunks[n:]
	}
	return out, nil
}

// appendLast is Last for consecutive downsampled chunks. A sample at midnight is stored as a window of its own, but counts
// as the last of the window before it.
func appendLast(dst, chunks []chunk.Chunk) ([]chunk.Chunk, error) {
	var (
		b       chunk.Builder
		held    series.Sample // the previous sample
		pending bool          // It has not been appended.
		end     int64         // of its window
		before  *histogram.FloatHistogram
	)
	it := chunk.NewIterator(chunks)
	width := Width(chunks[0])
	for it.Next() != chunkenc.ValNone {
		s := it.Sample()
		for len(chunks) > 1 && chunks[0].MaxT < s.T {
			chunks = chunks[1:]
			width = Width(chunks[0])
		}
		keep := s.Stale()
		if !keep && (s.H != nil || s.FH != nil) {
			_, h := it.AtFloatHistogram(&histogram.FloatHistogram{})
			keep, before = before != nil && h.CounterResetHint != histogram.GaugeType && h.DetectReset(before), h
		}
		if pending && (keep || s.T > end) {
			if err := b.Append(held); err != nil {
				return nil, err
			}
		}
		if keep {
			if err := b.Append(s); err != nil {
				return nil, err
			}
		}
		held, pending, end = s, !keep, ceil(s.T, max(width, 1))
	}
	if pending {
		if err := b.Append(held); err != nil {
			return nil, err
		}
	}
	return b.Close(dst), it.Err()
}
