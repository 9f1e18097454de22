package share

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
)

func TestYield(t *testing.T) {
	self, other := peerstest.ID(0), peerstest.ID(1)
	working := NodeState{Scrapes: true, Targets: true, Groups: true, Jobs: 1}
	otherJobs := working
	otherJobs.Jobs = 2

	for _, c := range []struct {
		name        string
		unfit       []placement.NodeID
		other, want NodeState
	}{
		{name: "fit", unfit: []placement.NodeID{other}, other: working, want: working},
		{name: "a fit node takes all", unfit: []placement.NodeID{self}, other: working, want: NodeState{Jobs: 1}},
		{name: "all are unfit", unfit: []placement.NodeID{self, other}, other: working, want: working},
		{name: "the other is stopping", unfit: []placement.NodeID{self}, want: working},
		{name: "the other has other jobs", unfit: []placement.NodeID{self}, other: otherJobs, want: NodeState{Scrapes: true, Targets: true, Jobs: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			fit := func(id placement.NodeID) bool { return !slices.Contains(c.unfit, id) }
			s := &Sharing{opts: Options{Fit: fit}, peers: peerstest.New(nil).Add()}
			got := s.yield(working, []Node{{ID: self}, {ID: other}}, map[placement.NodeID]NodeState{other: c.other})
			require.Equal(t, c.want, got)
		})
	}
}
