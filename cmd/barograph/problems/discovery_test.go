package problems

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/discover"
)

func TestFailingDiscoveries(t *testing.T) {
	var m Monitor
	m.WatchDiscovery(func() (failures []discover.Failure) {
		for i := range maxDiscoveryFailures + 5 {
			failures = append(failures, discover.Failure{Job: fmt.Sprint("job", i), Mechanism: "dns", Reason: "timeout"})
		}
		return failures
	})
	k := three()
	k.Status.Nodes[1].Conditions = m.failingDiscoveries()
	k.Status.Nodes[2].Conditions = m.failingDiscoveries()

	list := List(k)
	require.Len(t, list, maxDiscoveryFailures)
	require.Equal(t, `Service discovery (dns) for the job "job0" fails on n2 and n3: timeout. Known targets stay in use, but changes are missed.`, list[0].Text)
	require.Contains(t, list[len(list)-1].Text, "omits 5 more")

	k.Status.Nodes[2].Health = "dead"
	require.Contains(t, text(List(k)), "fails on n2: timeout")
}
