package standby

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

func (w *worker) ownDeletions() []feed.Deletion {
	if w.opts.OwnDeletions == nil {
		return nil
	}
	return w.opts.OwnDeletions()
}

// withoutDeleted returns a frame without the samples that some deletions cover. labels are by the number of the series.
func withoutDeleted(f *frame.Frame, labels []series.Labels, deletions []feed.Deletion) *frame.Frame {
	if len(deletions) == 0 {
		return f
	}
	deleted := func(ref series.Ref, t int64) bool {
		return slices.ContainsFunc(deletions, func(d feed.Deletion) bool {
			return d.Mint <= t && t <= d.Maxt && labels[ref.Index()].Matches(d.Matchers)
		})
	}

	kept := &frame.Frame{
		Histograms: slices.DeleteFunc(slices.Clone(f.Histograms), func(h frame.Histogram) bool { return deleted(h.Ref, h.T) }),
		Exemplars:  slices.DeleteFunc(slices.Clone(f.Exemplars), func(e frame.Exemplar) bool { return deleted(e.Ref, e.T) }),
		Metadata:   f.Metadata,
	}
	for i, ref := range f.Refs {
		if deleted(ref, f.Times[i]) {
			continue
		}
		kept.Refs = append(kept.Refs, ref)
		kept.Times = append(kept.Times, f.Times[i])
		kept.Values = append(kept.Values, f.Values[i])
		if len(f.Starts) > 0 {
			kept.Starts = append(kept.Starts, f.Starts[i])
		}
	}
	return kept
}
