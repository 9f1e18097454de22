package ledger

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/coverage"
)

func TestCausesKeepTheirBits(t *testing.T) {
	for bit, cause := range []coverage.Cause{"unreachable", "isolated", "lost", "dropped", "on_down_node", "copying", "region_down", "clock_disputed"} {
		covered := coverage.Lacking(coverage.Missing{Cause: cause, Mint: 10, Maxt: 20})
		require.Equal(t, Lack{Causes: 1 << bit, Mint: 10, Maxt: 20}, LackOf(covered))
		require.Equal(t, covered, LackOf(covered).Coverage())
	}
}

func TestLackTakesTheRoomOfAnError(t *testing.T) {
	largest := Lack{Causes: math.MaxUint16, Mint: math.MinInt64, Maxt: math.MinInt64, Left: true}
	require.LessOrEqual(t, len(encode(Report{Lacked: largest}))-len(encode(Report{})), shortText)

	e := Evaluated{Rules: []Report{{Lacked: largest}, {Lacked: largest, Err: "failed"}}}
	e.Clip()
	require.Equal(t, []Report{{Lacked: largest}, {Err: "failed"}}, e.Rules)
}
