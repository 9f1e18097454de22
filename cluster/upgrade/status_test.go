package upgrade

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
)

func TestStatus(t *testing.T) {
	a, b := placement.NodeID{1}, placement.NodeID{2}
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	tomorrow := noon.Add(24 * time.Hour)
	waiting := Status{WaitingFor: []string{"b"}}

	for name, c := range map[string]struct {
		change func(*situation)
		want   Status
	}{
		"a day after the last node": {func(*situation) {}, Status{FinalizesAt: tomorrow}},
		"not right after a start":   {func(s *situation) { s.started = tomorrow }, Status{FinalizesAt: tomorrow.Add(10 * time.Minute)}},
		"a node is down":            {func(s *situation) { s.nodes[1].Alive = false }, waiting},
		"a node has gone back":      {func(s *situation) { s.nodes[1].Protocol = protocol.Oldest }, waiting},
		"a node is still starting":  {func(s *situation) { delete(s.announcements, b) }, waiting},
		"one node has the flag":     {func(s *situation) { s.announcements[b] = announcement{Manual: true} }, Status{Manual: true}},
		"steps of all and of some": {
			func(s *situation) {
				s.announcements[a] = announcement{Since: noon, Steps: []string{"Both."}}
				s.announcements[b] = announcement{Since: noon, Steps: []string{"Both.", "One."}}
			},
			Status{FinalizesAt: tomorrow, RollbackSteps: []string{"Both.", "On b: One."}},
		},
	} {
		s := situation{
			version:       protocol.Oldest,
			target:        protocol.Current,
			nodes:         []Node{{ID: a, Name: "a", Protocol: protocol.Current, Alive: true}, {ID: b, Name: "b", Protocol: protocol.Current, Alive: true}},
			announcements: map[placement.NodeID]announcement{a: {Since: noon.Add(-time.Hour)}, b: {Since: noon}},
			started:       noon,
		}
		c.change(&s)
		c.want.Version = "0.8.0"
		require.Equal(t, c.want, s.status(), name)
	}
}

func TestStepsAreLimited(t *testing.T) {
	steps := limitSteps(slices.Repeat([]string{strings.Repeat("x", 1<<10)}, 100))
	require.Len(t, steps, 9)
	require.Contains(t, steps[8], "92 more steps")
}
