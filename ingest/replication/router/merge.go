package router

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/frame"
)

// verdict has the answers of replicas about one element.
type verdict struct {
	against int // number of whole replicas that rejected it
	reason  frame.Reason
}

// rejected merges the rejections of all nodes with the elements of unknown and withdrawn series.
func (w *write) rejected() []frame.Rejected {
	var verdicts []verdict
	for _, t := range w.targets {
		if t.answered && t.err == nil && len(t.rejected) > 0 {
			if verdicts == nil {
				verdicts = make([]verdict, elements(w.frame))
			}
			w.addRejections(verdicts, t)
		}
	}
	if verdicts == nil && w.deal.stale == 0 && len(w.withdrawn) == 0 {
		return nil
	}
	var all []frame.Rejected
	for i, g := range w.deal.groups[:elements(w.frame)] {
		if g == none || w.withdrawn[refAt(w.frame, i)] {
			all = append(all, frame.Rejected{Index: i, Reason: frame.UnknownRef})
		} else if verdicts != nil && verdicts[i].against > 0 && verdicts[i].against == w.mu.state.Acks(g) {
			all = append(all, frame.Rejected{Index: i, Reason: verdicts[i].reason})
		}
	}
	return all
}

// addRejections adds the rejections of a node, mapping its elements to those of the caller. Of different reasons the highest one
// counts.
func (w *write) addRejections(verdicts []verdict, t *target) {
	slices.SortFunc(t.rejected, func(a, b frame.Rejected) int { return cmp.Compare(a.Index, b.Index) })
	rejected, k := t.rejected, 0
	for i := range verdicts {
		g := w.deal.groups[i]
		if g == none {
			continue
		}
		place := slices.Index(w.routes.table.Nodes(g), t.node)
		if place < 0 {
			continue
		}
		for len(rejected) > 0 && rejected[0].Index < k {
			rejected = rejected[1:]
		}
		if len(rejected) == 0 {
			return
		}
		if rejected[0].Index == k && place < w.routes.table.Whole(g) {
			verdicts[i].against++
			verdicts[i].reason = max(verdicts[i].reason, rejected[0].Reason)
		}
		k++
	}
}
