package chunk

import "slices"

// TimeRange is a range of time (Begin, End] in milliseconds.
type TimeRange struct{ Begin, End int64 }

// AppendEnds is AppendWindows for functions that need the first and the last value, the number of samples and the resets of a range.
// The windows have nothing else. Those within one of the stretches are joined to one, and those that touch none are left out. The
// stretches are sorted and don't overlap. It also returns the least mean distance of the samples in a window, infinite if none has
// several.
func AppendEnds(dst []Window, c Chunk, stretches []TimeRange) (_ []Window, spacing float64, err error) {
	return appendStretches(dst, c, stretches, needEnds)
}

// AppendExtremes is AppendEnds with the least and the greatest value in place of the resets.
func AppendExtremes(dst []Window, c Chunk, stretches []TimeRange) (_ []Window, spacing float64, err error) {
	return appendStretches(dst, c, stretches, needExtremes)
}

func appendStretches(dst []Window, c Chunk, stretches []TimeRange, need need) (_ []Window, spacing float64, err error) {
	f := downsamplers.Get().(*downsampler)
	defer downsamplers.Put(f)
	if c.Enc != Windows {
		return dst, 0, corruptf("encoding %v in place of windows", c.Enc)
	}
	if err := f.unfold(c, need); err != nil {
		return dst, 0, err
	}
	e := ends{windowColumns: &f.windowColumns, need: need, dst: dst}
	at := 0
	for i := 0; i < len(f.places); {
		first, last := f.bounds(i)
		from, to := f.held[first], f.held[last]
		for at < len(stretches) && stretches[at].End < from {
			at++
		}
		if at == len(stretches) {
			break
		}
		n := 1
		if s := stretches[at]; s.Begin < from && to <= s.End {
			n = f.upTo(i, s.End)
		} else if to <= s.Begin {
			i += f.upTo(i, s.Begin)
			continue
		}
		e.join(i, i+n)
		i += n
	}
	return e.dst, f.closest, nil
}

// ends makes windows of folded ones.
type ends struct {
	*windowColumns
	need   need
	dst    []Window
	drops  []float64 // of all windows made
	passed int       // windows before the next one whose drops are looked for
	read   int       // their drops
}

// join appends the window of some that follow each other.
func (e *ends) join(from, to int) {
	first, _ := e.bounds(from)
	_, last := e.bounds(to - 1)
	w := Window{
		FirstT: e.held[first], LastT: e.held[last], First: unscaled(e.first[from], e.scale), Last: unscaled(e.last[to-1], e.scale),
	}
	for _, n := range e.counts[from:to] {
		w.Count += int32(n)
	}
	if e.need == needExtremes {
		e.joinExtremes(&w, from, to)
	} else {
		e.joinResets(&w, from, to)
	}
	e.dst = append(e.dst, w)
}

func (e *ends) joinExtremes(w *Window, from, to int) {
	if e.scale != bitsScale {
		w.Least, w.Most = unscaled(slices.Min(e.least[from:to]), e.scale), unscaled(slices.Max(e.most[from:to]), e.scale)
		return
	}
	w.Least, w.Most = floatOf(e.least[from]), floatOf(e.most[from])
	for i := from + 1; i < to; i++ {
		w.Least, w.Most = least(w.Least, floatOf(e.least[i])), most(w.Most, floatOf(e.most[i]))
	}
}

func (e *ends) joinResets(w *Window, from, to int) {
	own, between := int64(0), int64(0)
	if e.scale == bitsScale {
		for i := from + 1; i < to; i++ {
			if floatOf(e.first[i]) < floatOf(e.last[i-1]) {
				between++
			}
		}
	} else {
		for i, x := range e.first[from+1 : to] {
			between += int64(uint64(x-e.last[from+i]) >> 63)
		}
	}
	if !e.dropped || len(e.windowColumns.drops) > 0 {
		for _, n := range e.resets[from:to] {
			own += n
		}
	}
	if w.Resets = int32(own + between); own > 0 && e.dropped || own == 0 && between > 0 {
		w.Drops = e.dropsOf(from, to)
	}
}

// dropsOf returns the values before each reset, in order.
func (e *ends) dropsOf(from, to int) []float64 {
	begin := len(e.drops)
	for _, n := range e.resets[e.passed:from] {
		e.read += int(n)
	}
	e.passed = to
	for i := from; i < to; i++ {
		if i > from {
			if before := unscaled(e.last[i-1], e.scale); unscaled(e.first[i], e.scale) < before {
				e.drops = append(e.drops, before)
			}
		}
		for range e.resets[i] {
			e.drops = append(e.drops, unscaled(e.windowColumns.drops[e.read], e.scale))
			e.read++
		}
	}
	return e.drops[begin:len(e.drops):len(e.drops)]
}

// upTo returns how many windows from one on end up to a time. The first one does.
func (f *windowColumns) upTo(from int, end int64) int {
	n, step, grows := 1, 1, true
	for step > 0 {
		fits := false
		if i := from + n + step - 1; i < len(f.places) {
			_, last := f.bounds(i)
			fits = f.held[last] <= end
		}
		if fits {
			n += step
		} else {
			grows = false
		}
		if grows {
			step *= 2
		} else {
			step /= 2
		}
	}
	return n
}
