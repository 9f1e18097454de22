package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
)

// crowdRun has the settings of "bench crowd". The lengths of all phases follow from refresh.
type crowdRun struct {
	people, services int
	refresh          time.Duration
}

const (
	// The pods are written in crowdBatches, of which the last is crowdDelay late.
	crowdBatches, crowdDelay = 10, 3 * time.Minute
	// uploadInterval is the time between two devices that upload their history.
	uploadInterval = 5 * time.Second
)

// crowd has the deployments that run side by side, and the pods that write to all of them.
type crowd struct {
	crowdRun
	deployments []*crowdDeployment
	peer        *crowdDeployment // VictoriaMetrics, or nil
	pods        [][]crowdSeries
}

func (c *config) runCrowd(ctx context.Context, out io.Writer, layouts []layout, r crowdRun) error {
	if r.people < 3 || r.services < 2 || r.refresh < time.Second {
		return errors.New("a crowd needs at least 3 people, 2 services, and a second to refresh")
	}
	if len(layouts) == 0 {
		layouts = []layout{{nodes: 1}, {nodes: 3, factor: 3}}
	}

	all := &crowd{crowdRun: r}
	for _, t := range slices.Concat(c.baseline, c.targets) {
		own := layouts
		switch t.name {
		case "prometheus": // It has no cache.
			continue
		case "victoria-metrics":
			own = []layout{{nodes: 1}}
		}
		for _, l := range own {
			dir, err := c.fresh("crowd-" + strconv.Itoa(len(all.deployments)))
			if err == nil {
				dir, err = filepath.Abs(dir)
			}
			if err != nil {
				return err
			}
			defer os.RemoveAll(dir)

			d := &crowdDeployment{name: fmt.Sprintf("%s × %d", t.name, l.nodes)}
			if !t.isBarograph() {
				d.name, all.peer = t.name+" "+version(ctx, t), d
			}
			defer d.kill()
			if err := d.start(ctx, t, l, dir, r.services); err != nil {
				return fmt.Errorf("%s: %w", d.name, err)
			}
			all.deployments = append(all.deployments, d)
		}
	}

	loaded := time.Now().Truncate(crowdInterval).Add(-crowdInterval)
	if err := all.loadHistory(ctx, loaded); err != nil {
		return err
	}
	writeLive := func(ctx context.Context) error { return all.writeLive(ctx, loaded.Add(crowdInterval)) }
	if err := withBackground(ctx, writeLive, all.measure); err != nil {
		return err
	}
	return all.print(ctx, out)
}

// withBackground runs background until work has ended.
func withBackground(ctx context.Context, background, work func(context.Context) error) error {
	g, ctx := errgroup.WithContext(ctx)
	during, stop := context.WithCancel(ctx)
	defer stop()
	g.Go(func() error {
		err := background(during)
		if during.Err() == nil {
			return err
		}
		return nil
	})
	g.Go(func() error {
		defer stop()
		return work(ctx)
	})
	return g.Wait()
}

// sideBySide calls f for all deployments at once.
func (c *crowd) sideBySide(f func(*crowdDeployment) error) error {
	var g errgroup.Group
	for _, d := range c.deployments {
		g.Go(func() error { return f(d) })
	}
	return g.Wait()
}

func (c *crowd) write(ctx context.Context, body []byte) error {
	return c.sideBySide(func(d *crowdDeployment) error { return pushToAny(ctx, d.nodes, int(d.turn.Add(1)), body) })
}

func delayOfPod(i int) time.Duration {
	if i%crowdBatches == crowdBatches-1 {
		return crowdDelay
	}
	return 0
}

func (c *crowd) loadHistory(ctx context.Context, end time.Time) error {
	progress("write %s of %d services", crowdHistory, c.services)
	for i := range c.services * podsPerService {
		c.pods = append(c.pods, crowdPod(i/podsPerService, i%podsPerService))
		if err := c.write(ctx, crowdRequest(c.pods[i], end.Add(-delayOfPod(i)), crowdHistory, crowdInterval)); err != nil {
			return err
		}
	}

	var g errgroup.Group
	for _, d := range c.deployments {
		for _, s := range d.nodes {
			g.Go(func() error { return compactWhileWriting(ctx, s) })
		}
	}
	return g.Wait()
}

// writeLive writes the rounds from a time on as they are due, and replaces one pod after each.
func (c *crowd) writeLive(ctx context.Context, at time.Time) error {
	for round := 0; ; round++ {
		for batch := range crowdBatches {
			if !pause(ctx, time.Until(at.Add(time.Duration(batch)*crowdInterval/crowdBatches))) {
				return nil
			}
			var series []crowdSeries
			for i := batch; i < len(c.pods); i += crowdBatches {
				series = append(series, c.pods[i]...)
			}
			if err := c.write(ctx, crowdRequest(series, at.Add(-delayOfPod(batch)), 0, crowdInterval)); err != nil {
				return err
			}
		}

		service := round % c.services
		c.pods[service*podsPerService] = crowdPod(service, podsPerService+round)
		at = at.Add(crowdInterval)
	}
}

