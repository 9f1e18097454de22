package clusterstatus

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/units"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
)

// Print prints a line about the cluster, a table of nodes, and the problems.
func Print(w io.Writer, s *cluster.Status, wrong []problems.Problem, now time.Time) error {
	fmt.Fprintf(w, "cluster %s, region %s, epoch %d: %d shards, replication factor %d\n\n",
		cli.Escape(s.Cluster), cli.Escape(s.Region), s.Epoch, s.Shards, s.ReplicationFactor)
	if s.Standby != nil {
		PrintSite(w, s, now)
		fmt.Fprintln(w)
	}
	tw := cli.AlignColumns(w)
	fmt.Fprintln(tw, "NODE\tZONE\tADDRESS\tHEALTH\tFOR\tSTATE\tRAFT\tSHARDS\tCOPYING\tVERSION\tID")
	whole := s.ClusterID != "" && s.Waits == "" && s.Leader != "" && s.Moving+s.Waiting+s.Thin+s.Unwritable+s.Unreadable == 0
	for _, n := range s.Nodes {
		raft := "follower"
		switch {
		case n.ID == s.Leader:
			raft = "leader"
		case n.Voter:
			raft = "voter"
		}
		name := n.Name
		if n.ID == s.Self {
			name += " *"
		}
		health := n.Health
		switch {
		case n.Incompatible && health == "alive":
			health = "incompatible"
		case n.State == "outside" && health != "alive" && health != "suspect": // It was removed, or never added.
			health = "gone"
			if !n.Voter {
				raft = "-"
			}
		}
		whole = whole && health != "incompatible" && len(n.Gaps) == 0 && !n.BringsSamples
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%d\t%s\t%s\n", cli.Escape(name), cli.Escape(n.Zone), n.Address,
			health, since(n.Since, now), n.State, raft, n.Replicas, n.Filling, cli.Escape(n.Software), n.ID)
	}
	if err := tw.Flush(); err != nil {
		return err
	}
	printFinalized(w, s)
	if err := printMoves(w, s); err != nil {
		return err
	}
	printGaps(w, s)
	for i := range wrong { // The node checks for problems every few seconds, so they may be older than the status.
		whole = whole && !slices.Contains([]string{"writes-fail", "queries-fail", "shards-missing", "shards-thin"}, wrong[i].ID)
	}
	switch {
	case whole:
		fmt.Fprintln(w, "\nAll shards are complete.")
	case s.Moving+s.Waiting > 0:
		fmt.Fprintf(w, "\n%d shard moves are in progress, %d are waiting\n", s.Moving, s.Waiting)
	}
	printNeededNodes(w, s)
	printProblems(w, wrong, now)
	return nil
}

// PrintStandalone is like Print, for a node without a cluster.
func PrintStandalone(w io.Writer, s *cluster.Status, wrong []problems.Problem, now time.Time) {
	if s.Standby != nil {
		PrintSite(w, s, now)
	} else {
		fmt.Fprintln(w, "This node is standalone.")
	}
	printFinalized(w, s)
	printProblems(w, wrong, now)
}

// printFinalized says that the last upgrade is finalized. If it is not, a problem has the details.
func printFinalized(w io.Writer, s *cluster.Status) {
	if u := s.Upgrade; u != nil && u.Finalized {
		fmt.Fprintf(w, "\n%s\n", cli.Escape(u.String()))
	}
}

// printProblems prints each problem with its solution.
func printProblems(w io.Writer, list []problems.Problem, now time.Time) {
	for _, p := range list {
		head := strings.ToUpper(string(p.Severity))
		if !p.Since.IsZero() {
			head += ", for " + since(p.Since, now)
		}
		fmt.Fprintf(w, "\n%s: %s\n    %s\n", head, cli.Escape(p.Text), cli.Escape(p.Mend))
		if p.Command != "" {
			fmt.Fprintf(w, "    $ %s\n", cli.Escape(p.Command))
		}
	}
}

// since returns how long ago a time was, or that it is unknown.
func since(t, now time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return now.Sub(t).Round(time.Second).String()
}

