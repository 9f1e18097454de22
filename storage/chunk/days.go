package chunk

import (
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Day returns the number of the day (UTC) of a timestamp. The epoch begins day 0.
func Day(t int64) int64 {
	if t < 0 {
		return (t+1)/dayMillis - 1
	}
	return t / dayMillis
}

// AppendDays appends the ascending numbers of the days on which a chunk has samples, stale markers included. No window has samples
// of two days, so downsampling does not change them.
func AppendDays(dst []int64, c Chunk) (_ []int64, err error) {
	from := len(dst)
	hasColumn := (c.Enc == Decimal || c.Enc == Windows) && c.HasTimes() && c.Samples > 1 && c.Samples <= MaxDecimalSamples
	switch {
	case Day(c.MaxT)-Day(c.MinT) <= 1:
		dst = append(dst, c.MinT, c.MaxT)
	case hasColumn:
		dst, _, err = c.appendTimes(dst)
	default:
		it := NewIterator([]Chunk{c})
		for it.Next() != chunkenc.ValNone {
			dst = append(dst, it.AtT())
		}
		err = it.Err()
	}
	if err != nil {
		return dst[:from], err
	}

	for i := from; i < len(dst); i++ {
		dst[i] = Day(dst[i])
	}
	return dst[:from+len(slices.Compact(dst[from:]))], nil
}
