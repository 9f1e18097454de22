package deletions

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

func TestListWaitsForLostNodes(t *testing.T) {
	const doneByLost, doneByOthers = 2, 7
	holder, empty := node(3), node(4)
	joined, err := newNodes(t).placement.Join(placement.Node{ID: empty, Name: "d", Weight: 1})
	require.NoError(t, err)
	short := []Deletion{Everything(doneByOthers)}
	long := slices.Repeat(short, MaxPending/2)
	large := []Deletion{{What: make([]byte, MaxBytes/2)}}

	for name, c := range map[string]struct {
		lost    placement.NodeID
		pending []Deletion
		want    uint64
	}{
		"with replicas":                {holder, short, doneByLost},
		"with replicas, long list":     {holder, long, doneByLost},
		"without replicas":             {empty, short, doneByLost},
		"without replicas, long list":  {empty, long, doneByOthers},
		"without replicas, large list": {empty, large, doneByOthers},
	} {
		p, err := joined.Lose(c.lost)
		require.NoError(t, err)
		done := func(id placement.NodeID) uint64 {
			if id == c.lost {
				return doneByLost
			}
			return doneByOthers
		}
		require.Equal(t, c.want, forgettable(p, c.pending, done), name)
	}
}
