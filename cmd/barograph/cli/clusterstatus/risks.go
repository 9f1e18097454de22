package clusterstatus

import (
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
)

// DrainRisk says which redundancy the drain of a node gives up, or returns "".
func DrainRisk(s *cluster.Status, node string) string {
	var drained *cluster.NodeStatus
	others, zones := 0, map[string]bool{}
	for i, n := range s.Nodes {
		switch {
		case n.State != "active":
		case n.Name == node || n.ID == node:
			drained = &s.Nodes[i]
		default:
			others++
			zones[n.Zone] = true
		}
	}

	var risk string
	switch {
	case drained == nil || s.Cluster == "":
		return ""
	case others == 0:
		risk = fmt.Sprintf("%s is the last active node, so no other can take its shards.", node)
	case others < s.ReplicationFactor:
		risk = fmt.Sprintf("no other node can take the shards of %s, so each will have only %d of %d replicas.", node, others, s.ReplicationFactor)
	case !zones[drained.Zone] && len(zones) < min(s.ReplicationFactor, 3):
		risk = fmt.Sprintf("%s is the last node in its zone, so the failure of another zone will stop writes.", node)
	default:
		return ""
	}
	if others == 1 || others == 2 {
		risk += " Stopping another node will then stop writes."
	}
	return risk + " A reboot needs no drain. To undo a drain, run barograph cluster undrain " + problems.Quote(node)
}

// DemotionRisk warns if no primary would be left.
func DemotionRisk(role *cluster.StandbyStatus) string {
	if role == nil || role.Promoted.IsZero() || role.Drill || role.Phase != "" {
		return ""
	}
	if slices.ContainsFunc(role.Sites, func(o sitestatus.OtherSite) bool { return o.Primary && !o.Drill }) {
		return ""
	}

	consequence := "no site will accept writes or evaluate rules"
	if role.Active != nil {
		consequence = "no site will write backups"
	}
	return "this site sees no other primary, so " + consequence + " until you promote one. To switch sites, only run barograph cluster promote at the other one."
}
