package chunk

import "slices"

// AppendLatest is Decode of a Windows chunk for an instant selector. It appends only the samples and stale markers that
// are the last one at or before one of the times, which must be sorted.
func AppendLatest(ts []int64, vs []float64, c Chunk, times []int64) ([]int64, []float64, error) {
	if c.Enc != Windows {
		return ts, vs, corruptf("encoding %v in place of windows", c.Enc)
	}
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	if err := f.unfold(c, needLasts); err != nil {
		return ts, vs, err
	}

	skipped, _ := slices.BinarySearch(times, c.MinT)
	passed, window := 0, 0 // timestamps and windows
	for _, t := range times[skipped:] {
		if passed == len(f.held) {
			break
		}
		n := countUpTo(f.held[passed:], t)
		if n == 0 {
			continue
		}
		passed += n
		at := passed - 1
		window += countUpTo(f.places[window:], int32(at<<1|1))

		first, last := -1, -1
		if window > 0 {
			first, last = f.bounds(window - 1)
		}
		v := staleMark
		switch at {
		case last:
			v = unscaled(f.last[window-1], f.scale)
		case first: // Only a time inside a window needs the column of first values.
			if len(f.first) == 0 {
				if err := f.unfold(c, needValues); err != nil {
					return ts, vs, err
				}
			}
			v = unscaled(f.first[window-1], f.scale)
		}
		ts, vs = append(ts, f.held[at]), append(vs, v)
	}
	return ts, vs, nil
}

// countUpTo returns how many of some ascending integers are at most limit. Its cost follows the logarithm of the result.
func countUpTo[T int32 | int64](xs []T, limit T) int {
	n, stride := 0, 1
	for ; n+stride <= len(xs) && xs[n+stride-1] <= limit; stride *= 2 {
		n += stride
	}
	for stride /= 2; stride > 0; stride /= 2 {
		if n+stride <= len(xs) && xs[n+stride-1] <= limit {
			n += stride
		}
	}
	return n
}
