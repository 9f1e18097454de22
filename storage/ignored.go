package storage

import (
	"slices"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/chunk"
)

// ignoredSamples returns how many float samples downsampling has left out of the windows of a series. A window does not know
// the timestamps between its first and last sample, so of two windows that overlap only the one with more samples is kept.
// in must be sorted by MinT.
func ignoredSamples(in, out []chunk.Chunk) (int64, error) {
	if !chunk.AnyOverlap(in) || !slices.ContainsFunc(in, isWindows) {
		return 0, nil
	}
	before, err := floatSamples(in)
	if err != nil {
		return 0, err
	}
	after, err := floatSamples(out)
	return max(before-after, 0), err
}

func isWindows(c chunk.Chunk) bool { return c.Enc == chunk.Windows }

// floatSamples counts the samples that are in windows or could be, without stale markers.
func floatSamples(chunks []chunk.Chunk) (n int64, err error) {
	var (
		windows []chunk.Window
		times   []int64
		values  []float64
	)
	for _, c := range chunks {
		switch c.Enc {
		case chunk.Windows:
			if windows, err = chunk.AppendWindows(windows[:0], c); err != nil {
				return 0, err
			}
			for i := range windows {
				n += int64(windows[i].Count)
			}
		case chunk.XOR, chunk.Decimal, chunk.Raw:
			if times, values, err = chunk.Decode(times[:0], values[:0], c); err != nil {
				return 0, err
			}
			for _, v := range values {
				if !value.IsStaleNaN(v) {
					n++
				}
			}
		}
	}
	return n, nil
}

// countingGivenUp returns a finisher that adds to givenUp the samples that finish leaves out, unless they look like a repeat.
func countingGivenUp(finish finisher, width int64, givenUp *int64) finisher {
	return func(s chunk.Series) (out, days []chunk.Chunk, err error) {
		if out, days, err = finish(s); err != nil {
			return nil, nil, err
		}
		n, err := chunk.GivenUp(s.Chunks, out, width)
		if n > 0 {
			atomic.AddInt64(givenUp, n)
		}
		return out, days, err
	}
}
