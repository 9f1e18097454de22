package main

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// print prints a line for each measurement.
func (r *ruleRun) print(out io.Writer, results []*ruleResult) {
	fmt.Fprintf(out, "%d rules in %d groups, every %s, over %d series; measured for %s.\n\n",
		r.groups*perGroup, r.groups, r.interval, r.series, r.span)
	head, rule := "| |", "| --- |"
	for _, res := range results {
		head, rule = head+" "+res.name+" |", rule+" ---: |"
	}
	fmt.Fprintln(out, head+"\n"+rule)
	for _, l := range []struct {
		what  string
		value func(*ruleResult) string
	}{
		{"measured from (UTC)", func(r *ruleResult) string { return r.began.Format(time.DateTime) }},
		{"load average", func(r *ruleResult) string { return r.load }},
		{"evaluations of rules", func(r *ruleResult) string { return figure(r.evaluations) }},
		{"failed", func(r *ruleResult) string { return figure(r.failed) }},
		{"timestamps of groups that were due", func(r *ruleResult) string { return fmt.Sprint(r.punctuality.due) }},
		{"evaluated", func(r *ruleResult) string { return fmt.Sprint(r.punctuality.done) }},
		{"begun late", func(r *ruleResult) string {
			if r.punctuality.within == 0 {
				return "not shown"
			}
			return fmt.Sprintf("%s by more than %g s", figure(r.punctuality.late), r.punctuality.within)
		}},
		{"evaluated in time", func(r *ruleResult) string { return fmt.Sprintf("%.2f %%", 100*r.punctuality.share()) }},
		{"passed over", func(r *ruleResult) string { return figure(r.missed) }},
		{"longest of the groups' last evaluations, s", func(r *ruleResult) string { return figure(r.longest) }},
		{"groups of each node", func(r *ruleResult) string { return strings.Trim(fmt.Sprint(r.groups), "[]") }},
		{"times that groups were given to other nodes", func(r *ruleResult) string { return figure(r.given) }},
		{"CPU, ms/s", func(r *ruleResult) string { return figure(1000 * r.cpu.Seconds() / r.took.Seconds()) }},
		{"CPU without rules, ms/s", func(r *ruleResult) string { return figure(1000 * r.idle.Seconds()) }},
		{"CPU of an evaluation, all of it, ms", func(r *ruleResult) string { return figure(r.perEvaluation(0)) }},
		{"CPU of an evaluation, above that without rules, ms", func(r *ruleResult) string { return figure(r.perEvaluation(r.idle)) }},
	} {
		var line strings.Builder
		line.WriteString("| " + l.what + " |")
		for _, res := range results {
			line.WriteString(" " + l.value(res) + " |")
		}
		fmt.Fprintln(out, line.String())
	}
}

// perEvaluation returns the CPU time per evaluated rule in ms. anyway is the CPU time per second without rules, which
// is subtracted.
func (res *ruleResult) perEvaluation(anyway time.Duration) float64 {
	spent := res.cpu.Seconds() - anyway.Seconds()*res.took.Seconds()
	return 1000 * spent / res.evaluations
}
