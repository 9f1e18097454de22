package ingest

import (
	"math"

	"github.com/barograph-db/barograph/storage/series"
)

// dropSuperseded removes from the frame the samples that must not be stored out of order, if their series has a newer sample
// in the storage or earlier in the frame. These are the floats of runs with InOrderOnly, and the zeros at start timestamps.
//
// The coordinator decides this once, from its own replica, and replicates only the result. If each replica decided for itself,
// the result would depend on the order in which it receives writes and hints, and repair would spread a sample that only one
// of them has accepted.
func (w *Writer) dropSuperseded(b *Batch, s *scratch) {
	f, o := &s.frame, &s.own
	newest := w.newestStored(b, s)
	// keeps reports whether the next element of the frame is stored.
	keeps := func(from runIndex, t int64, marked bool) bool {
		ref := s.refs[from.run()]
		last, ok := newest[ref]
		switch {
		case !ok:
			return true
		// A stale marker with the newest timestamp may be a retry that some replicas lack, and it never replaces a value.
		case marked && t < last, !from.counts() && t <= last:
			w.metrics.superseded.Inc()
			return false
		}
		newest[ref] = max(last, t)
		return true
	}
	n := 0
	for j, from := range o.histograms[:len(f.Histograms)] { // They come first, since a float is their stale marker, too.
		if keeps(from, f.Histograms[j].T, false) {
			f.Histograms[n], o.histograms[n] = f.Histograms[j], from
			n++
		}
	}
	clear(f.Histograms[n:])
	f.Histograms, o.histograms = f.Histograms[:n], o.histograms[:n]
	if o.plain {
		return
	}
	n = 0
	for j, from := range o.floats {
		if keeps(from, f.Times[j], b.Runs[from.run()].InOrderOnly) {
			f.Refs[n], f.Times[n], f.Values[n], o.floats[n] = f.Refs[j], f.Times[j], f.Values[j], from
			if len(f.Starts) > 0 {
				f.Starts[n] = f.Starts[j]
			}
			n++
		}
	}
	f.Refs, f.Times, f.Values, o.floats = f.Refs[:n], f.Times[:n], f.Values[:n], o.floats[:n]
	f.Starts = f.Starts[:min(n, len(f.Starts))]
}

// newestStored returns the newest stored timestamp of each series that has a sample that must be in order.
func (w *Writer) newestStored(b *Batch, s *scratch) map[series.Ref]int64 {
	newest := make(map[series.Ref]int64, len(s.own.inOrder))
	var set series.Labels
	for _, i := range s.own.inOrder {
		ref := s.refs[i]
		if _, ok := newest[ref]; ok {
			continue
		}
		newest[ref] = math.MinInt64
		if why, _ := w.readLabels(b, s, int(i), LabelLimits{}); why == 0 {
			set = appendLabels(set[:0], s.miss.pairs)
			stored := set
			if s.rules != nil {
				if changed, _ := s.rules.Apply(set, &s.memory); changed != nil {
					stored = changed
				}
			}
			newest[ref] = w.opts.Newest(stored)
		}
	}
	return newest
}
