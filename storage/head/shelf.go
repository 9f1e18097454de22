package head

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// shelf has one worker's samples of a group of frames, sorted by page and then in the order of the log. Copying them there costs
// less than reading them from their frames, where each of a page's samples may be a cache miss.
type shelf struct {
	// The worker has every workers-th page, from the one with its own number.
	worker, workers uint32
	// owned has 1 for each of these pages, and 0 for the others.
	owned []uint8

	floats frame.Frame
	// ends has for each page the position after its last float.
	ends       []uint32
	usedPages  int // those with floats
	histograms []shelvedHistogram

	ascending []uint32 // 0, 1, ...
	selected  []run
}

// run is a range of adjacent floats of one page in a frame.
type run struct{ page, from, to uint32 }

// shelvedHistogram is a histogram with its place among the floats.
type shelvedHistogram struct {
	page, before uint32
	frame        *frame.Frame
	index        int
}

// fill replaces the samples. It skips those whose page does not exist.
func (s *shelf) fill(frames []*frame.Frame, pages int) {
	for page := uint32(len(s.owned)); page < uint32(pages); page++ {
		s.owned = append(s.owned, 0)
		if page%s.workers == s.worker {
			s.owned[page] = 1
		}
	}

	// This is a counting sort. ends first counts the floats of each page, then has their start, and moves on to their end.
	s.ends = resized(s.ends, pages)
	clear(s.ends)
	hasStarts := false
	for _, f := range frames {
		for _, r := range s.selectRuns(f.Refs) {
			s.ends[r.page] += r.to - r.from
		}
		hasStarts = hasStarts || len(f.Starts) > 0
	}
	total := uint32(0)
	s.usedPages = 0
	for page, count := range s.ends {
		s.ends[page] = total
		total += count
		s.usedPages += int(min(count, 1))
	}

	s.resize(int(total), hasStarts)
	for _, f := range frames {
		s.add(f)
	}
	slices.SortStableFunc(s.histograms, func(a, b shelvedHistogram) int { return cmp.Compare(a.page, b.page) })
}

// selectRuns returns the worker's floats of a frame, valid until the next call.
func (s *shelf) selectRuns(refs []series.Ref) []run {
	s.selected = resized(s.selected, len(refs))
	selected, owned, n := s.selected, s.owned, 0
	for from := 0; from < len(refs); {
		page := refs[from].Index() / pageSeries
		to := from + 1
		for to < len(refs) && refs[to].Index()/pageSeries == page {
			to++
		}
		if int(page) < len(owned) {
			selected[n] = run{page: page, from: uint32(from), to: uint32(to)}
			n += int(owned[page]) // A branch would be unpredictable.
		}
		from = to
	}
	return selected[:n]
}

func (s *shelf) resize(floats int, hasStarts bool) {
	to := &s.floats
	to.Refs, to.Times, to.Values = resized(to.Refs, floats), resized(to.Times, floats), resized(to.Values, floats)
	to.Starts = to.Starts[:0]
	if hasStarts {
		to.Starts = resized(to.Starts, floats)
		clear(to.Starts)
	}

	s.histograms = s.histograms[:0]
	for len(s.ascending) < floats {
		s.ascending = append(s.ascending, uint32(len(s.ascending)))
	}
}

// add puts the samples of a frame behind the earlier ones of their pages.
func (s *shelf) add(f *frame.Frame) {
	refs, times, values := s.floats.Refs, s.floats.Times, s.floats.Values
	for _, r := range s.selectRuns(f.Refs) {
		at := s.ends[r.page]
		s.ends[r.page] += r.to - r.from
		if len(f.Starts) > 0 {
			copy(s.floats.Starts[at:], f.Starts[r.from:r.to])
		}
		if r.to == r.from+1 { // With scattered series, most runs are too short to pay for a call.
			refs[at], times[at], values[at] = f.Refs[r.from], f.Times[r.from], f.Values[r.from]
			continue
		}
		copy(refs[at:], f.Refs[r.from:r.to])
		copy(times[at:], f.Times[r.from:r.to])
		copy(values[at:], f.Values[r.from:r.to])
	}

	for i := range f.Histograms {
		page := f.Histograms[i].Ref.Index() / pageSeries
		if int(page) < len(s.owned) && s.owned[page] == 1 {
			s.histograms = append(s.histograms, shelvedHistogram{page: page, before: s.ends[page], frame: f, index: i})
		}
	}
}

// appendTo appends the samples to the head.
func (s *shelf) appendTo(h *Head) {
	b := h.newBatch(&s.floats)
	b.hasty = true
	b.scattered = len(s.floats.Refs) < s.usedPages*pageSeries // Otherwise most cells are in the cache.
	defer b.finish()

	from := uint32(0)
	for _, histogram := range s.histograms {
		b.floats(s.ascending[from:histogram.before])
		from = histogram.before

		b.frame = histogram.frame
		b.histogram(histogram.index)
		b.frame = &s.floats
	}
	b.floats(s.ascending[from:len(s.floats.Refs)])
}

// resized returns a slice of a length, with undefined elements. It reuses the memory of s.
func resized[T any](s []T, length int) []T { return slices.Grow(s[:0], length)[:length] }
