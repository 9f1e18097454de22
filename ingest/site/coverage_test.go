package site

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

func TestAtMostOneSiteDefers(t *testing.T) {
	type state struct {
		pair    standby.Pair
		outages []Outage
	}
	restartAt := func(at time.Duration) state {
		span := series.Span{Mint: at.Milliseconds(), Maxt: (at + 20*time.Second).Milliseconds()}
		return state{standby.Pair{Since: 1}, []Outage{{Span: span}}}
	}
	defers := func(own, other state) bool {
		until := unfilledUntil(standby.Cursor{Site: standby.Site{Pair: other.pair}}, other.outages)
		return hasLastHole(&Status{Unfilled: until != 0, UnfilledUntil: until}, own.pair, own.outages)
	}

	own, givenUp := restartAt(time.Hour), restartAt(time.Hour)
	hole := givenUp.outages[0].Span
	givenUp.pair.Filled, givenUp.pair.Holes = hole.Maxt, []standby.Hole{{Outage: hole, Left: hole}}

	for name, tc := range map[string]struct {
		other                  state
		ownDefers, otherDefers bool
	}{
		"complete":            {other: state{pair: standby.Pair{Since: 1}}, ownDefers: true},
		"old history":         {other: state{pair: standby.Pair{Since: 1, History: &series.Span{Maxt: 1000}}}, ownDefers: true},
		"earlier hole":        {other: restartAt(time.Minute), ownDefers: true},
		"same hole":           {other: restartAt(time.Hour)},
		"same hole, given up": {other: givenUp},
		"later hole":          {other: restartAt(2 * time.Hour), otherDefers: true},
	} {
		require.Equal(t, tc.ownDefers, defers(own, tc.other), name)
		require.Equal(t, tc.otherDefers, defers(tc.other, own), name)
	}
	require.False(t, hasLastHole(&Status{Unfilled: true}, own.pair, own.outages), "release 0.5.0 does not say what it lacks")
}
