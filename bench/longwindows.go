package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/bench/workload"
)

// headSpan is the time whose samples are still in the head when a long window is queried, as they are for a rule.
const headSpan = 5 * time.Minute

// longWindow is a query of the scenario "long-windows".
type longWindow struct {
	query   workload.Query
	want    float64
	end     time.Time
	data    counters
	history string // the data directory with the days before today
}

type longWindowCost struct {
	first      time.Duration   // CPU time of the first evaluation
	cpu        []time.Duration // of the following ones
	idle, peak int64           // resident bytes
}

// runLongWindows measures queries over the whole span on each build of Barograph, and prints a table.
func (c *config) runLongWindows(ctx context.Context, out io.Writer, s *scenario, layouts []layout) error {
	if len(layouts) > 0 {
		return errors.New("this scenario measures a single node; leave out -clusters")
	}
	if s.span < oneDay {
		return fmt.Errorf("invalid -span %s: must be at least 24h", s.span)
	}

	end := time.Now().UTC().Truncate(counterInterval)
	today := end.Add(-headSpan).Truncate(oneDay)
	data := counters{series: s.plan.series, start: today.Add(-s.span).Truncate(oneDay), today: today}
	history, err := data.history(ctx, c.dir)
	if err != nil {
		return err
	}
	over := func(function string, want float64) longWindow {
		expr := fmt.Sprintf("sum(%s(m[%s]))", function, model.Duration(s.span))
		return longWindow{query: workload.Query{Kind: workload.Rule, Expr: expr}, want: want, end: end, data: data, history: history}
	}
	windows := []longWindow{
		over("increase", data.sumAt(end)-data.sumAt(end.Add(-s.span))),
		over("avg_over_time", data.sumAt(end.Add(-s.span/2))),
	}

	var table figureTable
	var errs []error
	for _, t := range c.withBaseline() {
		if !t.isBarograph() {
			continue
		}
		column := t.name + " " + version(ctx, t)
		table.columns = append(table.columns, column)
		for _, w := range windows {
			progress("long-windows: %s on %s", w.query.Expr, column)
			cost, err := c.measureLongWindow(ctx, t, w)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %s: %w", column, w.query.Expr, err))
				continue
			}
			name := "`" + w.query.Expr + "`"
			table.set(name+", CPU ms of the first evaluation", "", column, figure(medianMillis([]time.Duration{cost.first})))
			table.set(name+", CPU ms when it is repeated", "", column, figure(medianMillis(cost.cpu)))
			table.set(name+", peak RSS, MiB", "", column, inMiB(cost.peak))
			table.set(name+", peak RSS above the idle node's, MiB", "", column, inMiB(cost.peak-cost.idle))

			needed, err := c.longWindowOnSmallNode(ctx, t, w)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %s with %s: %w", column, w.query.Expr, smallNode, err))
				continue
			}
			table.set(name+", the same with "+smallNode, "≤ 128", column, needed)
		}
	}

	fmt.Fprintf(out, "\nlong-windows: %d series with a sample every %s.\n\n", data.series, counterInterval)
	table.print(out)
	return errors.Join(errs...)
}

// smallNode sets a memory budget of which a query may use 32 MiB. A node with more memory fills its caches, and collects
// garbage less often, so its size does not show what the query needs.
const smallNode = "GOMEMLIMIT=256MiB"

// longWindowOnSmallNode returns by how many MiB a small node grows, or that it refuses the query.
func (c *config) longWindowOnSmallNode(ctx context.Context, t target, w longWindow) (string, error) {
	t.env = append(slices.Clip(t.env), smallNode)
	cost, err := c.measureLongWindow(ctx, t, w)
	if err != nil && strings.Contains(err.Error(), "exceeds its memory limit") {
		return "refused", nil
	}
	return inMiB(cost.peak - cost.idle), err
}

// measureLongWindow runs a query on a new node with its own copy of the data.
func (c *config) measureLongWindow(ctx context.Context, t target, w longWindow) (cost longWindowCost, err error) {
	dir, err := os.MkdirTemp(c.dir, "long-windows-")
	if err != nil {
		return cost, err
	}
	defer os.RemoveAll(dir)
	s, err := w.startNode(ctx, t, filepath.Join(dir, "data"))
	if err != nil {
		return cost, err
	}
	defer s.kill()

	m := &queryMeter{nodes: []*server{s}}
	if err := w.data.write(ctx, s, w.end.Add(-headSpan), w.end); err != nil {
		return cost, err
	}
	if err := m.settle(ctx); err != nil {
		return cost, err
	}
	if err := m.resetPeakMemory(); err != nil {
		return cost, err
	}
	if cost.idle, err = m.peakMemory(); err != nil {
		return cost, err
	}

	if cost.first, err = m.cost(ctx, w.query, w.end); err != nil {
		return cost, err
	}
	answer, err := m.answer(ctx, w.query, w.end)
	if err != nil {
		return cost, err
	}
	// The jitter of a counter is less than its growth in one interval.
	tolerance := w.data.sumAt(w.data.start.Add(counterInterval))
	if got := answer[""][w.end.UnixMilli()]; math.IsNaN(got) || math.Abs(got-w.want) > tolerance {
		return cost, fmt.Errorf("the answer is %g, but must be within %g of %g", got, tolerance, w.want)
	}

	for range c.repeat {
		cpu, err := m.cost(ctx, w.query, w.end)
		if err != nil {
			return cost, err
		}
		cost.cpu = append(cost.cpu, cpu)
	}
	cost.peak, err = m.peakMemory()
	return cost, err
}

// startNode starts a node that has all samples except those of the head.
func (w longWindow) startNode(ctx context.Context, t target, dir string) (*server, error) {
	plain := t.args
	t.args = func(dir, addr string) ([]string, error) {
		args, err := plain(dir, addr)
		return append(args, "--storage.retention="+model.Duration(counterRetention).String()), err
	}
	if err := os.CopyFS(dir, os.DirFS(w.history)); err != nil {
		return nil, err
	}

	// Another process loads today's samples, since a query could reuse the memory of the load unnoticed.
	loader, err := start(ctx, t, dir)
	if err != nil {
		return nil, err
	}
	err = errors.Join(w.data.write(ctx, loader, w.data.today, w.end.Add(-headSpan)), t.flush(ctx, loader))
	loader.stop()
	if err != nil {
		return nil, err
	}
	return start(ctx, t, dir)
}
