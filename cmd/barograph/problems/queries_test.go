package problems

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/querier"
)

func TestWaitingQueriesNameTheTopConsumer(t *testing.T) {
	k := three()
	top := describeConsumer(querier.QueryKey{User: "grafana", Dashboard: "plan\x1b[2J"})
	k.Status.Nodes[1].Conditions = []cluster.HealthCondition{{ID: queriesWait.id, Text: top, Count: 40}}
	require.Contains(t, List(k)[0].Text, `Waiting now: 40. The top consumer is the dashboard "plan\x1b[2J", with the user "grafana".`)
}
