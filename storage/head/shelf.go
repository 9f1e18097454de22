package head

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/frame"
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
	histograms []shelvedHistogram

	ascending []uint32 // 0, 1, ...
	selected  []uint32
}

// shelvedHistogram is a histogram with its place among the floats.
type shelvedHistogram struct {
	page, before uint32
	frame        *frame.Frame
	index        int
}

// fill replaces the samples. It skips those whose page does not exist, and those that are not to be kept.
func (s *shelf) fill(frames []*replayed, pages int) {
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
		for _, i := range s.selectFloats(f) {
			s.ends[f.Refs[i].Index()/pageSeries]++
		}
		hasStarts = hasStarts || len(f.Starts) > 0
	}
	total := uint32(0)
	for page, count := range s.ends {
		s.ends[page] = total
		total += count
	}

	s.resize(int(total), hasStarts)
	for _, f := range frames {
		s.add(f)
	}
	slices.SortStableFunc(s.histograms, func(a, b shelvedHistogram) int { return cmp.Compare(a.page, b.page) })
}

// selectFloats returns the positions of the worker's floats in a frame, valid until the next call.
func (s *shelf) selectFloats(f *replayed) []uint32 {
	s.selected = resized(s.selected, len(f.Refs))
	selected, owned, n := s.selected, s.owned, 0
	for i, ref := range f.Refs {
		if page := int(ref.Index() / pageSeries); page < len(owned) {
			selected[n] = uint32(i)
			n += int(owned[page]) // A branch would be unpredictable.
		}
	}
	if f.keep != nil {
		return slices.DeleteFunc(selected[:n], func(i uint32) bool { return !f.keep(f.Times[i]) })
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
func (s *shelf) add(f *replayed) {
	to := &s.floats
	for _, i := range s.selectFloats(f) {
		end := &s.ends[f.Refs[i].Index()/pageSeries]
		at := *end
		*end++
		to.Refs[at], to.Times[at], to.Values[at] = f.Refs[i], f.Times[i], f.Values[i]
		if len(f.Starts) > 0 {
			to.Starts[at] = f.Starts[i]
		}
	}

	for i := range f.Histograms {
		h := &f.Histograms[i]
		page := h.Ref.Index() / pageSeries
		if int(page) < len(s.owned) && s.owned[page] == 1 && (f.keep == nil || f.keep(h.T)) {
			s.histograms = append(s.histograms, shelvedHistogram{page: page, before: s.ends[page], frame: &f.Frame, index: i})
		}
	}
}

// appendTo appends the samples to the head.
func (s *shelf) appendTo(h *Head) {
	b := h.newBatch(&s.floats)
	b.hasty, b.scattered = true, true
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
