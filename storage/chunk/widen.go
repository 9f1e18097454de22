package chunk

import "math"

// widenChunks is downsampleChunks to wider windows, for chunks that are downsampled to a width already. Where it can, it widens the
// columns of each chunk, so that only the few wide windows have to be converted to floats and joined.
func (f *downsampler) widenChunks(chunks []Chunk, width, wider int64) ([]Chunk, error) {
	if !separateWindows(chunks, width) || !validWidth(wider) || wider < width {
		return f.downsampleChunks(nil, chunks, wider)
	}

	f.windows = f.windows[:0]
	defer func() { clear(f.windows) }()
	for _, c := range chunks {
		err := f.unfold(c, needAll)
		if err != nil {
			return nil, err
		}
		if !c.PackedStarts() && f.widen(&f.whole, wider) {
			widened := f.close(nil, &f.whole)
			if len(chunks) == 1 {
				return widened, nil
			}
			c = widened[0]
		}

		f.windows, err = AppendWindows(f.windows, c)
		if err != nil {
			return nil, err
		}
	}
	return encodeWindows(nil, joinWindows(f.windows, wider), wider), nil
}

// widen fills wide with the windows of a larger width that these make up. It reports whether it can: windows with stale markers
// and with values that are no decimal numbers have to be joined one by one.
func (f *windowColumns) widen(wide *windowColumns, width int64) bool {
	if len(f.marks) > 0 || f.scale == bitsScale || !summableInts(f.sums, len(f.sums)) {
		return false
	}
	wide.reset(width)
	wide.scale, wide.dropped = f.scale, f.dropped
	span, gaps, drops, last := int64(0), int64(0), f.drops, 0
	end := func() {
		n := len(wide.counts) - 1
		if n < 0 {
			return
		}
		if first := wide.held[len(wide.held)-1]; wide.counts[n] > 1 {
			wide.held = append(wide.held, f.held[last])
			span, gaps = span+f.held[last]-first, gaps+wide.counts[n]-1
		}
	}
	w := spans{held: f.held, width: f.width}
	for i, until := 0, int64(math.MinInt64); i < len(f.counts); i++ {
		first, to := w.next()
		if f.held[first] > until {
			end()
			until = WindowEnd(f.held[first], width)
			wide.held = append(wide.held, f.held[first])
			wide.add(f.first[i], f.last[i], f.least[i], f.most[i], f.sums[i], f.counts[i], f.changes[i], f.resets[i])
		} else {
			n := len(wide.counts) - 1
			if before := wide.last[n]; f.first[i] != before {
				wide.changes[n]++
				if f.first[i] < before {
					wide.resets[n]++
					wide.drops = append(wide.drops, before)
				}
			}
			wide.last[n], wide.sums[n] = f.last[i], wide.sums[n]+f.sums[i]
			wide.least[n], wide.most[n] = min(wide.least[n], f.least[i]), max(wide.most[n], f.most[i])
			wide.counts[n] += f.counts[i]
			wide.changes[n] += f.changes[i]
			wide.resets[n] += f.resets[i]
		}
		if f.dropped {
			wide.drops, drops = append(wide.drops, drops[:f.resets[i]]...), drops[f.resets[i]:]
		}
		last = to
	}
	end()
	if gaps > 0 {
		wide.spacing = (span + gaps/2) / gaps
	}
	if !wide.dropped || len(wide.drops) > maxDrops(len(wide.counts), width) {
		wide.dropped, wide.drops = false, wide.drops[:0]
	}
	return true
}
