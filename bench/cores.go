package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/pprof/profile"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/bench/internal/aged"
)

// coresRun has the settings of "bench cores".
type coresRun struct {
	parts string
	pods  int
	// each is for how long a query is repeated.
	each time.Duration
}

// manyWorkers is the GOMAXPROCS with which chains are taken, however few cores the machine has.
const manyWorkers = 16

// coresColumn measures one binary.
type coresColumn struct {
	*agedNodes
	each  time.Duration
	table *figureTable
}

var coresParts = map[string]func(*coresColumn, context.Context) error{
	"year": (*coresColumn).measureYear, "recent": (*coresColumn).measureRecent, "cluster": (*coresColumn).measureClusters,
}

func (c *config) runCores(ctx context.Context, out io.Writer, r coresRun) error {
	parts := strings.Split(r.parts, ",")
	for _, part := range parts {
		if coresParts[part] == nil {
			return fmt.Errorf("invalid part %q: must be year, recent or cluster", part)
		}
	}
	history := aged.History{End: time.Now().Truncate(oneDay).UnixMilli(), Days: 365, RawDays: 30, Pods: r.pods, PodLife: oneDay, Interval: time.Minute}
	if err := history.Validate(); err != nil {
		return err
	}

	table := new(figureTable)
	for _, t := range slices.Concat(c.baseline, c.targets[:1]) {
		store, err := c.openAgedStore(ctx, agedRun{history: history, shards: 32, memory: "4GiB", timeout: time.Hour}, t, "cores-"+t.name)
		if err != nil {
			return err
		}
		table.columns = append(table.columns, t.name)
		for _, part := range parts {
			progress("%s: %s", t.name, part)
			err := store.withNodes(ctx, out, part, func(nodes *agedNodes, ctx context.Context) error {
				return coresParts[part](&coresColumn{agedNodes: nodes, each: r.each, table: table}, ctx)
			})
			if err != nil {
				return fmt.Errorf("%s, %s: %w", t.name, part, err)
			}
		}
	}
	table.print(out)
	return nil
}

func (c *coresColumn) measureYear(ctx context.Context) error {
	s, err := c.startSource(ctx, "")
	if err != nil {
		return err
	}
	return c.measureWorkers(ctx, s, coresYearQueries(c.history))
}

func (c *coresColumn) measureRecent(ctx context.Context) error {
	s, err := c.start(ctx, sourceName, "")
	if err != nil {
		return err
	}
	sealed, head := recentCounters(time.Now())
	if err := sealed.write(ctx, s); err != nil {
		return err
	}
	if err := s.mergeParts(ctx); err != nil {
		return err
	}
	if err := head.write(ctx, s); err != nil {
		return err
	}
	return c.measureWorkers(ctx, s, coresRecentQueries(sealed, head))
}

// measureWorkers restarts a node with one, two and many workers.
func (c *coresColumn) measureWorkers(ctx context.Context, s *server, queries []agedQuery) (err error) {
	costs := map[string][]warmCost{}
	for _, workers := range []int{1, 2, manyWorkers} {
		s.stop()
		t := s.target
		t.env = append(t.env, fmt.Sprint("GOMAXPROCS=", workers))
		if s, err = c.run(ctx, t); err != nil {
			return err
		}
		for _, q := range queries {
			cost, err := c.repeat(ctx, q, s)
			if err != nil {
				return err
			}
			costs[q.name] = append(costs[q.name], cost)
		}
	}

	for _, q := range queries {
		one, two, many := costs[q.name][0], costs[q.name][1], costs[q.name][2]
		c.set(q, "CPU ms with 1, 2 and 16 workers", "", "%s, %s, %s", figure(one.cpu), figure(two.cpu), figure(many.cpu))
		if q.kind == ungraded {
			continue
		}

		chain, err := c.longestChain(ctx, q, s)
		if err != nil {
			return err
		}
		goal := "≤ 0.65; ≤ 15 %"
		if q.kind == yearJoin {
			goal = "≤ 0.75; ≤ 25 %"
		}
		c.set(q, "elapsed with 2 workers, × 1; longest chain", goal, "%.2f; %s", two.elapsed/one.elapsed, chain)
	}
	return nil
}

func (c *coresColumn) set(q agedQuery, row, goal, format string, figures ...any) {
	c.table.set(q.name+": "+row, goal, c.target.name, fmt.Sprintf(format, figures...))
}

