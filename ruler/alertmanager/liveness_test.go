package alertmanager

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

func TestLeftoverStepBarelyDelaysATakeover(t *testing.T) {
	var l liveness
	takeoverAfter := func(step uint64, leader byte, second int64) int64 {
		l.observe(state.Dispatcher{Node: "a", Term: 1, Step: step}, placement.NodeID{leader}, time.Unix(second, 0))
		return l.since.Add(takeoverTimeout).Unix()
	}
	require.EqualValues(t, 8, takeoverAfter(1, 1, 0))
	require.EqualValues(t, 10, takeoverAfter(2, 2, 7), "committed by a new leader")
	require.EqualValues(t, 17, takeoverAfter(3, 2, 9), "the dispatcher lives")
	require.EqualValues(t, 17, takeoverAfter(4, 3, 11), "an election never brings it forward")
}
