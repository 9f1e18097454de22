package problems

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/discover"
)

func TestFailingDiscoveries(t *testing.T) {
	n := newFakeNode(t)
	for i := range maxDiscoveryFailures + 5 {
		n.parts.discoveryFailures = append(n.parts.discoveryFailures, discover.Failure{Job: fmt.Sprint("job", i), Mechanism: "dns", Reason: "timeout"})
	}
	k := three()
	k.Status.Nodes[1].Conditions = n.conditions(now)
	k.Status.Nodes[2].Conditions = n.conditions(now)

	list := List(k)
	require.Len(t, list, maxDiscoveryFailures)
	require.Equal(t, `Service discovery (dns) for the job "job0" fails on n2 and n3: timeout. Known targets stay in use, but changes are missed.`, list[0].Text)
	require.Contains(t, list[len(list)-1].Text, "omits 5 more")

	k.Status.Nodes[2].Health = "dead"
	require.Contains(t, text(List(k)), "fails on n2: timeout")
}

func TestInvalidTargetsAreOneProblem(t *testing.T) {
	k := three()
	k.Status.Nodes[1].Conditions = []Condition{{ID: targetsInvalid.id, Count: 1, Text: `job "web": the target has no address`}}
	k.Status.Nodes[2].Conditions = []Condition{{ID: targetsInvalid.id, Count: 2, Text: `job "db": the target has no address`}}
	list := List(k)
	require.Len(t, list, 1)
	require.Equal(t, `2 discovered targets are invalid, and are not scraped. The first belongs to the job "db": the target has no address.`, list[0].Text)

	k.Status.Nodes[2].Health = "dead"
	require.Contains(t, text(List(k)), `A discovered target is invalid, and is not scraped. It belongs to the job "web"`)
}
