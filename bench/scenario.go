package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"
)

// scenario describes the data and the measurements, which decide the lines of the table.
type scenario struct {
	name string
	plan plan
	span time.Duration

	// day puts the samples into the last whole day (UTC). The day is sealed before its size is measured.
	day bool
	// cut puts the end of a two-hour slot between the samples, at any time of day.
	cut bool
	// recent puts the samples into the last minutes, whatever they span. So Barograph does not flush them by itself, as it
	// would with hours of samples that arrive at once, and has as much in memory as with samples that arrive in real time.
	recent bool
	// flushAfter is the part of the span after which the samples so far are flushed; 0: no such flush.
	flushAfter time.Duration
	// windows are the time ranges of each query.
	windows []window
	// clients is the time for which clients send queries side by side; 0: none do.
	clients time.Duration
	// kill is the time under load before kill -9; 0: the server is not killed.
	kill time.Duration
	// killLoaded kills the server after the whole load.
	killLoaded bool

	// run is set for a scenario that has its own data, measurements and table.
	run func(c *config, ctx context.Context, out io.Writer, s *scenario, clusters []layout) error
}

// window is a time range that ends with the last sample.
type window struct{ length, step time.Duration }

// askers is the number of clients that send queries side by side.
const askers = 4

var scenarios = []scenario{
	{
		// scrapes as Prometheus forwards them
		name: "steady", span: time.Hour, cut: true, plan: plan{series: 100_000, perSeries: 1, churn: 40},
		windows: []window{{time.Hour, 15 * time.Second}}, kill: 10 * time.Second,
	},
	{
		// many series, where most of the cost is the creation of series
		name: "million", span: 150 * time.Second, plan: plan{series: 1_000_000, perSeries: 1}, killLoaded: true,
	},
	{
		// a client that sends the samples of the ten minutes for which it was disconnected
		name: "backfill", span: 2 * time.Hour, plan: plan{series: 20_000, perSeries: 40},
	},
	{
		// a complete day, queried by dashboards
		name: "day", span: 24 * time.Hour, plan: plan{series: 10_000, perSeries: 40, churn: 1000}, day: true,
		windows: []window{{time.Hour, 15 * time.Second}, {6 * time.Hour, time.Minute}, {24 * time.Hour, 5 * time.Minute}},
		clients: 10 * time.Second,
	},
	{
		// a full log at the time of a crash
		name: "restart", span: 30 * time.Minute, recent: true, plan: plan{series: 100_000, perSeries: 1, churn: 24}, killLoaded: true,
	},
	{
		// the memory of series with two hours of samples each
		name: "hours", span: 3 * time.Hour, recent: true, flushAfter: 2 * time.Hour, plan: plan{series: 1_000_000, perSeries: 1},
	},
	{
		// the rules and dashboards of a Kubernetes cluster
		name: "kubernetes", span: 3 * time.Hour, run: (*config).runKubernetes,
	},
	{
		// rules that read a month of raw samples
		name: "long-windows", span: 30 * oneDay, plan: plan{series: 5000}, run: (*config).runLongWindows,
	},
}

// runScenarios runs the scenarios that have their own tables, and then those that share one.
func (c *config) runScenarios(ctx context.Context, out io.Writer, chosen []scenario, clusters []layout, runs int) error {
	var shared []scenario
	for _, s := range chosen {
		if s.run == nil {
			shared = append(shared, s)
			continue
		}
		for range runs {
			if err := s.run(c, ctx, out, &s, clusters); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}

	switch {
	case len(shared) == 0:
		return nil
	case len(clusters) > 0:
		return c.runClusters(ctx, out, &shared[0], clusters, runs)
	}
	return c.run(ctx, out, shared, runs)
}

// choose returns the scenarios of a comma-separated list of names.
func choose(list string) ([]scenario, error) {
	var chosen []scenario
	for name := range strings.SplitSeq(list, ",") {
		found := false
		for _, s := range scenarios {
			if s.name == name {
				chosen, found = append(chosen, s), true
			}
		}
		if !found {
			return nil, fmt.Errorf("there is no scenario %q", name)
		}
	}
	return chosen, nil
}

// slot and grace are Barograph's values. Barograph flushes a slot when its grace period is over.
const (
	slot  = 2 * time.Hour
	grace = 10 * time.Minute
	// recent is less than the grace period, so that the slot of such samples is not due for a flush.
	recent = 9 * time.Minute
)

// end returns the approximate time of the last sample in ms.
func (s *scenario) end(now time.Time) int64 {
	switch {
	case s.day:
		return now.UTC().Truncate(24*time.Hour).UnixMilli() - 1
	case s.cut:
		return now.Add(-grace).Truncate(slot).Add(grace).UnixMilli()
	}
	return now.UnixMilli()
}
