package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
)

// agedResults are the costs of the queries on the stores of one set.
type agedResults struct {
	set     string
	queries []agedQuery
	columns []agedColumn
}

// agedColumn has the results of one store.
type agedColumn struct {
	store, version string
	diskBytes      int64
	costs          map[string]agedCost // by the name of the query
}

// figures returns the cost of a query. Its times are NaN if there was no answer, and so is all that is computed from them.
func (c agedColumn) figures(query string) agedCost {
	cost, ok := c.costs[query]
	if !ok || cost.failure != nil {
		return agedCost{cold: math.NaN(), warm: math.NaN()}
	}
	return cost
}

func (c agedCost) String() string {
	switch {
	case errors.Is(c.failure, errGivenUp):
		return "given up"
	case c.failure != nil:
		return "refused"
	case c.warm == 0:
		return fmt.Sprintf("%s; %d; %s MiB", figure(c.cold), c.elapsed.Milliseconds(), inMiB(c.peakBytes))
	}
	return fmt.Sprintf("%s / %s; %d; %s MiB", figure(c.cold), figure(c.warm), c.elapsed.Milliseconds(), inMiB(c.peakBytes))
}

// column returns an empty column if the store was not measured.
func (r *agedResults) column(store string) agedColumn {
	for _, c := range r.columns {
		if c.store == store {
			return c
		}
	}
	return agedColumn{}
}

// print writes a table with the cost of each query.
func (r *agedResults) print(out io.Writer) {
	row := func(name string, cell func(agedColumn) string) {
		fmt.Fprintf(out, "| %s |", name)
		for _, c := range r.columns {
			fmt.Fprintf(out, " %s |", cell(c))
		}
		fmt.Fprintln(out)
	}

	row(r.set+": CPU ms, cold / warm; elapsed ms; peak memory", func(c agedColumn) string { return c.store + " " + c.version })
	row("---", func(agedColumn) string { return "---:" })
	for _, q := range r.queries {
		row(q.name, func(c agedColumn) string {
			if cost, ok := c.costs[q.name]; ok {
				return cost.String()
			}
			return ""
		})
	}
	row("disk, MB", func(c agedColumn) string { return figure(float64(c.diskBytes) / 1e6) })
	fmt.Fprintln(out)

	for _, q := range r.queries {
		if err := r.column(victoriaStore).costs[q.name].failure; err != nil {
			fmt.Fprintf(out, "%s, %s: %v\n\n", victoriaStore, q.name, err)
		}
	}
}

// summarize adds the figures that have targets to a table.
func (r *agedResults) summarize(table *figureTable) {
	victoria := r.column(victoriaStore)
	for _, store := range table.columns {
		ours := r.column(store)
		set := func(row, goal, format string, a, b float64) {
			text := "-"
			if !math.IsNaN(a) {
				text = fmt.Sprintf(format, figure(a), figure(b))
			}
			table.set(r.set+": "+row, goal, store, text)
		}

		if graphs, cold, warm := r.meanRatios(yearGraph, ours, victoria); graphs > 0 {
			set(fmt.Sprintf("%d graphs of a year, × VictoriaMetrics, cold / warm", graphs), "≤ 0.33; raw ≤ 0.7", "%s / %s", cold, warm)
		}
		if graphs, cold, warm := r.meanRatios(localGraph, ours, victoria); graphs > 0 {
			set(fmt.Sprintf("%d daily graphs at UTC+8, × VictoriaMetrics, cold / warm", graphs), "tiers ≤ 0.7", "%s / %s", cold, warm)
		}
		for _, q := range r.queries {
			cost, base := ours.figures(q.name), ours.figures(q.base)
			switch q.kind {
			case yearJoin:
				set("join, × the plain sum, cold / warm", "≤ 3", "%s / %s", cost.cold/base.cold, cost.warm/base.warm)
			case longGraph:
				set(q.name+", × 40 days: CPU time; peak memory", "≤ 12; ≤ 2", "%s; %s", cost.cold/base.cold, ratio(cost.peakBytes, base.peakBytes))
			case labelList:
				set(q.name+", cold (× VictoriaMetrics)", "≤ 100 ms, or ≤ 2; raw ≤ 5", "%s ms (%s)", cost.cold, cost.cold/victoria.figures(q.name).cold)
			case nativeGraph:
				raw := r.column(rawStore).figures(q.name)
				set(q.name+", × raw samples, cold / warm", "tiers ≤ 0.5", "%s / %s", cost.cold/raw.cold, cost.warm/raw.warm)
			case sparseGraph:
				set(q.name+": CPU time; elapsed", "within the timeout", "%s s; %s s", cost.cold/1000, cost.elapsed.Seconds())
			}
		}
	}
}

// meanRatios returns the number of graphs of a kind, and the geometric means of the ratios of their CPU times.
func (r *agedResults) meanRatios(kind agedKind, ours, theirs agedColumn) (graphs int, cold, warm float64) {
	for _, q := range r.queries {
		if q.kind == kind {
			a, b := ours.figures(q.name), theirs.figures(q.name)
			cold += math.Log(a.cold / b.cold)
			warm += math.Log(a.warm / b.warm)
			graphs++
		}
	}
	return graphs, math.Exp(cold / float64(graphs)), math.Exp(warm / float64(graphs))
}

// check returns an error if Barograph has not answered a query, or if two answers differ.
func (r *agedResults) check() error {
	var failures []error
	for _, q := range r.queries {
		var answered []agedColumn
		for _, c := range r.columns {
			cost, asked := c.costs[q.name]
			if !asked || cost.failure != nil && c.store == victoriaStore {
				continue
			}

			where := fmt.Sprintf("%s, %s, %s", r.set, q.name, c.store)
			switch {
			case cost.failure != nil:
				failures = append(failures, fmt.Errorf("%s: %w", where, cost.failure))
			case len(cost.answer) == 0:
				failures = append(failures, fmt.Errorf("%s: the answer is empty", where))
			default:
				for _, other := range answered {
					if difference := q.difference(c, other); difference != "" {
						failures = append(failures, fmt.Errorf("%s against %s: %s", where, other.store, difference))
					}
				}
				answered = append(answered, c)
			}
		}
	}
	return errors.Join(failures...)
}

// difference describes how the answers of two stores differ, or returns "".
func (q agedQuery) difference(a, b agedColumn) string {
	agree := close9
	if a.store == victoriaStore || b.store == victoriaStore {
		switch expr := q.form.Get("query"); {
		case strings.Contains(expr, "rate("):
			// VictoriaMetrics divides by the time for which a pod ran instead of by the range. Only series and steps can be compared.
			agree = func(_, _ float64) bool { return true }
		case strings.Contains(expr, "increase("):
			// VictoriaMetrics does not extrapolate.
			agree = func(x, y float64) bool { return math.Abs(x-y) <= 0.01*math.Abs(y) }
		}
	}
	return differBy(a.costs[q.name].answer, b.costs[q.name].answer, agree)
}
