package problems

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInvalidTargetsAreOneProblem(t *testing.T) {
	k := three()
	k.Status.Nodes[1].Conditions = []Condition{{ID: targetsInvalid, Count: 1, Text: `job "web": the target has no address`}}
	k.Status.Nodes[2].Conditions = []Condition{{ID: targetsInvalid, Count: 2, Text: `job "db": the target has no address`}}
	list := List(k)
	require.Len(t, list, 1)
	require.Equal(t, `2 discovered targets are invalid, and are not scraped. The first belongs to the job "db": the target has no address.`, list[0].Text)

	k.Status.Nodes[2].Health = "dead"
	require.Contains(t, text(List(k)), `A discovered target is invalid, and is not scraped. It belongs to the job "web"`)
}
