package querier

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/storage/series"
)

// knownSelectors has what is known about the selectors of a query, by the pointer to their first matcher. promql only passes
// the matchers of a selector. Since the pointer is the key, no text of a query can refer to another selector.
type knownSelectors map[*labels.Matcher]*known

// known has information about a selector from before promql reads its series.
type known struct {
	// computed is the result that the selector replaces.
	computed *eval.Result
	// selected has series that were read for a part which could not be evaluated over columns. They are used only once.
	selected *selected
	// weight is the memory that promql will need per series.
	weight *weight
	// reading is at which times promql evaluates the selector.
	reading *reading
	// deltas says that promql has read a series of deltas, whose mark is hidden.
	deltas bool
}

// readDeltas reports whether promql has read a series of deltas.
func (s knownSelectors) readDeltas() bool {
	for _, k := range s {
		if k.deltas {
			return true
		}
	}
	return false
}

// hide returns the labels of a series of deltas that promql reads for the selector with these matchers.
func (s knownSelectors) hide(ms []*labels.Matcher, ls series.Labels) series.Labels {
	if s == nil || len(ms) == 0 {
		return ls
	}
	s.of(ms[0]).deltas = true
	return deltas.Hide(ls)
}

// of returns what is known about a selector, and allows changes.
func (s knownSelectors) of(m *labels.Matcher) *known {
	k := s[m]
	if k == nil {
		k = &known{}
		s[m] = k
	}
	return k
}

// get returns what is known about the selector with these matchers.
func (s knownSelectors) get(ms []*labels.Matcher) known {
	if len(ms) == 0 || s[ms[0]] == nil {
		return known{}
	}
	return *s[ms[0]]
}

// forget drops the series for these matchers, because they will be read again.
func (s knownSelectors) forget(ms []*labels.Matcher) {
	if len(ms) > 0 && s[ms[0]] != nil {
		s[ms[0]].drop()
	}
}

// take returns the series for these matchers, and removes them.
func (s knownSelectors) take(ms []*labels.Matcher) *selected {
	k := s[ms[0]]
	was := k.selected
	k.selected = nil
	return was
}

func (k *known) drop() {
	if k.selected != nil {
		k.selected.drop()
		k.selected = nil
	}
}
