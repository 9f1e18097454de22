package problems

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
)

func TestCommandsOfARescueSnapshot(t *testing.T) {
	describe := func(dir string) Problem {
		return rescueSnapshot.describe(nil, &cluster.NodeStatus{Name: "n3"}, dir)
	}

	const quoted = "'/my data/snapshots/20270104T040000Z-0123456789abcdef'"
	p := describe("/my data/snapshots/20270104T040000Z-0123456789abcdef")
	require.Equal(t, "barograph import --url="+address+" "+quoted+" && rm -r "+quoted, p.Command)
	require.Contains(t, p.Mend, "run only rm -r "+quoted)
	require.Contains(t, p.Mend, "can bring back series that were deleted")

	for _, shortened := range []string{"/data/…", "/data/snapshots/…", "/data/snapshots/20270104T04…"} {
		p := describe(shortened)
		require.Empty(t, p.Command)
		require.NotContains(t, p.Mend, "rm ")
	}
}
