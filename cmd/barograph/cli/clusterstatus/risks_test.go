package clusterstatus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
)

func TestDrainRisk(t *testing.T) {
	inZones := func(zones ...string) *cluster.Status {
		s := &cluster.Status{Cluster: "prod", ReplicationFactor: 3}
		for _, zone := range zones {
			s.Nodes = append(s.Nodes, cluster.NodeStatus{Name: "other", Zone: zone, State: "active"})
		}
		s.Nodes[0].Name = "n1"
		return s
	}
	require.Contains(t, DrainRisk(inZones("", "", ""), "n1"), "only 2 of 3 replicas. Stopping another node will then stop writes")
	require.Contains(t, DrainRisk(inZones("a", "b", "b", "c"), "n1"), "the last node in its zone")
	require.Empty(t, DrainRisk(inZones("a", "a", "b", "c"), "n1"))
	require.Empty(t, DrainRisk(inZones("", "", "", ""), "n1"))
	require.Empty(t, DrainRisk(inZones("", "", ""), "unknown"))
}

func TestDemotionRisk(t *testing.T) {
	now := time.Now()
	require.Contains(t, DemotionRisk(&cluster.StandbyStatus{Promoted: now}), "no site will accept writes")
	require.NotEmpty(t, DemotionRisk(&cluster.StandbyStatus{Promoted: now, Sites: []sitestatus.OtherSite{{Primary: true, Drill: true}}}))
	require.Empty(t, DemotionRisk(&cluster.StandbyStatus{Promoted: now, Sites: []sitestatus.OtherSite{{Primary: true}}}))
	require.Empty(t, DemotionRisk(&cluster.StandbyStatus{Promoted: now, Drill: true}))
	require.Empty(t, DemotionRisk(&cluster.StandbyStatus{Phase: "catching-up"}))
}
