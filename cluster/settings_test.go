package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/vote"
)

func given[T int | time.Duration](value T) vote.Ballot {
	return vote.Ballot{Alive: true, Known: true, Value: uint64(value)}
}

var (
	omitted        = given(0)
	earlierRelease = vote.Ballot{Alive: true}
)

func TestFactorIsLoweredOnlyWhileAllNodesLive(t *testing.T) {
	const inForce = 3
	dead := vote.Ballot{Known: true, Value: inForce}
	require.Equal(t, 2, decideFactor(inForce, vote.Ballots{given(2), given(2), given(3)}))
	require.Equal(t, inForce, decideFactor(inForce, vote.Ballots{given(2), given(2), dead}))
	require.Equal(t, 4, decideFactor(inForce, vote.Ballots{given(4), given(4), dead}))
}

func TestDecideHold(t *testing.T) {
	const short, long = time.Second, time.Hour
	for name, tc := range map[string]struct {
		inForce       time.Duration
		ballots       vote.Ballots
		next, applied time.Duration
	}{
		"a new cluster":               {0, vote.Ballots{given(long), given(long), omitted}, long, long},
		"one wrong flag at the start": {0, vote.Ballots{given(short), omitted, omitted}, DefaultHold, DefaultHold},
		"the flag is removed":         {long, vote.Ballots{omitted, omitted, omitted}, long, long},
		"most nodes change it":        {long, vote.Ballots{given(short), given(short), omitted}, short, short},
		"a rollback of most nodes":    {long, vote.Ballots{given(short), earlierRelease, earlierRelease}, long, long},
		"the first upgrade, long":     {0, vote.Ballots{given(long), earlierRelease, earlierRelease}, 0, long},
		"the first upgrade, short":    {0, vote.Ballots{given(short), earlierRelease, earlierRelease}, 0, DefaultHold},
		"the second upgrade, short":   {0, vote.Ballots{given(short), given(short), earlierRelease}, 0, short},
	} {
		t.Run(name, func(t *testing.T) {
			next, applied := decideHold(uint64(tc.inForce), tc.ballots)
			require.Equal(t, tc.next, time.Duration(next))
			require.Equal(t, tc.applied, time.Duration(applied))
		})
	}
}
