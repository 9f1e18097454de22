package main

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// flinkResult has the measurements of one target.
type flinkResult struct {
	name, version string
	peer          bool
	log           *pushLog
	costs         []pushCosts // of the phases that were completed
	notes         []string    // sentences; empty ones are ignored
}

// noFigure fills a cell that does not apply or could not be measured.
const noFigure = "-"

// printFlink prints a row for each target and phase, and then what does not fit into the table.
func printFlink(out io.Writer, plan *flinkPlan, results []*flinkResult) {
	fmt.Fprintf(out, "%d TaskManagers with %d series, %d in each group, and %d agents with %d series push every %s.",
		plan.instances, plan.taskManager.series, min(plan.groupSize, plan.instances), plan.agents, plan.agent.series, plan.interval)
	if plan.cpuLimit > 0 {
		fmt.Fprintf(out, " Each target is limited to %g cores.", plan.cpuLimit)
	}
	fmt.Fprint(out, " Costs are summed over a target's processes. Samples are those of accepted pushes.\n\n")

	peer := &flinkResult{name: "peer"}
	if i := slices.IndexFunc(results, func(r *flinkResult) bool { return r.peer }); i >= 0 {
		peer = results[i]
	}
	columns := []string{
		"target", "phase", "CPU s", "× " + peer.name, "µs/sample", "accepted", "due", "failed", "accepted from 30 s", "from 60 s",
		"p99 ms", "peak MiB", "disk MB", "B/sample between nodes", "not accepted in each " + pushBucketWidth.String(),
	}
	fmt.Fprintf(out, "| %s |\n| --- | --- |%s --- |\n", strings.Join(columns, " | "), strings.Repeat(" ---: |", len(columns)-3))
	for _, r := range results {
		for phase := range r.costs {
			fmt.Fprintf(out, "| %s |\n", strings.Join(r.row(plan, phase, peer), " | "))
		}
	}

	fmt.Fprintln(out)
	for _, r := range results {
		notes := slices.DeleteFunc(slices.Concat(r.notes, r.failureNotes(plan)), func(note string) bool { return note == "" })
		fmt.Fprintf(out, "- %s, version %s. %s\n", r.name, r.version, strings.Join(notes, " "))
	}
}

func (r *flinkResult) row(plan *flinkPlan, i int, peer *flinkResult) []string {
	phase, costs, pushes := plan.phases[i], r.costs[i], &r.log.phases[i]
	total, samples := pushes.from(0), float64(pushes.samples)

	besidePeer := noFigure
	if i < len(peer.costs) {
		besidePeer = quotient("%.2f", costs.cpu.Seconds(), peer.costs[i].cpu.Seconds())
	}
	var lost []string
	for _, b := range pushes.buckets {
		lost = append(lost, strconv.Itoa(b.due-b.accepted))
	}

	return []string{
		r.name,
		fmt.Sprintf("%s, %g s", phase.name, (phase.to - phase.from).Seconds()),
		fmt.Sprintf("%.2f", costs.cpu.Seconds()),
		besidePeer,
		quotient("%.2f", float64(costs.cpu.Microseconds()), samples),
		strconv.Itoa(total.accepted),
		strconv.Itoa(total.due),
		strconv.Itoa(pushes.failed),
		pushes.from(30 * time.Second).share(),
		pushes.from(time.Minute).share(),
		ms(pushes.percentile(99)),
		strconv.FormatInt(costs.peakRSS>>20, 10),
		fmt.Sprintf("%.1f", float64(costs.written)/1e6),
		quotient("%.1f", costs.wire, samples),
		strings.Join(lost, " "),
	}
}

// failureNotes returns a sentence for each phase in which pushes failed.
func (r *flinkResult) failureNotes(plan *flinkPlan) (notes []string) {
	for i := range r.costs {
		failures := r.log.phases[i].failures
		var causes []string
		for _, cause := range slices.Sorted(maps.Keys(failures)) {
			causes = append(causes, fmt.Sprintf("%s (%d)", cause, failures[cause]))
		}
		if len(causes) > 0 {
			notes = append(notes, fmt.Sprintf("Failures in the %s phase: %s.", plan.phases[i].name, strings.Join(causes, ", ")))
		}
	}
	return notes
}

// share returns the percentage that was accepted. It rounds down, so that 100 % means every push.
func (c pushCount) share() string {
	if c.due == 0 {
		return noFigure
	}
	return fmt.Sprintf("%.1f %%", float64(1000*c.accepted/c.due)/10)
}

func quotient(format string, dividend, divisor float64) string {
	if divisor == 0 || math.IsNaN(dividend) {
		return noFigure
	}
	return fmt.Sprintf(format, dividend/divisor)
}
