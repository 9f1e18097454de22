package problems

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
)

func TestPausedRules(t *testing.T) {
	k := three()
	require.Empty(t, List(k))
	k.Paused = []string{"a/x"}
	require.Contains(t, List(k)[0].Text, `Rule group paused: its owner, "a/x", must be a user with the "rules" role.`)
	require.Contains(t, List(k)[0].Mend, "owner=a%2Fx")
	k.Paused = []string{"a", "a", "b"}
	require.Contains(t, List(k)[0].Text, `3 rule groups paused: their 2 owners, including "a", must be`)
}

func TestStuckRuleGroupIsCritical(t *testing.T) {
	k := three()
	k.Status.Nodes[1].Conditions = []cluster.HealthCondition{{ID: rulesStuck.id, Text: "rules.yml;latency", Count: 3}}
	p := List(k)[0]
	require.Equal(t, Critical, p.Severity)
	require.Contains(t, p.Text, "the rule group rules.yml;latency on n2 is still running")
	require.Contains(t, p.Text, "Other stuck groups on this node: 2.")
}
