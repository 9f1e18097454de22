package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
)

// statusBefore returns the status before a change. It is empty if the request fails, which the change then reports.
func (c *clusterClient) statusBefore() *cluster.Status {
	var s cluster.Status
	_ = c.Do(context.Background(), http.MethodGet, "status/nodes", nil, &s)
	return &s
}

// drainRisk says which redundancy the drain of a node gives up, or returns "".
func drainRisk(s *cluster.Status, node string) string {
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

// demotionRisk warns if no primary would be left.
func demotionRisk(role *cluster.StandbyStatus) string {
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

// printNeededNodes names the nodes without which writes would fail.
func printNeededNodes(w io.Writer, s *cluster.Status) {
	const maxNamed = 5
	var needed []string
	for _, n := range s.Nodes {
		if n.NeededToWrite {
			needed = append(needed, cli.Escape(n.Name))
		}
	}
	if len(needed) > maxNamed {
		needed = append(needed[:maxNamed], "some others")
	}
	if len(needed) > 0 {
		fmt.Fprintf(w, "\nStopping %s would stop writes.\n", strings.Join(needed, " or "))
	}
}
