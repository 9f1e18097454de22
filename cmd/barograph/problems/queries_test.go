package problems

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/querier"
)

func TestStuckRuleGroupIsCritical(t *testing.T) {
	k := three()
	k.Status.Nodes[1].Conditions = []cluster.HealthCondition{{ID: rulesStuck, Text: "rules.yml;latency", Count: 3}}
	p := List(k)[0]
	require.Equal(t, Critical, p.Severity)
	require.Contains(t, p.Text, "the rule group rules.yml;latency on n2 is still running")
	require.Contains(t, p.Text, "Other stuck groups on this node: 2.")
}

func TestWaitingQueriesNameTheTopConsumer(t *testing.T) {
	k := three()
	top := describeConsumer(querier.QueryKey{User: "grafana", Dashboard: "plan\x1b[2J"})
	k.Status.Nodes[1].Conditions = []cluster.HealthCondition{{ID: queriesWait, Text: top, Count: 40}}
	require.Contains(t, List(k)[0].Text, `Waiting now: 40. The top consumer is the dashboard "plan\x1b[2J", with the user "grafana".`)
}
