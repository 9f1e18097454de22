package problems

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDuplicateNames(t *testing.T) {
	k := three()
	k.Status.Nodes[2].Name = "n2"
	require.Equal(t, []string{"warning duplicate-node-name n2"}, ids(k))
	require.Contains(t, text(List(k)), "at n2:11014 and n3:11014")

	k.Status.Nodes[2].Health = "dead"
	require.Equal(t, []string{"critical node-dead n2"}, ids(k))
}
