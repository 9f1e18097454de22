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
)

// valueLookups are the look-ups of the scenario "labels". Dashboards send the first two with the time range that they show.
var valueLookups = []lookup{
	{what: "metric names over 24 hours", path: names, form: always(nil), over: 24 * time.Hour},
	{what: "instances of a metric over 6 hours", path: instances, form: always(match("service1_operation1_total")), over: 6 * time.Hour},
	{what: "all instances", path: instances, form: always(nil)},
}

// lookupMillis returns the CPU time of a look-up.
func lookupMillis(n int) func(r *result) float64 {
	return func(r *result) float64 {
		if n >= len(r.lookups) {
			return 0
		}
		return r.lookups[n].cpu.Seconds() * 1000
	}
}

// measureLabels loads a server and looks up label values. The last hour and a half of the samples arrives after a flush, so
// that they are in memory and all others on disk.
func (c *config) measureLabels(ctx context.Context, t target, rec *recording, r *result) error {
	dir, err := c.fresh(t.name)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if t.isBarograph() { // The peers do not store their own metrics either.
		t = configured(t, "barograph: {self_scrape: {enabled: false}}\n")
	}
	s, err := start(ctx, t, dir)
	if err != nil {
		return err
	}
	defer s.stop()
	nodes := []*server{s}
	if _, err := load(ctx, nodes, rec.part(0, 19, 20), rec.plan.conns); err != nil {
		return err
	}
	if err := t.flush(ctx, s); err != nil {
		return fmt.Errorf("flush: %w", err)
	}
	if _, err := load(ctx, nodes, rec.part(19, 20, 20), rec.plan.conns); err != nil {
		return err
	}
	if err := errors.Join(s.idle(ctx), s.quiet(ctx)); err != nil {
		return err
	}
	for _, l := range valueLookups {
		one, err := timeLookup(ctx, nodes, rec, l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.what, err)
		}
		r.lookups = append(r.lookups, one)
	}
	return nil
}

// reportLookups compares the label values with Prometheus'.
func (o *outcome) reportLookups(out io.Writer) {
	i := slices.IndexFunc(o.results, func(r *result) bool { return r.target == "prometheus" })
	if i < 0 {
		return
	}
	reference := o.results[i]
	for _, r := range o.results {
		for n := range r.lookups {
			own, other := r.lookups[n].answer, reference.lookups[n].answer
			if own != other {
				fmt.Fprintf(out, "%s: %s: of %d values of %s and %d of Prometheus %d are only in one of the answers.\n", o.scenario.name,
					valueLookups[n].what, strings.Count(own, "\n")+1, r.target, strings.Count(other, "\n")+1, len(onlyInOne(own, other)))
			}
		}
	}
}
