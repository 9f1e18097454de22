package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/barograph-db/barograph/bench/kube"
	"github.com/barograph-db/barograph/bench/workload"
)

// kubernetesOptions are the flags of the scenario "kubernetes".
type kubernetesOptions struct {
	pods    int
	days    uint
	folders string
	details bool
}

// runKubernetes loads all targets side by side, runs the queries and prints a report. Barograph runs in each of the layouts.
func (c *config) runKubernetes(ctx context.Context, out io.Writer, s *scenario, layouts []layout) error {
	o := c.kubernetes
	data, err := kube.New(kube.Options{Pods: o.pods, End: time.Now(), Span: s.span, History: time.Duration(o.days) * oneDay, Seed: c.seed})
	if err != nil {
		return err
	}
	r := &kubernetesRun{data: data, options: o, queries: workload.Builtin(data.Examples), end: data.End}
	if o.folders != "" {
		var skipped []string
		r.queries, skipped, err = workload.Read(strings.Split(o.folders, ","), data.Examples)
		for _, reason := range skipped {
			fmt.Fprintln(out, "- Skipped", reason)
		}
		if err != nil {
			return err
		}
	}
	if r.databases, err = databasesOf(c.withBaseline(), layouts); err != nil {
		return err
	}

	dir, err := os.MkdirTemp(c.dir, "kubernetes-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer r.kill()
	if err := r.start(ctx, dir); err != nil {
		return err
	}

	if err := r.load(ctx, "kubernetes", data.Start, data.Recent, r.write); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	if err := r.run(ctx, "kubernetes", c.repeat); err != nil {
		return err
	}
	r.print(out)
	return r.check(o.folders == "")
}

// kubernetesRun is one run of the scenario "kubernetes".
type kubernetesRun struct {
	comparison
	options kubernetesOptions
	data    *kube.Cluster
}

// write sends each request to all databases, and to the nodes of a cluster in turn.
func (r *kubernetesRun) write(ctx context.Context, from, to time.Time) error {
	turn := 0
	for body := range r.data.Requests(from, to) {
		if err := r.concurrently(func(db *database) error { return push(ctx, db.nodes[turn%len(db.nodes)], body) }); err != nil {
			return err
		}
		turn++
	}
	return nil
}

func (r *kubernetesRun) print(out io.Writer) {
	size := r.data.Size()
	fmt.Fprintf(out, "\nkubernetes: %d pods, %d series (%d active) with %d bytes of labels each, for %s until %s UTC; SLO series for %s.\n\n",
		r.options.pods, size.Series, size.Active, size.LabelBytes, r.data.End.Sub(r.data.Recent), r.data.End.UTC().Format("15:04"), r.data.End.Sub(r.data.Start))

	const goal = "≤ 0.6 on one node"
	table := r.newTable()
	r.addCosts(table, "rules", goal, r.answered(workload.Rule))
	r.addCosts(table, "dashboard queries", goal, r.answered(workload.Table, workload.Graph))
	r.addWorst(table)
	r.addOutcomes(table)
	table.print(out)
	r.printFailures(out)
	if r.options.details {
		r.printDetails(out)
	}
}
