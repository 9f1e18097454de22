package main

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
	require.Contains(t, drainRisk(inZones("", "", ""), "n1"), "only 2 of 3 replicas. Stopping another node will then stop writes")
	require.Contains(t, drainRisk(inZones("a", "b", "b", "c"), "n1"), "the last node in its zone")
	require.Empty(t, drainRisk(inZones("a", "a", "b", "c"), "n1"))
	require.Empty(t, drainRisk(inZones("", "", "", ""), "n1"))
	require.Empty(t, drainRisk(inZones("", "", ""), "unknown"))
}

func TestDemotionRisk(t *testing.T) {
	now := time.Now()
	require.Contains(t, demotionRisk(&cluster.StandbyStatus{Promoted: now}), "no site will accept writes")
	require.NotEmpty(t, demotionRisk(&cluster.StandbyStatus{Promoted: now, Sites: []sitestatus.OtherSite{{Primary: true, Drill: true}}}))
	require.Empty(t, demotionRisk(&cluster.StandbyStatus{Promoted: now, Sites: []sitestatus.OtherSite{{Primary: true}}}))
	require.Empty(t, demotionRisk(&cluster.StandbyStatus{Promoted: now, Drill: true}))
	require.Empty(t, demotionRisk(&cluster.StandbyStatus{Phase: "catching-up"}))
}
