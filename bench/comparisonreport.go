package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/barograph-db/barograph/bench/workload"
)

// slowMillis is the CPU time above which a single query is compared with the peers. Shorter times are mostly noise.
const slowMillis = 10

func (db *database) String() string {
	name := strings.TrimSpace(db.target.name + " " + db.version)
	if db.feature != "" {
		name += ", " + db.feature
	}
	if db.layout != standalone {
		name += fmt.Sprintf(", %dx%d", db.layout.nodes, db.layout.factor)
	}
	return name
}

func (db *database) count(matches func(queryRecord) bool) string {
	n := 0
	for _, record := range db.queries {
		if matches(record) {
			n++
		}
	}
	return strconv.Itoa(n)
}

// answered returns the indexes of the queries of some kinds that all databases have answered. Only those can be compared.
func (r *comparison) answered(kinds ...workload.Kind) (indexes []int) {
	for i, q := range r.queries {
		failed := slices.ContainsFunc(r.databases, func(db *database) bool { return db.queries[i].failure != nil })
		if !failed && slices.Contains(kinds, q.Kind) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// answeredWhere returns the indexes of the matching queries that all databases have answered.
func (r *comparison) answeredWhere(matches func(workload.Query) bool) []int {
	return slices.DeleteFunc(r.answered(workload.Rule, workload.Graph), func(i int) bool { return !matches(r.queries[i]) })
}

func (r *comparison) named(name string) []int {
	return r.answeredWhere(func(q workload.Query) bool { return q.Name == name })
}

// millis returns the total CPU time of the queries with some indexes.
func (db *database) millis(indexes ...int) (total float64) {
	for _, i := range indexes {
		total += medianMillis(db.queries[i].costs)
	}
	return total
}

// worst returns the slow query of a database with the highest ratio to the better peer. The ratio is 0 if there is none.
func (r *comparison) worst(db *database) (q workload.Query, highest float64) {
	for _, i := range r.answered(workload.Rule, workload.Table, workload.Graph) {
		best := math.Inf(1)
		for _, peer := range r.databases {
			if !peer.target.isBarograph() {
				best = min(best, peer.millis(i))
			}
		}
		if own := db.millis(i); own > slowMillis && own/best > highest {
			q, highest = r.queries[i], own/best
		}
	}
	return q, highest
}

// newTable returns a table with a column for each database.
func (r *comparison) newTable() *figureTable {
	table := &figureTable{}
	for _, db := range r.databases {
		table.columns = append(table.columns, db.String())
	}
	return table
}

// addOutcomes adds the peaks of memory, and the numbers of failed, empty and right answers.
func (r *comparison) addOutcomes(table *figureTable) {
	for _, db := range r.databases {
		column := db.String()
		table.set("peak RSS while loading, MiB", "", column, inMiB(db.loadPeak))
		table.set("peak RSS while querying, MiB", "", column, inMiB(db.queryPeak))
		table.set("failed queries", "", column, db.count(func(q queryRecord) bool { return q.failure != nil }))
		table.set("empty answers", "", column, db.count(func(q queryRecord) bool { return q.empty }))
		if r.find("prometheus", standalone) != nil {
			table.set("answers that equal Prometheus' to 1e-9", strconv.Itoa(len(r.queries)), column, db.count(func(q queryRecord) bool { return q.difference == "" }))
		}
	}
}

func (r *comparison) printFailures(out io.Writer) {
	fmt.Fprintln(out)
	for _, db := range r.databases {
		for i, q := range r.queries {
			if err := db.queries[i].failure; err != nil {
				fmt.Fprintf(out, "- No total includes the %s %q. On %s, the %v\n", q.Kind, q.Name, db, err)
			}
		}
	}
}

// addCosts adds the CPU time of some queries, and Barograph's ratios to the other targets.
func (r *comparison) addCosts(table *figureTable, what, victoriaGoal string, indexes []int) {
	for _, db := range r.databases {
		table.set(fmt.Sprintf("all %d %s, CPU ms", len(indexes), what), "", db.String(), figure(db.millis(indexes...)))
		compare := func(other *database, goal string) {
			if db.target.isBarograph() && other != nil && other != db {
				table.set(what+", ratio to "+other.target.name, goal, db.String(), figure(db.millis(indexes...)/other.millis(indexes...)))
			}
		}
		compare(r.find("victoria-metrics", standalone), victoriaGoal)
		compare(r.find("prometheus", standalone), "")
		compare(r.find(baselineName, db.layout), "")
	}
}

func (r *comparison) addWorst(table *figureTable) {
	for _, db := range r.databases {
		if q, highest := r.worst(db); db.target.isBarograph() && highest > 0 {
			table.set(fmt.Sprintf("worst query of over %d ms, ratio to the better peer", slowMillis), "≤ 1.2 on one node",
				db.String(), fmt.Sprintf("%s (%s)", figure(highest), queryCell(q)))
		}
	}
}

func (r *comparison) printDetails(out io.Writer) {
	fmt.Fprint(out, "\n| CPU ms |")
	for _, db := range r.databases {
		fmt.Fprintf(out, " %s |", db)
	}
	fmt.Fprintf(out, "\n| --- |%s\n", strings.Repeat(" ---: |", len(r.databases)))

	for _, i := range r.answered(workload.Rule, workload.Table, workload.Graph) {
		fmt.Fprintf(out, "| %s |", queryCell(r.queries[i]))
		for _, db := range r.databases {
			fmt.Fprintf(out, " %s |", figure(db.millis(i)))
		}
		fmt.Fprintln(out)
	}
}

// queryCell names a query in a Markdown table.
func queryCell(q workload.Query) string {
	return string(q.Kind) + ": " + strings.ReplaceAll(q.Name, "|", `\|`)
}

// check returns an error for each wrong answer of Barograph. A query from a file may be empty, and may fail if it also fails in
// Prometheus.
func (r *comparison) check(builtin bool) error {
	reference := r.find("prometheus", standalone)
	var errs []error
	for _, db := range r.databases {
		if db.target.name != "barograph" {
			continue
		}
		for i, q := range r.queries {
			mayFail := !builtin && reference != nil && reference.queries[i].failure != nil
			var problem string
			switch record := db.queries[i]; {
			case record.failure != nil && !mayFail:
				problem = record.failure.Error()
			case record.difference != "":
				problem = "the answer differs from Prometheus': " + record.difference
			case record.empty && builtin:
				problem = "the answer is empty"
			default:
				continue
			}
			errs = append(errs, fmt.Errorf("%s: %s %q: %s\n\t%s", db, q.Kind, q.Name, problem, q.Expr))
		}
	}
	return errors.Join(errs...)
}
