package alertmanager

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

func TestAdopt(t *testing.T) {
	const here, there, rebuilt state.Hash = 100, 200, 300
	alert := state.Set{1}
	sent := state.Entry{At: 5, Firing: alert}
	shared := func(with state.Hash) state.Entry {
		return state.Entry{At: 5, Firing: alert, Shared: alert, SharedWith: with}
	}

	for name, c := range map[string]struct {
		own, theirs     state.Entry
		fires, outdated bool
		// endedThere and endedHere say that a site has sent its end after the other one had announced it.
		endedThere, endedHere bool
		reopened              bool
		known, disputed       bool
	}{
		"the other site has sent it":       {theirs: sent, fires: true, known: true},
		"this site has not seen it":        {theirs: sent},
		"the other log is outdated":        {theirs: sent, fires: true, outdated: true},
		"only this site has sent it":       {own: sent, known: true},
		"the other site has sent its end":  {own: shared(there)},
		"but this site has repeated it":    {own: shared(there), reopened: true, known: true},
		"but it still fires here":          {own: shared(there), fires: true, known: true, disputed: true},
		"it fires again after its end":     {theirs: shared(here), fires: true},
		"the other site has lost its log":  {own: shared(rebuilt), known: true},
		"this site has lost its log since": {theirs: shared(rebuilt), fires: true, known: true},
		"the other site ended it early":    {own: sent, fires: true, endedThere: true, known: true, disputed: true},
		"this site ended it early":         {theirs: sent, fires: true, endedHere: true},
	} {
		a := adoption{own: here, other: there, current: !c.outdated}
		if c.fires {
			a.firing = alert
		}
		if c.endedThere {
			a.endedThere = alert
		}
		if c.endedHere {
			a.endedHere = alert
		}
		if c.reopened {
			a.reopened = alert
		}
		next, disputed := a.adopt(&c.own, &c.theirs)
		require.Equal(t, c.known, next.Firing.Has(1), name)
		require.Equal(t, c.disputed, disputed.Has(1), name)
	}
}
