package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/bench/workload"
)

// comparison runs the same queries on databases that run side by side.
type comparison struct {
	queries   []workload.Query
	end       time.Time // of the data, and of the queries
	databases []*database
	// vary returns a query and its time in a round, of which 0 is the warm-up. If it is nil, all rounds are the same.
	vary func(q workload.Query, round int) (workload.Query, time.Time)
}

// inRound returns a query as a database must get it in a round, and its time.
func (r *comparison) inRound(db *database, q workload.Query, round int) (workload.Query, time.Time) {
	if r.vary == nil {
		return db.translate(q), r.end
	}
	return r.vary(db.translate(q), round)
}

// database is a server or a cluster in a comparison, with its measurements.
type database struct {
	queryMeter
	target  target
	layout  layout
	feature string // that it runs with, if any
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

// start starts all databases in a directory. The caller must kill them, even after an error.
func (r *comparison) start(ctx context.Context, dir string) error {
	for i, db := range r.databases {
		own := filepath.Join(dir, strconv.Itoa(i))
		if err := os.Mkdir(own, 0o755); err != nil {
			return err
		}
		m, err := startCluster(ctx, db.target, db.layout, own)
		if err != nil {
			return err
		}
		db.nodes = m.nodes
		db.version = version(ctx, db.target)
	}
	return nil
}

// kill ends all databases. A shutdown would only save data that is about to be removed.
func (r *comparison) kill() {
	for _, db := range r.databases {
		(&members{nodes: db.nodes}).kill()
	}
}

// find returns the database of a target in a layout, or nil.
func (r *comparison) find(name string, l layout) *database {
	for _, db := range r.databases {
		if db.target.name == name && db.layout == l && db.feature == "" {
			return db
		}
	}
	return nil
}

// concurrently calls do for all databases at once.
func (r *comparison) concurrently(do func(*database) error) error {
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
func (r *comparison) load(ctx context.Context, name string, start, recent time.Time, write func(ctx context.Context, from, to time.Time) error) error {
	progress("%s: load the SLO series", name)
	if err := write(ctx, start, recent); err != nil {
		return err
	}
	if err := r.concurrently(func(db *database) error { return db.compact(ctx) }); err != nil {
		return err
	}

	progress("%s: load all series", name)
	if err := write(ctx, recent, r.end); err != nil {
		return err
	}

	progress("%s: wait for compaction", name)
	return r.concurrently(func(db *database) error { return db.finishLoad(ctx) })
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

// flush moves the samples of Barograph's heads to disk.
func (db *database) flush(ctx context.Context) error {
	if !db.target.isBarograph() {
		return nil
	}
	for _, s := range db.nodes {
		if err := s.flush(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (db *database) speaksMetricsQL() bool { return db.target.name == "victoria-metrics" }

// translate returns a query as the database must get it.
func (db *database) translate(q workload.Query) workload.Query {
	if db.speaksMetricsQL() {
		q.Expr = cmp.Or(q.MetricsQL, q.Expr)
	}
	return q
}

// run compares the answers to the queries, and measures their costs.
func (r *comparison) run(ctx context.Context, name string, rounds int) error {
	progress("%s: compare the answers to %d queries", name, len(r.queries))
	if err := r.compareAnswers(ctx); err != nil {
		return err
	}
	return r.measure(ctx, name, rounds)
}

// compareAnswers runs each query once, which also warms up the databases.
func (r *comparison) compareAnswers(ctx context.Context) error {
	for _, db := range r.databases {
		db.queries = nil
	}

	reference := slices.Index(r.databases, r.find("prometheus", standalone))
	for i, q := range r.queries {
		answers := make([]queryResult, len(r.databases))
		for k, db := range r.databases {
			own, at := r.inRound(db, q, 0)
			answer, err := db.answer(ctx, own, at)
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
func (r *comparison) measure(ctx context.Context, name string, rounds int) error {
	// Periodic work may have begun during the warm-up.
	if err := r.concurrently(func(db *database) error { return db.settle(ctx) }); err != nil {
		return err
	}

	for round := range rounds {
		progress("%s: round %d of %d", name, round+1, rounds)
		for i, q := range r.queries {
			// The first to run a query finds colder CPU caches, so no database keeps its place.
			for _, k := range rand.Perm(len(r.databases)) {
				db := r.databases[k]
				own, at := r.inRound(db, q, round+1)
				cost, err := db.cost(ctx, own, at)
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
