package problems

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPausedRules(t *testing.T) {
	k := three()
	require.Empty(t, List(k))
	k.Paused = []string{"a/x"}
	require.Contains(t, List(k)[0].Text, "A rule group is paused, because the owner a/x is not")
	require.Contains(t, List(k)[0].Mend, "owner=a%2Fx")
	k.Paused = []string{"a", "a", "b"}
	require.Contains(t, List(k)[0].Text, "3 rule groups are paused, because 2 owners, among them a,")
}
