package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/alecthomas/kingpin/v2"
	"github.com/alecthomas/units"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

// regroupCommand shows, starts and pauses regrouping.
type regroupCommand struct {
	*clusterClient
	start, pause bool
}

func newRegroupCommand(group *kingpin.CmdClause, c *clusterClient) command {
	r := &regroupCommand{clusterClient: c}
	clause := group.Command("regroup", "Move replicas into replica groups, so that each node shares shards with only a few others. "+
		"Without --start or --pause, only show how much data would be copied.")
	c.Register(clause)
	clause.Flag("start", "Start or resume regrouping, which continues in the background.").BoolVar(&r.start)
	clause.Flag("pause", "Pause regrouping and cancel the copies in progress.").BoolVar(&r.pause)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&c.format, "table", "json")
	return command{clause: clause, run: r.run}
}

func (r *regroupCommand) run(s cli.Streams) error {
	if r.start && r.pause {
		return errors.New("use either --start or --pause")
	}
	ctx := context.Background()
	var plan cluster.RegroupPlan
	if err := r.Do(ctx, http.MethodGet, "cluster/regroup", nil, &plan); err != nil {
		if errors.As(err, new(*cli.StandaloneError)) && r.Do(ctx, http.MethodGet, "cluster/status", nil, nil) == nil {
			return errors.New("regrouping requires that all nodes are upgraded, and this node is not")
		}
		return err
	}
	if r.format == "table" {
		if err := printRegroupPlan(s.Out, &plan); err != nil {
			return err
		}
	}
	var err error
	switch {
	case r.start:
		plan.Layout, err = "grouped", r.Do(ctx, http.MethodPost, "cluster/regroup", nil, nil)
	case r.pause:
		plan.Layout, err = "paused", r.Do(ctx, http.MethodPost, "cluster/regroup/pause", nil, nil)
	}
	if err != nil {
		return err
	}
	if r.format == "json" {
		return cli.PrintJSON(s.Out, plan)
	}
	switch {
	case plan.Replicas == 0:
	case plan.Layout == "grouped":
		_, err = fmt.Fprintf(s.Out, "\nRegrouping continues in the background. To follow it: barograph cluster status --watch%s\n", r.flags())
	case plan.Layout == "paused":
		_, err = fmt.Fprintf(s.Out, "\nRegrouping is paused. To resume it: barograph cluster regroup --start%s\n", r.flags())
	default:
		_, err = fmt.Fprintf(s.Out, "\nNothing was changed. To start: barograph cluster regroup --start%s\n", r.flags())
	}
	return err
}

// printRegroupPlan prints how much is copied, in all and to each node.
func printRegroupPlan(w io.Writer, plan *cluster.RegroupPlan) error {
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
			if free = size(n.Disk.Free); n.Disk.Free < n.Bytes {
				free += " (not enough)"
			}
		}
		fmt.Fprintf(tw, "%s\t%d\t%s\t%s\n", cli.Escape(n.Name), n.Replicas, size(n.Bytes), free)
	}
	return tw.Flush()
}

// printRegroupAdvice recommends regrouping, or says that it is paused.
func printRegroupAdvice(w io.Writer, s *cluster.Status, flags string) {
	switch {
	case s.Layout == "paused":
		fmt.Fprintf(w, "\nRegrouping is paused. To resume it:\n    $ barograph cluster regroup --start%s\n", flags)
	case s.RegroupRecommended:
		fmt.Fprintf(w, "\nRegrouping is recommended: fewer pairs of nodes would stop writes when both are down. To see how much it copies:\n"+
			"    $ barograph cluster regroup%s\n", flags)
	}
}
