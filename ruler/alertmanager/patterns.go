package alertmanager

import (
	"maps"
	"slices"
	"sync"
	"weak"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/series"
)

// patterns lets the boards of a node share the compiled matchers of silences, which are far larger than their texts. The zero
// value is ready, and safe for concurrent use.
type patterns struct {
	mu struct {
		sync.Mutex
		byID map[string]weak.Pointer[compiled]
		// pruneAt is the size at which the entries that no board uses any more are removed.
		pruneAt int
	}
}

// compiled has the matchers of a silence. They are compiled when they are first needed.
type compiled struct {
	kept     []series.KeptMatcher
	once     sync.Once
	matchers []*labels.Matcher
}

func (p *patterns) of(s *state.Silence) *compiled {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.mu.byID[s.ID].Value(); c != nil && slices.Equal(c.kept, s.Matchers) {
		return c
	}

	if p.mu.byID == nil {
		p.mu.byID = map[string]weak.Pointer[compiled]{}
	}
	if len(p.mu.byID) > p.mu.pruneAt {
		maps.DeleteFunc(p.mu.byID, func(_ string, c weak.Pointer[compiled]) bool { return c.Value() == nil })
		p.mu.pruneAt = 2 * len(p.mu.byID)
	}
	c := &compiled{kept: s.Matchers}
	p.mu.byID[s.ID] = weak.Make(c)
	return c
}

func (c *compiled) matches(ls model.LabelSet) bool {
	// An invalid silence, which only an import can bring, gets no matchers and so mutes nothing.
	c.once.Do(func() { c.matchers, _ = series.RestoreMatchers(c.kept) })
	return len(c.matchers) > 0 && matches(c.matchers, ls)
}
