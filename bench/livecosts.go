package main

import (
	"context"
	"fmt"
	"maps"
	"time"
)

const (
	// liveWindows is the number of consecutive measurements of which the median is reported.
	liveWindows = 5
	// livePollInterval is the time between readings of memory and of connections, whose counters vanish when they are closed.
	livePollInterval = 2 * time.Second
)

// liveCosts has the measurements of a deployment, summed over its processes.
type liveCosts struct {
	idleCores     float64
	windows       []liveUsage
	anonymous     []float64 // resident bytes without mapped files, at each poll during the windows
	peakAnonymous float64   // also during the warm-up
	traffic       zoneTraffic
	increase      map[string]float64 // of its own counters
	heapPerSeries float64
	completePods  float64 // pods whose kube_pod_info has all recent samples
}

// liveUsage has the counters of a deployment, or their increase.
type liveUsage struct {
	wall, cpu             time.Duration
	samples, inboundBytes float64
}

// whole returns the sum of the windows.
func (c *liveCosts) whole() (sum liveUsage) {
	for _, w := range c.windows {
		sum.wall += w.wall
		sum.cpu += w.cpu
		sum.samples += w.samples
		sum.inboundBytes += w.inboundBytes
	}
	return sum
}

// window returns the length of a window: a whole number of intervals, so that all windows have the same work.
func (r liveRun) window() time.Duration {
	period := r.interval
	if r.rules {
		period = max(period, liveRuleInterval)
	}
	return max(period, (r.span / liveWindows).Round(period))
}

func (r *liveKubernetes) measureIdle(ctx context.Context) error {
	const (
		startupTime = 5 * time.Second
		idleTime    = 15 * time.Second // A node stores its own metrics once in this time.
	)
	progress("measure idle costs")
	if err := r.watch(ctx, startupTime); err != nil {
		return err
	}
	return r.measureWindow(ctx, idleTime, func(c *liveCosts, u liveUsage) { c.idleCores = ratio(u.cpu, u.wall) })
}

// measure measures the deployments under load.
func (r *liveKubernetes) measure(ctx context.Context) error {
	if err := r.warmUp(ctx); err != nil {
		return err
	}

	countersBefore := map[*deployment]map[string]float64{}
	for _, d := range r.deployments {
		counters, err := d.counters(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", d, err)
		}
		countersBefore[d] = counters
		d.costs.anonymous = nil
	}
	if err := r.sockets.update(ctx); err != nil {
		return err
	}
	socketsBefore := maps.Clone(r.sockets)

	for i := range liveWindows {
		progress("window %d of %d", i+1, liveWindows)
		err := r.measureWindow(ctx, r.window(), func(c *liveCosts, u liveUsage) { c.windows = append(c.windows, u) })
		if err != nil {
			return err
		}
	}

	for _, d := range r.deployments {
		increase, err := d.counters(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", d, err)
		}
		for name, before := range countersBefore[d] {
			increase[name] -= before
		}
		d.costs.increase = increase
		d.costs.traffic = r.sockets.since(socketsBefore, d.zones)
		d.costs.traffic.addGossip(increase, d.zones)
	}

	// Queries and forced garbage collections come last, since they change the other figures.
	for _, d := range r.deployments {
		if err := r.inspect(ctx, d); err != nil {
			return fmt.Errorf("%s: %w", d, err)
		}
	}
	return nil
}

// warmUp waits until all series exist, and then until the memory that their creation took has been released.
func (r *liveKubernetes) warmUp(ctx context.Context) error {
	progress("create %d series", r.exporters.series)
	for _, d := range r.deployments {
		if err := r.awaitSeries(ctx, d); err != nil {
			return fmt.Errorf("wait for the series of %s: %w", d, err)
		}
	}

	progress("settle for %s", r.settle)
	return r.watch(ctx, r.settle)
}

// awaitSeries waits for as long as a deployment keeps accepting samples. A million series take many minutes on a small machine.
func (r *liveKubernetes) awaitSeries(ctx context.Context, d *deployment) error {
	accepted, lastProgress := int64(0), time.Now()
	for accepted < r.primeSamples() {
		if err := r.watch(ctx, livePollInterval); err != nil {
			return err
		}
		switch n := d.inbound.samples.Load(); {
		case n > accepted:
			accepted, lastProgress = n, time.Now()
		case time.Since(lastProgress) > readyTimeout+r.interval:
			return fmt.Errorf("it has accepted no more than %d of %d samples", accepted, r.primeSamples())
		}
	}
	return nil
}

// measureWindow passes what each deployment uses during a span to save.
func (r *liveKubernetes) measureWindow(ctx context.Context, span time.Duration, save func(*liveCosts, liveUsage)) error {
	begin := time.Now()
	before, err := r.readUsage()
	if err != nil {
		return err
	}
	if err := r.watch(ctx, span); err != nil {
		return err
	}
	after, err := r.readUsage()
	if err != nil {
		return err
	}

	for i, d := range r.deployments {
		save(&d.costs, liveUsage{
			wall:         time.Since(begin),
			cpu:          after[i].cpu - before[i].cpu,
			samples:      after[i].samples - before[i].samples,
			inboundBytes: after[i].inboundBytes - before[i].inboundBytes,
		})
	}
	return nil
}

func (r *liveKubernetes) readUsage() ([]liveUsage, error) {
	var all []liveUsage
	for _, d := range r.deployments {
		meter := queryMeter{nodes: d.processes}
		cpu, err := meter.cpu()
		if err != nil {
			return nil, err
		}
		all = append(all, liveUsage{cpu: cpu, samples: float64(d.inbound.samples.Load()), inboundBytes: float64(d.inbound.bytes.Load())})
	}
	return all, nil
}

// watch polls connections and memory for a span.
func (r *liveKubernetes) watch(ctx context.Context, span time.Duration) error {
	for end := time.Now().Add(span); time.Now().Before(end); {
		if !pause(ctx, min(livePollInterval, time.Until(end))) {
			return ctx.Err()
		}
		if err := r.sockets.update(ctx); err != nil {
			return err
		}
		for _, d := range r.deployments {
			if err := d.pollMemory(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *deployment) pollMemory() error {
	bytes, err := (&queryMeter{nodes: d.processes}).anonymousMemory()
	if err != nil {
		return fmt.Errorf("read the memory of %s, which may have exited: %w", d, err)
	}
	d.costs.anonymous = append(d.costs.anonymous, bytes)
	d.costs.peakAnonymous = max(d.costs.peakAnonymous, bytes)
	return nil
}

// inspect reads one series of each pod back, and measures the live heap.
func (r *liveKubernetes) inspect(ctx context.Context, d *deployment) (err error) {
	// The newest sample may still be on its way.
	span := liveWindows * r.window()
	query := fmt.Sprintf("count(count_over_time(kube_pod_info[%dms]) >= %d)", span.Milliseconds(), int(span/r.interval)-1)
	d.costs.completePods, err = d.total(ctx, query)
	if err != nil || !d.isBarograph() {
		return err
	}

	heap, series, err := heapOf(ctx, d.processes)
	d.costs.heapPerSeries = ratio(heap, series)
	return err
}
