package upgrade

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
)

func TestVersionAtStart(t *testing.T) {
	const (
		unchanged = "unchanged"
		raised    = "raised"
		stopAll   = "stop all nodes"
		confirm   = "start this node with"
	)
	member := func(version uint8) Start {
		s := Start{HasIdentity: true, HasPlacement: true, Cluster: "prod"}
		if version != 0 {
			s.Saved = protocol.Cached{Cluster: "prod", Version: version}
		}
		return s
	}
	standalone := func(version uint8) Start {
		return Start{HasIdentity: true, RanStandalone: true, Saved: protocol.Cached{Version: version}}
	}
	const old = protocol.Oldest - 1

	for name, c := range map[string]struct {
		start  Start
		change func(*Start)
		want   string
	}{
		"finalized member":            {member(protocol.Oldest), nil, unchanged},
		"member without version":      {member(0), func(s *Start) { s.HasChecksum = true }, unchanged},
		"member killed on finalizing": {member(old), func(s *Start) { s.HasChecksum = true }, unchanged},
		"old member":                  {member(old), nil, stopAll},
		"member of 0.4.0":             {member(0), nil, stopAll},
		"member without placement":    {member(old), func(s *Start) { s.HasPlacement = false }, stopAll},
		"member without its flags":    {member(0), func(s *Start) { s.Cluster = "" }, stopAll},
		"member that is detached":     {member(old), func(s *Start) { s.Cluster, s.Detach = "", true }, stopAll},
		"confirmed member":            {member(old), func(s *Start) { s.Confirmed = "0.9.0" }, raised},
		"confirmed for 0.8.0":         {member(old), func(s *Start) { s.Confirmed = "0.8.0" }, `(it is now "0.8.0")`},
		"new member":                  {Start{Cluster: "prod", Manual: true}, nil, unchanged},
		"member that still waits":     {Start{Cluster: "prod", Manual: true, HasIdentity: true}, nil, unchanged},

		"new standalone node":         {Start{Manual: true}, nil, raised},
		"finalized standalone node":   {standalone(protocol.Oldest), func(s *Start) { s.Manual = true }, unchanged},
		"old standalone node":         {standalone(old), nil, raised},
		"standalone node of 0.4.0":    {standalone(0), nil, raised},
		"manual":                      {standalone(old), func(s *Start) { s.Manual = true }, confirm},
		"manual without version":      {standalone(0), func(s *Start) { s.Manual = true }, confirm},
		"manual and confirmed":        {standalone(old), func(s *Start) { s.Manual, s.Confirmed = true, "0.9.0" }, raised},
		"detached long ago":           {standalone(old), func(s *Start) { s.HasPlacement = true }, raised},
		"detached, with the flag":     {standalone(old), func(s *Start) { s.HasPlacement, s.Detach = true, true }, confirm},
		"detached, and returning":     {standalone(old), func(s *Start) { s.HasPlacement, s.Cluster = true, "prod" }, stopAll},
		"standalone founds a cluster": {standalone(old), func(s *Start) { s.Cluster = "prod" }, raised},
	} {
		t.Run(name, func(t *testing.T) {
			if c.change != nil {
				c.change(&c.start)
			}
			got, err := c.start.Version()
			switch c.want {
			case unchanged:
				require.NoError(t, err)
				require.Equal(t, c.start.Saved, got)
			case raised:
				require.NoError(t, err)
				require.EqualValues(t, protocol.Oldest, got.Version)
				require.Equal(t, c.start.Saved, got.OfFiles())
			default:
				require.ErrorContains(t, err, c.want)
				require.ErrorContains(t, err, "barograph cluster finalize")
				require.ErrorContains(t, err, "BAROGRAPH_CONFIRM_UPGRADE=0.9.0")
			}
		})
	}
}
