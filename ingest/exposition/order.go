package exposition

import (
	"slices"
	"time"
)

// maxAhead is how far a timestamp may be in the future and still count as the newest of its series. The storage rejects
// later ones, so one wrong timestamp must not hide all that follow.
const maxAhead = int64(10 * time.Minute / time.Millisecond)

// DropOutOfOrder removes the samples whose own timestamp is older than one that their series had before, earlier in this
// text or in a previous call. Samples without a timestamp count as taken at now, and are never removed. It returns the
// number of removed samples, and the series of one of them.
//
// Such samples usually come from two series that relabelling has merged. Prometheus' storage rejects them, but ours accepts
// late samples, and a counter would seem to be reset at each scrape.
func (s *Samples) DropOutOfOrder(now int64) (dropped int, example *Series) {
	late := func(of *Series, t int64) bool {
		switch {
		case t == 0:
			of.newest = max(of.newest, now)
		case t < of.newest:
			dropped, example = dropped+1, of
			return true
		case t <= now+maxAhead:
			of.newest = t
		}
		return false
	}
	if len(s.Times) > 0 {
		s.deleteFloats(late)
	}
	s.Histograms = slices.DeleteFunc(s.Histograms, func(h Histogram) bool { return late(h.Series, h.Time) })
	return dropped, example
}

// deleteFloats removes the float samples for which del returns true. All must have an entry in Times.
func (s *Samples) deleteFloats(del func(*Series, int64) bool) {
	kept, shared := 0, true // Series is the Reader's own list, so it is copied before it is changed.
	for i, of := range s.Series {
		if del(of, s.Times[i]) {
			if shared {
				s.Series, shared = slices.Clone(s.Series), false
			}
			continue
		}
		if !shared {
			s.Series[kept], s.Values[kept], s.Times[kept] = of, s.Values[i], s.Times[i]
			if len(s.Starts) > 0 {
				s.Starts[kept] = s.Starts[i]
			}
		}
		kept++
	}
	s.Series, s.Values, s.Times, s.Starts = s.Series[:kept], s.Values[:kept], s.Times[:kept], s.Starts[:min(kept, len(s.Starts))]
}
