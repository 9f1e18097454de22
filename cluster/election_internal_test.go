package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFollowersTakeTurns(t *testing.T) {
	const turn = contactCheckTurn
	for _, c := range []struct {
		name            string
		elapsed         time.Duration
		rank, followers int
		want            time.Duration
	}{
		{name: "a turn that has just begun is over", followers: 2, want: 2 * turn},
		{name: "the second of two", rank: 1, followers: 2, want: turn},
		{name: "the last of four", elapsed: turn / 2, rank: 3, followers: 4, want: 2*turn + turn/2},
		{name: "a later round", elapsed: 9 * turn, rank: 2, followers: 4, want: turn},
	} {
		require.Equal(t, c.want, untilTurn(c.elapsed, c.rank, c.followers), c.name)
	}
}