// printMoves prints a progress bar for each node that receives shards, and how much draining nodes still have.
func printMoves(w io.Writer, s *cluster.Status) error {
	tw := cli.AlignColumns(w)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if i == 0 && s.Moving+s.Waiting > 0 {
			fmt.Fprintln(w)
		}
		name := cli.Escape(n.Name)
		if n.Filling+n.Waiting > 0 {
			share := filled(n)
			fmt.Fprintf(tw, "%s\t%s\t%3.0f%%\thas %d of %d shards; %d waiting, %d being copied%s\n",
				name, bar(share), math.Floor(100*share), n.Replicas-n.Filling, n.Replicas+n.Waiting, n.Waiting, n.Filling, copyProgress(n.Copy))
		}
		if n.Leaving > 0 {
			fmt.Fprintf(tw, "%s\t\t\t%d shards to move away\n", name, n.Leaving)
		}
	}
	return tw.Flush()
}

// copyProgress describes the shards that a node is copying. It is empty until the node has reported some data.
func copyProgress(c *cluster.Filling) string {
	if c == nil || c.Bytes == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d of %d days; %s received)", c.DaysDone, c.DaysDone+c.DaysLeft, units.Base2Bytes(c.Bytes).Round(1))
}

// filled returns which part of its shards a node has. A shard that is being copied counts by the days that are copied.
func filled(n *cluster.NodeStatus) float64 {
	have := float64(n.Replicas - n.Filling)
	if c := n.Copy; c != nil && c.DaysDone+c.DaysLeft > 0 {
		have += float64(n.Filling) * float64(c.DaysDone) / float64(c.DaysDone+c.DaysLeft)
	}
	return have / float64(n.Replicas+n.Waiting)
}

func bar(share float64) string {
	const width = 30
	full := int(share * width)
	return "[" + strings.Repeat("#", full) + strings.Repeat(".", width-full) + "]"
}

// maxGapsShown is the most gaps of a node that are printed.
const maxGapsShown = 5

// printGaps prints for which times nodes lack samples, or may lack some.
func printGaps(w io.Writer, s *cluster.Status) {
	text := func(t *time.Time, never string) string {
		if t == nil {
			return never
		}
		return t.Format(time.RFC3339)
	}
	down := slices.ContainsFunc(s.Nodes, func(n cluster.NodeStatus) bool { return n.Health != "alive" && n.State != "outside" })
	first := true
	for _, n := range s.Nodes {
		for i, g := range n.Gaps {
			if down && n.Health == "alive" && g.From != nil && g.To == nil {
				continue // Every live node has this gap, since it can't ask the one that is down for hints.
			}
			if first {
				fmt.Fprintln(w)
				first = false
			}
			if i == maxGapsShown {
				fmt.Fprintf(w, "%s may lack samples in %d more time ranges\n", cli.Escape(n.Name), len(n.Gaps)-i)
				break
			}
			fmt.Fprintf(w, "%s may lack samples from %s to %s\n", cli.Escape(n.Name), text(g.From, "the beginning"), text(g.To, "now"))
		}
	}
	if !first && down {
		fmt.Fprintln(w, "This is expected while a node is down, and does not mean that samples are lost. Queries for these times read other replicas.")
	}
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

// PrintRegroupAdvice recommends regrouping, or says that it is paused.
func PrintRegroupAdvice(w io.Writer, s *cluster.Status, flags string) {
	switch {
	case s.Layout == "paused":
		fmt.Fprintf(w, "\nRegrouping is paused. To resume it:\n    $ barograph cluster regroup --start%s\n", flags)
	case s.RegroupRecommended:
		fmt.Fprintf(w, "\nRegrouping is recommended: fewer pairs of nodes would stop writes when both are down. To see how much it copies:\n"+
			"    $ barograph cluster regroup%s\n", flags)
	}
}

// PrintRegroupPlan prints how much is copied, in all and to each node.
func PrintRegroupPlan(w io.Writer, plan *cluster.RegroupPlan) error {
	if plan.Replicas == 0 {
		_, err := fmt.Fprintln(w, "The replicas are grouped: there is nothing to copy.")
		return err
	}
	size := func(bytes int64) string { return units.Base2Bytes(bytes).Round(2).String() }
	fmt.Fprintf(w, "Regrouping copies %d replicas, about %s. Afterwards %d pairs of nodes share shards, instead of %d.\n\n",
		plan.Replicas, size(plan.Bytes), plan.GroupedPairs, plan.SharingPairs)
	tw := cli.AlignColumns(w)
	fmt.Fprintln(tw, "NODE\tRECEIVES\tSIZE\tFREE DISK")
	for _, n := range plan.Nodes {
		free := "-"
		if n.Disk != nil {
			free = size(n.Disk.Free)
			if n.Disk.Free < n.Bytes {
				free += " (not enough)"
			}
		}
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\n", cli.Escape(n.Name), n.Replicas, size(n.Bytes), free)
	}
	return tw.Flush()
}
