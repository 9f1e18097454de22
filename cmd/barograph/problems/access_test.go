package problems

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAccess(t *testing.T) {
	k := three()
	found := func() (all []string) {
		for _, p := range List(k) {
			if p.ID == accessDiffers || p.ID == accessWithoutTLS {
				require.Equal(t, Critical, p.Severity)
				all = append(all, p.ID+" "+p.Node)
			}
		}
		return all
	}
	nodes := k.Status.Nodes
	require.Empty(t, found())

	nodes[1].AccessControl = true
	require.Equal(t, []string{"access-differs n1", "access-differs n3", "access-without-tls "}, found())

	nodes[0].AccessControl, nodes[0].ClusterTLS, nodes[1].ClusterTLS = true, true, true
	require.Equal(t, []string{"access-differs n3"}, found())

	nodes[2].Health = "dead"
	require.Empty(t, found(), "a dead node serves nobody")

	k.Standalone, k.Status.Nodes, nodes[0].ClusterTLS = true, nodes[:1], false
	require.Empty(t, found(), "a standalone node has no RPC port")
}
