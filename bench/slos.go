package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/bench/slo"
	"github.com/barograph-db/barograph/bench/workload"
)

// sloOptions are the flags of the command "slos".
type sloOptions struct {
	instances int
	details   bool
}

// sloRun is one run of the command "slos".
type sloRun struct {
	comparison
	fleet *slo.Fleet
}

// runSLOs repeats rules at advancing times, as a ruler does, on servers with their default caches.
func (c *config) runSLOs(ctx context.Context, out io.Writer, layouts []layout, span time.Duration, options sloOptions) (err error) {
	const ruleInterval = 15 * time.Second
	span = cmp.Or(span, 29*oneDay)
	if options.instances < 1 || span < oneDay {
		return errors.New("-instances must be at least 1, and -span at least 24h")
	}

	r := &sloRun{fleet: slo.New(options.instances, span.Truncate(slo.Interval), time.Now().Add(-slo.Interval), c.seed)}
	for _, family := range slo.Families() {
		r.queries = append(r.queries, family.Queries...)
	}
	r.vary = func(q workload.Query, round int) (workload.Query, time.Time) {
		q.Expr = strings.ReplaceAll(q.Expr, slo.Round, strconv.Itoa(round))
		return q, r.fleet.End.Add(time.Duration(round-c.repeat) * ruleInterval)
	}

	if r.databases, err = databasesOf(c.withBaseline(), layouts); err != nil {
		return err
	}
	for _, db := range r.databases {
		db.target, db.drawsAnew = withDefaultCaches(db.target), true
	}
	if db := r.find("prometheus", standalone); db != nil && strings.HasPrefix(version(ctx, db.target), "2.") {
		return errors.New("anchored and smoothed ranges need Prometheus 3; install that, or leave it out of -targets")
	}

	dir, err := os.MkdirTemp(c.dir, "slos-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer r.kill()
	if err := r.start(ctx, dir); err != nil {
		return err
	}
	r.end = r.fleet.End
	if err := r.load(ctx, "slos", r.fleet.Start, r.fleet.Recent, r.write); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	if err := r.run(ctx, "slos", c.repeat); err != nil {
		return err
	}

	fmt.Fprintf(out, "\nslos: %d instances over %.0f days.\n\n", options.instances, span.Hours()/24)
	r.table().print(out)
	r.printFailures(out)
	if options.details {
		r.printDetails(out)
	}
	return r.check(true)
}

// withDefaultCaches turns on the result cache of a target, and lets Barograph keep four weeks and a day.
func withDefaultCaches(t target) target {
	plain, isBarograph := t.args, t.isBarograph()
	t.query = nil
	t.args = func(dir, addr string) ([]string, error) {
		args, err := plain(dir, addr)
		if isBarograph {
			args = append(slices.DeleteFunc(args, func(arg string) bool { return arg == noResultCache }), "--storage.retention=90d")
		}
		return args, err
	}
	return t
}

// write sends each request to all databases, and to the nodes of a cluster in turn.
func (r *sloRun) write(ctx context.Context, from, to time.Time) error {
	turn := 0
	for body, err := range r.fleet.Requests(from, to) {
		if err != nil {
			return err
		}
		turn++
		if err := r.concurrently(func(db *database) error { return push(ctx, db.nodes[turn%len(db.nodes)], body) }); err != nil {
			return err
		}
	}
	return nil
}

func (r *sloRun) table() *figureTable {
	table := r.newTable()
	for _, family := range slo.Families() {
		r.addCosts(table, family.Name, family.Goal, r.answeredWhere(func(q workload.Query) bool { return slices.Contains(family.Queries, q) }))
	}
	for _, pair := range slo.Extended {
		for _, db := range r.databases {
			if db.target.isBarograph() {
				table.set(pair[0]+", ratio to the plain function", "≤ 1.5", db.String(), figure(db.millis(r.named(pair[0])...)/db.millis(r.named(pair[1])...)))
			}
		}
	}
	r.addOutcomes(table)
	return table
}