// upload writes the last hours of one device after another, which no dashboard shows.
func (c *crowd) upload(ctx context.Context) error {
	for device := 0; ; device++ {
		series := newCrowdSeries("device_celsius", 0, label{"device", strconv.Itoa(device)})
		err := c.write(ctx, crowdRequest([]crowdSeries{series}, time.Now().Add(-time.Minute), crowdHistory, time.Minute))
		if err != nil || !pause(ctx, uploadInterval) {
			return err
		}
	}
}

// measure runs all phases. Those whose latencies count have one deployment at a time.
func (c *crowd) measure(ctx context.Context) error {
	progress("writes and rules alone")
	pause(ctx, c.refresh/6)
	if err := c.sideBySide(func(d *crowdDeployment) error {
		var idle crowdPhase
		err := d.measure(&idle, func(*responses) { pause(ctx, c.refresh/2) })
		d.idleShare = float64(idle.cpu) / float64(c.refresh/2)
		return err
	}); err != nil {
		return err
	}

	for _, d := range c.deployments {
		progress("%s: %d people open dashboards", d.name, c.people)
		if err := d.measure(&d.opening, func(to *responses) { d.open(ctx, c.crowdRun, to) }); err != nil {
			return err
		}
	}
	if err := c.measureRefreshes(ctx); err != nil {
		return err
	}

	for _, d := range c.deployments {
		progress("%s: a heavy reader", d.name)
		d.besideHeavyReader(ctx, c.refresh/3, &d.besideHeavy.responses)
	}
	return ctx.Err()
}

func (c *crowd) measureRefreshes(ctx context.Context) error {
	for _, d := range c.deployments {
		d.warm(ctx, c.people)
	}
	progress("refresh")
	if err := c.sideBySide(func(d *crowdDeployment) error {
		return d.measure(&d.refreshing, func(to *responses) { d.refresh(ctx, c.refresh, c.people, to) })
	}); err != nil {
		return err
	}

	progress("refresh beside late samples")
	return withBackground(ctx, c.upload, func(ctx context.Context) error {
		return c.sideBySide(func(d *crowdDeployment) error {
			return d.measure(&d.besideLate, func(to *responses) { d.refresh(ctx, c.refresh, c.people/3, to) })
		})
	})
}

func (c *crowd) print(ctx context.Context, out io.Writer) error {
	var table figureTable
	for _, d := range c.deployments {
		missed, peakRSS, err := d.totals(ctx)
		if err != nil {
			return err
		}
		table.columns = append(table.columns, d.name)
		set := func(row, goal, format string, args ...any) {
			table.set(row, goal, d.name, fmt.Sprintf(format, args...))
		}
		setCPU := func(row, goal string, phase func(*crowdDeployment) *crowdPhase) {
			millis := phase(d).millisPerDashboard()
			if c.peer == nil || c.peer == d {
				set(row, goal, "%.0f ms", millis)
			} else {
				set(row, goal, "%.0f ms, %.2f ×", millis, millis/phase(c.peer).millisPerDashboard())
			}
		}

		opened := &d.opening.good
		set("refused or timed-out panels at the opening", "0", "%d of %d", d.opening.failed, d.opening.failed+len(opened.took))
		set("the same later", "0", "%d", d.refreshing.failed+d.besideLate.failed+d.besideHeavy.failed)
		set("missed or failed rule evaluations", "0", "%.0f", missed)
		set("a panel at the opening, p50; p99", "", "%.2f s; %.2f s", opened.percentile(50).Seconds(), opened.percentile(99).Seconds())
		setCPU("CPU of opening a dashboard", "≤ 0.3 ×; three nodes ≤ 0.45 ×", func(d *crowdDeployment) *crowdPhase { return &d.opening })
		setCPU("CPU of refreshing it", "≤ 0.25 ×; three nodes ≤ 0.35 ×", func(d *crowdDeployment) *crowdPhase { return &d.refreshing })
		setCPU("the same beside late samples", "≤ 0.25 ×; three nodes ≤ 0.35 ×", func(d *crowdDeployment) *crowdPhase { return &d.besideLate })
		set("a cheap query beside the heavy reader, p99", "≤ 0.5 s", "%.2f s", d.besideHeavy.good.percentile(99).Seconds())
		set("peak memory of a process", "", "%d MiB", peakRSS>>20)
	}
	table.print(out)
	return nil
}
