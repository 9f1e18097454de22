package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/bench/services"
	"github.com/barograph-db/barograph/bench/workload"
)

// servicesOptions are the flags of the command "services".
type servicesOptions struct {
	pods    int
	details bool
}

// queryFeatures are the features that change how queries are evaluated. Each gets a node of its own.
var queryFeatures = []string{"type-and-unit-labels", "promql-delayed-name-removal"}

// servicesRun is one run of the command "services".
type servicesRun struct {
	comparison
	options servicesOptions
	fleet   *services.Fleet
}

// runServices loads all targets side by side. It measures the queries while the samples are in the heads, and again after a flush.
func (c *config) runServices(ctx context.Context, out io.Writer, layouts []layout, options servicesOptions) error {
	if options.pods < 2 {
		return fmt.Errorf("invalid -pods %d: must be at least 2", options.pods)
	}
	r := &servicesRun{options: options, fleet: services.New(options.pods, time.Now(), c.seed)}
	r.end = r.fleet.End
	for _, family := range services.Families() {
		r.queries = append(r.queries, family.Queries...)
	}

	dir, err := os.MkdirTemp(c.dir, "services-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	defer r.kill()
	if err := r.startDatabases(ctx, c.withBaseline(), layouts, dir); err != nil {
		return err
	}
	if err := r.load(ctx, "services", r.fleet.Start, r.fleet.Recent, r.write); err != nil {
		return fmt.Errorf("load: %w", err)
	}

	if err := r.report(ctx, out, "in the head", c.repeat); err != nil {
		return err
	}
	if err := r.concurrently(func(db *database) error { return db.flush(ctx) }); err != nil {
		return err
	}
	return r.report(ctx, out, "after a flush", c.repeat)
}

// startDatabases starts the targets, and a node of Barograph for each of the queryFeatures.
func (r *servicesRun) startDatabases(ctx context.Context, targets []target, layouts []layout, dir string) (err error) {
	if r.databases, err = databasesOf(targets, layouts); err != nil {
		return err
	}
	if db := r.find("prometheus", standalone); db != nil && strings.HasPrefix(version(ctx, db.target), "2.") {
		return errors.New("native histograms with custom buckets need Prometheus 3; install that, or leave it out of -targets")
	}

	if db := r.find("barograph", standalone); db != nil {
		for _, feature := range queryFeatures {
			r.databases = append(r.databases, &database{target: withFeature(db.target, feature), layout: standalone, feature: feature})
		}
	}
	for _, db := range r.databases {
		if !db.speaksMetricsQL() {
			db.target = withFeature(db.target, "promql-experimental-functions")
		}
	}
	return r.start(ctx, dir)
}

func withFeature(t target, feature string) target {
	plain := t.args
	t.args = func(dir, addr string) ([]string, error) {
		args, err := plain(dir, addr)
		return append(args, "--enable-feature="+feature), err
	}
	return t
}

// write sends each request to the databases that get it, and to the nodes of a cluster in turn.
func (r *servicesRun) write(ctx context.Context, from, to time.Time) error {
	turn := 0
	for request, err := range r.fleet.Requests(from, to) {
		if err != nil {
			return err
		}
		turn++
		err = r.concurrently(func(db *database) error {
			audience := services.WithCustomBuckets
			if db.speaksMetricsQL() {
				audience = services.WithoutCustomBuckets
			}
			if !request.IsFor(audience) {
				return nil
			}
			return push(ctx, db.nodes[turn%len(db.nodes)], request.Body)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// report measures the queries and prints their costs.
func (r *servicesRun) report(ctx context.Context, out io.Writer, phase string, rounds int) error {
	if err := r.run(ctx, "services", rounds); err != nil {
		return err
	}

	fmt.Fprintf(out, "\nservices: %d queries, %d pods for each service, with the newest samples %s.\n\n", len(r.queries), r.options.pods, phase)
	table := r.newTable()
	r.addFamilies(table)
	r.addEquivalents(table)
	r.addOutcomes(table)
	table.print(out)
	r.printFailures(out)
	if r.options.details {
		r.printDetails(out)
	}
	return errors.Join(r.check(true), r.checkVictoria())
}

func (r *servicesRun) addFamilies(table *figureTable) {
	r.addCosts(table, "queries", "≤ 0.6", r.answered(workload.Rule, workload.Graph))
	r.addCosts(table, "queries of native histograms", "≤ 0.4", r.answeredWhere(services.ReadsNativeHistograms))
	r.addCosts(table, services.RequestRate, "≤ 5", r.named(services.RequestRate))

	for _, family := range services.Families() {
		indexes := r.answeredWhere(func(q workload.Query) bool { return slices.Contains(family.Queries, q) })
		for _, db := range r.databases {
			table.set(family.Name+", CPU ms", "", db.String(), figure(db.millis(indexes...)))
		}
	}
}

// addEquivalents compares queries that should cost the same on Barograph.
func (r *servicesRun) addEquivalents(table *figureTable) {
	const goal = "≤ 1.5"
	all := r.answered(workload.Rule, workload.Graph)
	for _, db := range r.databases {
		if !db.target.isBarograph() {
			continue
		}
		for _, pair := range services.Equivalents {
			table.set(pair[0]+", ratio to its equivalent", goal, db.String(), figure(db.millis(r.named(pair[0])...)/db.millis(r.named(pair[1])...)))
		}
		if db.feature != "" {
			table.set("queries, ratio to those without the feature", "", db.String(), figure(db.millis(all...)/r.find("barograph", standalone).millis(all...)))
		}
	}
}

// checkVictoria returns an error if VictoriaMetrics has not done the work that it is compared on. Older releases drop native histograms.
func (r *servicesRun) checkVictoria() error {
	db := r.find("victoria-metrics", standalone)
	if db == nil {
		return nil
	}
	if i := slices.IndexFunc(db.queries, func(record queryRecord) bool { return record.empty }); i >= 0 {
		return fmt.Errorf("%s has an empty answer to %q; it must be 1.150 or newer", db, r.queries[i].Name)
	}
	return nil
}
