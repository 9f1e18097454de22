package chunk

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/series"
)

// Comparison finds what one copy of a series ("theirs") adds to another ("ours"). It is reused for its memory, and is not safe
// for concurrent use.
//
// Raw samples are compared one by one. A window does not know the timestamps between its first and last sample, so what lies
// between them is compared by number: if they have more samples there, all are needed to replace the window, and otherwise none.
type Comparison struct {
	// Mint and Maxt are the time range to compare, inclusive.
	Mint, Maxt int64
	// MaxWidth protects our resolution: windows that are wider are left out where we have anything finer.
	MaxWidth int64
	// Ignored counts the samples in such windows beyond those that we have.
	Ignored int64
	// LeftOut counts what is lost if the missing chunks are added to ours.
	LeftOut

	theirs, ours Iterator
	extents      []Interval
}

// Missing returns chunks with the samples and windows of theirs that ours lack, and the samples that win over ours
// (series.Resolve). All lists are sorted by MinT. Chunks that are missing as a whole are not encoded again.
func (m *Comparison) Missing(theirs, ours []Chunk) (out []Chunk, err error) {
	m.findExtents(ours, Coarsest(theirs))
	type kind struct {
		windows bool
		width   int64
	}
	var kinds []kind
	near := map[kind][]Chunk{}
	for _, c := range theirs {
		switch {
		case c.MaxT < m.Mint || c.MinT > m.Maxt || contains(ours, c):
		case c.MinT >= m.Mint && c.MaxT <= m.Maxt && !m.touches(c):
			out = append(out, c)
		default:
			k := kind{c.Enc == Windows, c.Resolution()}
			if near[k] == nil {
				kinds = append(kinds, k)
			}
			near[k] = append(near[k], c)
		}
	}
	for _, k := range kinds {
		if k.windows {
			out, err = m.appendWindows(out, near[k], ours, k.width)
		} else {
			out, err = m.appendSamples(out, near[k], ours, k.width)
		}
		if err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(out, byMinT)
	return out, nil
}

// findExtents finds the disjoint time ranges in which windows of a width would meet our chunks.
func (m *Comparison) findExtents(ours []Chunk, width int64) {
	m.extents = m.extents[:0]
	for _, c := range ours {
		e := Interval{c.MinT, c.MaxT}.Widen(max(width, c.Resolution()))
		for n := len(m.extents); n > 0 && m.extents[n-1].MaxT >= e.MinT; n-- {
			e = Interval{min(e.MinT, m.extents[n-1].MinT), max(e.MaxT, m.extents[n-1].MaxT)}
			m.extents = m.extents[:n-1]
		}
		m.extents = append(m.extents, e)
	}
}

func (m *Comparison) touches(c Chunk) bool {
	i := sort.Search(len(m.extents), func(i int) bool { return m.extents[i].MaxT >= c.MinT })
	return i < len(m.extents) && m.extents[i].MinT <= c.MaxT
}

// contains reports whether one of the chunks is identical to c.
func contains(chunks []Chunk, c Chunk) bool {
	i, _ := slices.BinarySearchFunc(chunks, c, byMinT)
	for ; i < len(chunks) && chunks[i].MinT == c.MinT; i++ {
		if allSame([]Chunk{chunks[i], c}) {
			return true
		}
	}
	return false
}

// held describes the samples that we have in one window.
type held struct {
	width       int64
	first, last int64 // of the samples, if there are any
	count       int64
	latest      int64      // of a sample or a stale marker
	values      aggregates // of floats
}

func (h *held) add(o held) {
	switch {
	case o.count == 0:
	case h.count == 0:
		h.first, h.last, h.values = o.first, o.last, o.values
	default:
		h.addValues(o)
		h.first, h.last = min(h.first, o.first), max(h.last, o.last)
	}
	h.count, h.latest = h.count+o.count, max(h.latest, o.latest)
}

func (h *held) window() Interval { return Interval{h.latest, h.latest}.Widen(h.width) }

// heldWindows returns our windows in order. If width is not 0, raw floats count as windows of that width.
func heldWindows(ours []Chunk, width int64) (all []held, err error) {
	if ours, err = Separate(ours); err != nil {
		return nil, err
	}
	if ours, err = Settle(ours); err != nil {
		return nil, err
	}
	if ours, err = Compact(nil, ours); err != nil {
		return nil, err
	}
	var ws []Window
	for _, c := range ours {
		if c.Enc == Windows {
			ws, err = AppendWindows(ws[:0], c)
		} else if ws = ws[:0]; width > 0 {
			ws, err = windowsOfSamples(c, width)
		}
		if err != nil {
			return nil, err
		}
		own := cmp.Or(c.Width(), width)
		for i := range ws {
			all = appendHeld(all, heldWindow(&ws[i], own))
		}
	}
	return all, nil
}

// appendHeld appends h, or adds it to the last element if that is of the same window.
func appendHeld(all []held, h held) []held {
	if n := len(all); n > 0 && all[n-1].width == h.width && all[n-1].window() == h.window() {
		all[n-1].add(h)
		return all
	}
	return append(all, h)
}

// The positions of their samples relative to those that we have in the same window.
const (
	before = iota
	inside
	after
)

func (h *held) position(first, last int64) int {
	switch {
	case h.count == 0 || last < h.first:
		return before
	case first > h.last:
		return after
	}
	return inside
}

// needs returns which of their samples are needed, given those in each position. Those on both sides of ours would be
// downsampled to a window that overlaps ours. So they are taken with those between them if that can replace our window, and
// otherwise only one side is.
func (h *held) needs(theirs [3]held) [3]bool {
	both := theirs[before].count > 0 && theirs[after].count > 0
	all := theirs[inside].count > h.count || both && theirs[inside].count == h.count
	return [3]bool{before: true, inside: all, after: all || !both}
}

// appendWindows appends the missing windows of chunks that have one width.
func (m *Comparison) appendWindows(dst, theirs, ours []Chunk, width int64) ([]Chunk, error) {
	ws, err := windowsIn(nil, theirs)
	if err != nil {
		return dst, err
	}
	own, err := heldWindows(ours, width)
	if err != nil {
		return dst, err
	}
	finer, err := m.protected(ours, width)
	if err != nil {
		return dst, err
	}
	var missing []Window
	for ws = joinWindows(ws, width); len(ws) > 0; {
		window, h := heldAt(own, ws[0].FirstT, width)
		n, byPosition := 0, [3]held{}
		for ; n == 0 || n < len(ws) && ws[n].FirstT <= window.MaxT; n++ {
			byPosition[h.position(ws[n].FirstT, ws[n].LastT)].add(heldWindow(&ws[n], width))
		}
		needs := h.needs(byPosition)
		displaced := h.displaces(byPosition, needs)
		if h.isLostTo(byPosition, needs) && !anyWithin(finer, window) {
			m.Replaced++
		}
		for _, w := range ws[:n] {
			at, kept := h.position(w.FirstT, w.LastT), int64(min(w.Count, 2))
			switch {
			case w.LastT < m.Mint || w.FirstT > m.Maxt:
			case w.Count == 0 && w.LastT <= h.latest:
			case w.Count > 0 && !needs[at]:
				if displaced[at] {
					m.Displaced += kept
				}
			case anyWithin(finer, Interval{w.FirstT, w.LastT}.Widen(width)):
				m.Ignored += max(int64(w.Count)-h.count, 0)
				m.Displaced += kept
			default:
				missing = append(missing, w)
			}
		}
		ws = ws[n:]
	}
	return encodeWindows(dst, missing, width), nil
}

// heldAt returns the window that contains t, which is ours if that is wider than width, and what we have in it.
func heldAt(own []held, t, width int64) (Interval, held) {
	from := func(t int64) int { return sort.Search(len(own), func(i int) bool { return own[i].latest >= t }) }
	next := from(t)
	for _, h := range own[max(next-1, 0):min(next+1, len(own))] {
		if w := h.window(); w.MinT <= t && t <= w.MaxT {
			width = max(width, h.width)
		}
	}
	window, sum := Interval{t, t}.Widen(width), held{width: width, latest: math.MinInt64}
	for i := from(window.MinT); i < len(own) && own[i].latest <= window.MaxT; i++ {
		sum.add(own[i])
	}
	return window, sum
}

// protected returns the sorted timestamps of what we have in a finer resolution than width, if MaxWidth protects it.
func (m *Comparison) protected(ours []Chunk, width int64) ([]int64, error) {
	if width <= m.MaxWidth {
		return nil, nil
	}
	return sortedTimes(slices.DeleteFunc(slices.Clone(ours), func(c Chunk) bool { return c.Resolution() >= width }))
}

func sortedTimes(chunks []Chunk) (times []int64, err error) {
	for _, c := range chunks {
		if times, err = AllTimestamps(times, c); err != nil {
			return nil, err
		}
	}
	slices.Sort(times)
	return times, nil
}

func anyWithin(times []int64, in Interval) bool {
	i, _ := slices.BinarySearch(times, in.MinT)
	return i < len(times) && times[i] <= in.MaxT
}

// verdict says which of their floats are needed in one of our windows.
type verdict struct {
	held
	Interval
	needed, displaced [3]bool
}

// judge returns a verdict for each of our windows, in order.
func (m *Comparison) judge(theirs, ours []Chunk) ([]verdict, error) {
	if !slices.ContainsFunc(ours, func(c Chunk) bool { return c.Enc == Windows }) {
		return nil, nil
	}
	own, err := heldWindows(ours, 0)
	if err != nil {
		return nil, err
	}
	verdicts := make([]verdict, len(own))
	it := &m.theirs
	it.Reset(theirs)
	typ := it.Next()
	for i, h := range own {
		window, byPosition := h.window(), [3]held{}
		for ; typ != chunkenc.ValNone && it.AtT() <= window.MaxT; typ = it.Next() {
			if typ != chunkenc.ValFloat {
				continue
			}
			if t, v := it.At(); t >= window.MinT && !isMark(v) {
				byPosition[h.position(t, t)].add(heldSample(t, v))
			}
		}
		needed := h.needs(byPosition)
		if h.isLostTo(byPosition, needed) {
			m.Replaced++
		}
		verdicts[i] = verdict{h, window, needed, h.displaces(byPosition, needed)}
	}
	return verdicts, it.Err()
}

// thinnedAway returns the sorted timestamps of their histograms that downsampling would drop, because they lie between the first
// and the last one of our windows. Only windows that are at least as wide as theirs count.
func thinnedAway(theirs, ours []Chunk, width int64) (dropped []int64, err error) {
	ours = slices.DeleteFunc(slices.Clone(ours), func(c Chunk) bool { return c.Enc != Thinned || c.Resolution() < width })
	theirs = slices.DeleteFunc(slices.Clone(theirs), func(c Chunk) bool { _, ok := c.kind(); return !ok })
	if len(ours) == 0 || len(theirs) == 0 {
		return nil, nil
	}
	var windows []held
	for _, c := range ours {
		times, err := AllTimestamps(nil, c)
		if err != nil {
			return nil, err
		}
		for _, t := range times {
			windows = appendHeld(windows, held{width: c.Resolution(), first: t, last: t, count: 1, latest: t})
		}
	}
	slices.SortFunc(windows, func(a, b held) int { return cmp.Compare(a.first, b.first) })
	joined := windows[:0] // Our chunks may overlap.
	for _, h := range windows {
		joined = appendHeld(joined, h)
	}
	merged, err := thin(nil, JoinSorted(theirs, ours), Coarsest(ours))
	if err != nil {
		return nil, err
	}
	kept, err := sortedTimes(merged)
	if err != nil {
		return nil, err
	}
	dropped, err = sortedTimes(theirs)
	return slices.DeleteFunc(dropped, func(t int64) bool {
		i := sort.Search(len(joined), func(i int) bool { return joined[i].last >= t })
		return i == len(joined) || joined[i].first > t || anyWithin(kept, Interval{t, t})
	}), err
}

// appendSamples appends the missing samples of chunks that are all raw, or all Thinned to one width.
func (m *Comparison) appendSamples(dst, theirs, ours []Chunk, width int64) ([]Chunk, error) {
	if slices.ContainsFunc(theirs, Chunk.Summed) || slices.ContainsFunc(ours, Chunk.Summed) {
		isFloat := func(c Chunk) bool { return c.Enc.Float() }
		finer, err := m.protected(ours, width)
		if err == nil {
			dst, err = m.appendMissingSums(dst, slices.DeleteFunc(slices.Clone(theirs), isFloat), ours, func(t int64) bool {
				return m.Mint <= t && t <= m.Maxt && !anyWithin(finer, Interval{t, t}.Widen(width))
			})
		}
		if theirs = slices.DeleteFunc(slices.Clone(theirs), func(c Chunk) bool { return !isFloat(c) }); err != nil || len(theirs) == 0 {
			return dst, err
		}
	}
	verdicts, err := m.judge(theirs, ours)
	if err != nil {
		return dst, err
	}
	dropped, err := thinnedAway(theirs, ours, width)
	if err != nil {
		return dst, err
	}
	finer, err := m.protected(ours, width)
	if err != nil {
		return dst, err
	}
	m.theirs.Reset(theirs)
	m.ours.Reset(ours)
	var b Builder
	here := m.ours.Seek(max(m.Mint, theirs[0].MinT))
	for typ := m.theirs.Seek(m.Mint); typ != chunkenc.ValNone && m.theirs.AtT() <= m.Maxt; typ = m.theirs.Next() {
		t := m.theirs.AtT()
		for len(verdicts) > 0 && verdicts[0].MaxT < t {
			verdicts = verdicts[1:]
		}
		if here != chunkenc.ValNone && m.ours.AtT() < t {
			here = m.ours.Seek(t)
		}
		s, replaces := m.theirs.Sample(), false
		switch {
		case typ == chunkenc.ValFloat && len(verdicts) > 0 && verdicts[0].MinT <= t:
			v := &verdicts[0]
			at := v.position(t, t)
			if v.displaced[at] && !s.Stale() {
				m.Displaced++
			}
			if s.Stale() && t <= v.latest || !v.needed[at] {
				continue
			}
			replaces = at == inside
		case anyWithin(dropped, Interval{t, t}), anyWithin(finer, Interval{t, t}.Widen(width)):
			continue
		}
		if !replaces && here != chunkenc.ValNone && m.ours.AtT() == t {
			own := m.ours.Sample()
			order := series.CompareValues(s, own)
			if order < 0 && conflicts(s, own) {
				m.Conflicts++
			}
			if order <= 0 {
				continue
			}
		}
		if err := b.Append(s); err != nil {
			return dst, err
		}
	}
	if err := errors.Join(m.theirs.Err(), m.ours.Err()); err != nil {
		return dst, err
	}
	return appendLike(dst, b.Close(nil), theirs[max(slices.IndexFunc(theirs, Chunk.PackedStarts), 0)])
}
