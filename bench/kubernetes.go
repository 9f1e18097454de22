package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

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

// database is a server or a cluster in the scenario "kubernetes", with its measurements.
type database struct {
	queryMeter
	target  target
	layout  layout
	version string

	loadPeak, queryPeak int64         // resident bytes
	queries             []queryRecord // in the order of the queries
}

// queryRecord has the outcome of one query on one database.
type queryRecord struct {
	costs      []time.Duration
	failure    error
	empty      bool
	difference string // from Prometheus' answer
}

var standalone = layout{nodes: 1}

// runKubernetes loads all targets side by side, runs the queries and prints a report. Barograph runs in each of the layouts.
func (c *config) runKubernetes(ctx context.Context, out io.Writer, s *scenario, layouts []layout) error {
	o := c.kubernetes
	data, err := kube.New(kube.Options{Pods: o.pods, End: time.Now(), Span: s.span, History: time.Duration(o.days) * oneDay, Seed: c.seed})
	if err != nil {
		return err
	}
	r := &kubernetesRun{data: data, options: o, queries: workload.Builtin(data.Examples)}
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
	for i, db := range r.databases {
		own := filepath.Join(dir, strconv.Itoa(i))
		if err := os.Mkdir(own, 0o755); err != nil {
			return err
		}
		m, err := startCluster(ctx, db.target, db.layout, own)
		if err != nil {
			return err
		}
		for _, node := range m.nodes {
			defer node.kill() // A shutdown would only save data that is about to be removed.
		}
		db.nodes = m.nodes
		db.version = version(ctx, db.target)
	}

	if err := r.load(ctx); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	if err := r.compareAnswers(ctx); err != nil {
		return err
	}
	if err := r.measure(ctx, c.repeat); err != nil {
		return err
	}
	r.print(out)
	return r.check()
}

// databasesOf returns a database for each build of Barograph in each layout, and one for each peer.
func databasesOf(targets []target, layouts []layout) ([]*database, error) {
	var all []*database
	for _, t := range targets {
		if !t.isBarograph() || len(layouts) == 0 {
			all = append(all, &database{target: t, layout: standalone})
			continue
		}
		for _, l := range layouts {
			if l.factor == 0 && l != standalone {
				return nil, fmt.Errorf("invalid -clusters %dx0: nodes that form no cluster cannot query all data; use 1x0 or at least one replica", l.nodes)
			}
			all = append(all, &database{target: t, layout: l})
		}
	}
	return all, nil
}

// kubernetesRun is one run of the scenario "kubernetes".
type kubernetesRun struct {
	options   kubernetesOptions
	data      *kube.Cluster
	queries   []workload.Query
	databases []*database
}

// find returns the database of a target in a layout, or nil.
func (r *kubernetesRun) find(name string, l layout) *database {
	for _, db := range r.databases {
		if db.target.name == name && db.layout == l {
			return db
		}
	}
	return nil
}

// concurrently calls do for all databases at once.
func (r *kubernetesRun) concurrently(do func(*database) error) error {
	var g errgroup.Group
	for _, db := range r.databases {
		g.Go(func() error {
			if err := do(db); err != nil {
				return fmt.Errorf("%s: %w", db, err)
			}
			return nil
		})
	}
	return g.Wait()
}

// load leaves the databases as if they had run for days: the history is compacted, and the newest samples are in memory.
func (r *kubernetesRun) load(ctx context.Context) error {
	progress("kubernetes: load the SLO series")
	if err := r.write(ctx, r.data.Start, r.data.Recent); err != nil {
		return err
	}
	if err := r.concurrently(func(db *database) error { return db.compact(ctx) }); err != nil {
		return err
	}

	progress("kubernetes: load all series")
	if err := r.write(ctx, r.data.Recent, r.data.End); err != nil {
		return err
	}

	progress("kubernetes: wait for compaction")
	return r.concurrently(func(db *database) error { return db.finishLoad(ctx) })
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

func (db *database) compact(ctx context.Context) error {
	if db.target.name == "prometheus" { // It compacts by itself, and would only write a snapshot.
		return nil
	}
	var g errgroup.Group
	for _, s := range db.nodes {
		g.Go(func() error {
			if err := s.flush(ctx, s); err != nil {
				return err
			}
			_, err := s.seal(ctx, s)
			return err
		})
	}
	return g.Wait()
}

func (db *database) finishLoad(ctx context.Context) (err error) {
	if !db.target.isBarograph() { // VictoriaMetrics does not query its buffers.
		if err := db.target.flush(ctx, db.nodes[0]); err != nil {
			return err
		}
	}
	if err := db.settle(ctx); err != nil {
		return err
	}
	if db.loadPeak, err = db.peakMemory(); err != nil {
		return err
	}
	return db.resetPeakMemory()
}

// compareAnswers runs each query once, which also warms up the databases.
func (r *kubernetesRun) compareAnswers(ctx context.Context) error {
	progress("kubernetes: compare the answers to %d queries", len(r.queries))
	reference := slices.Index(r.databases, r.find("prometheus", standalone))
	for i, q := range r.queries {
		answers := make([]queryResult, len(r.databases))
		for k, db := range r.databases {
			answer, err := db.answer(ctx, q, r.data.End)
			if err != nil && !errors.Is(err, errQueryFailed) {
				return fmt.Errorf("%s: %s: %w", db, q.Name, err)
			}
			answers[k] = answer
			db.queries = append(db.queries, queryRecord{failure: err, empty: err == nil && len(answer) == 0})
		}
		if reference < 0 {
			continue
		}

		referenceFailed := r.databases[reference].queries[i].failure != nil
		for k, db := range r.databases {
			record := &db.queries[i]
			record.difference = differ(answers[k], answers[reference])
			if (record.failure != nil) != referenceFailed {
				record.difference = "only one of them fails"
			}
		}
	}
	return nil
}

// measure sends each query to one database after another, so that changes in the machine's speed affect all of them equally.
func (r *kubernetesRun) measure(ctx context.Context, rounds int) error {
	// Periodic work may have begun during the warm-up.
	if err := r.concurrently(func(db *database) error { return db.settle(ctx) }); err != nil {
		return err
	}

	for round := range rounds {
		progress("kubernetes: round %d of %d", round+1, rounds)
		for i, q := range r.queries {
			// The first to run a query finds colder CPU caches, so no database keeps its place.
			for _, k := range rand.Perm(len(r.databases)) {
				db := r.databases[k]
				cost, err := db.cost(ctx, q, r.data.End)
				switch {
				case errors.Is(err, errQueryFailed):
					db.queries[i].failure = err
				case err != nil:
					return fmt.Errorf("%s: %s: %w", db, q.Name, err)
				default:
					db.queries[i].costs = append(db.queries[i].costs, cost)
				}
			}
		}
	}

	return r.concurrently(func(db *database) (err error) {
		db.queryPeak, err = db.peakMemory()
		return err
	})
}