// warmCost is the cost of a query in milliseconds: the mean CPU time of all nodes and of the busiest one, and the median elapsed time.
type warmCost struct{ cpu, busiest, elapsed float64 }

// repeat sends a query to the first of the nodes, again and again.
func (c *coresColumn) repeat(ctx context.Context, q agedQuery, nodes ...*server) (cost warmCost, err error) {
	if _, err := q.send(ctx, nodes[0]); err != nil {
		return cost, fmt.Errorf("%s: %w", q.name, err)
	}
	cpuOf := func(i int) (time.Duration, error) { return (&queryMeter{nodes: nodes[i : i+1]}).cpu() }
	before := make([]time.Duration, len(nodes))
	for i := range nodes {
		if before[i], err = cpuOf(i); err != nil {
			return cost, err
		}
	}

	times, err := q.sendFor(ctx, nodes[0], c.each)
	if err != nil {
		return cost, err
	}
	cost.elapsed = medianMillis(times)
	for i := range nodes {
		after, err := cpuOf(i)
		if err != nil {
			return cost, err
		}
		millis := 1000 * (after - before[i]).Seconds() / float64(len(times))
		cost.cpu += millis
		cost.busiest = max(cost.busiest, millis)
	}
	return cost, nil
}

// sendFor repeats the query for some time, and at least twice.
func (q agedQuery) sendFor(ctx context.Context, s *server, d time.Duration) (times []time.Duration, _ error) {
	for end := time.Now().Add(d); len(times) < 2 || time.Now().Before(end); {
		began := time.Now()
		if _, err := q.send(ctx, s); err != nil {
			return nil, fmt.Errorf("%s: %w", q.name, err)
		}
		times = append(times, time.Since(began))
	}
	return times, nil
}

// longestChain profiles a query, and leaves the profile beside the store.
func (c *coresColumn) longestChain(ctx context.Context, q agedQuery, s *server) (string, error) {
	if c.target.name == baselineName {
		return "-", nil // Releases up to 0.6.0 do not label their tasks.
	}

	duration := max(2*c.each.Truncate(time.Second), time.Second)
	var body []byte
	var g errgroup.Group
	g.Go(func() (err error) {
		_, body, err = get(ctx, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", s.addr, duration.Seconds()))
		return err
	})
	g.Go(func() error {
		_, err := q.sendFor(ctx, s, duration)
		return err
	})
	if err := g.Wait(); err != nil {
		return "", err
	}

	p, err := profile.ParseData(body)
	if err != nil {
		return "", fmt.Errorf("read the profile: %w", err)
	}
	share, hasTasks := chainShare(p)
	if !hasTasks {
		share = 1
	}
	return fmt.Sprintf("%.0f %%", 100*share), os.WriteFile(filepath.Join(filepath.Dir(c.dir), q.name+".pprof"), body, 0o644)
}

func (c *coresColumn) measureClusters(ctx context.Context) error {
	nodes, err := c.startReplicas(ctx)
	if err != nil {
		return err
	}
	if err := c.measureNodes(ctx, nodes, "≤ 45 %"); err != nil {
		return err
	}

	for _, name := range []string{"n4", "n5", "n6"} {
		s, err := c.start(ctx, name, "", c.memberFlags()...)
		if err != nil {
			return err
		}
		nodes = append(nodes, s)
	}
	if _, err := c.awaitShards(ctx, nodes); err != nil {
		return err
	}
	for _, s := range nodes {
		if err := s.mergeParts(ctx); err != nil {
			return err
		}
	}
	return c.measureNodes(ctx, nodes, "≤ 30 %")
}

func (c *coresColumn) measureNodes(ctx context.Context, nodes []*server, goal string) error {
	for _, s := range nodes { // Repair and compactions follow a move.
		if err := s.quiet(ctx); err != nil {
			return err
		}
	}

	for _, q := range coresYearQueries(c.history) {
		cost, err := c.repeat(ctx, q, nodes...)
		if err != nil {
			return err
		}
		goal := goal
		if q.kind == yearJoin {
			goal = ""
		}
		row := fmt.Sprintf("%d nodes: CPU ms; elapsed ms; busiest node", len(nodes))
		c.set(q, row, goal, "%s; %s; %.0f %%", figure(cost.cpu), figure(cost.elapsed), 100*cost.busiest/cost.cpu)
	}
	return nil
}
