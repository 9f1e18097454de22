package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// liveColumn is a figure of a deployment. It is NaN where it does not apply.
type liveColumn struct {
	title string
	value func(*deployment) float64
}

var liveColumns = []liveColumn{
	{"CPU, ms/s", func(d *deployment) float64 { return 1000 * ratio(d.costs.whole().cpu, d.costs.whole().wall) }},
	{"µs/sample, median", func(d *deployment) float64 { return median(d.costs.microsPerSample(0)) }},
	{"µs/sample, peak", func(d *deployment) float64 { return slices.Max(d.costs.microsPerSample(0)) }},
	{"µs/sample less idle, median", func(d *deployment) float64 { return median(d.costs.microsPerSample(d.costs.idleCores)) }},
	{"anonymous RSS, median MiB", func(d *deployment) float64 { return median(d.costs.anonymous) / (1 << 20) }},
	{"anonymous RSS, peak MiB", func(d *deployment) float64 { return d.costs.peakAnonymous / (1 << 20) }},
	{"live heap, B/series", (*deployment).heapPerSeries},
	{"inbound, kB/s", func(d *deployment) float64 { return d.costs.kBPerSecond(d.costs.whole().inboundBytes) }},
	{"across zones, kB/s", func(d *deployment) float64 { return d.costs.kBPerSecond(d.costs.traffic.across) }},
	{"within zones, kB/s", func(d *deployment) float64 { return d.costs.kBPerSecond(d.costs.traffic.within) }},
	{"B/replicated sample", (*deployment).bytesPerReplicatedSample},
	{"B/forwarded sample", (*deployment).bytesPerForwardedSample},
}

// microsPerSample returns the CPU time of a sample in each window, without that of idleCores.
func (c *liveCosts) microsPerSample(idleCores float64) []float64 {
	var all []float64
	for _, w := range c.windows {
		all = append(all, 1e6*(w.cpu.Seconds()-idleCores*w.wall.Seconds())/w.samples)
	}
	return all
}

func (c *liveCosts) kBPerSecond(bytes float64) float64 {
	return bytes / 1000 / c.whole().wall.Seconds()
}

func (d *deployment) heapPerSeries() float64 {
	if !d.isBarograph() {
		return math.NaN()
	}
	return d.costs.heapPerSeries
}

func (d *deployment) bytesPerReplicatedSample() float64 {
	return d.costs.increase["barograph_stream_sent_bytes_total"] / d.costs.increase["barograph_stream_sent_samples_total"]
}

// bytesPerForwardedSample assumes that samples arrive evenly at all nodes, which forward those of the shards that they lack.
func (d *deployment) bytesPerForwardedSample() float64 {
	bytes := d.costs.increase["barograph_forward_sent_bytes_total"]
	if bytes == 0 {
		return math.NaN()
	}
	written := d.costs.increase["barograph_router_samples_total"] / float64(d.layout.factor)
	forwardedShare := 1 - float64(d.layout.factor)/float64(d.layout.nodes)
	return bytes / (written * forwardedShare)
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

func (r *liveKubernetes) printSetup(ctx context.Context, out io.Writer) {
	fmt.Fprintf(out, "%d series of %d pods on %d targets, every %s; %d rules; %d zones; %d windows of %s\n",
		r.exporters.series, r.pods, len(r.exporters.targets), r.interval, r.ruleCount, r.zones, liveWindows, r.window())

	fmt.Fprint(out, "Sent by Prometheus ", version(ctx, target{name: "prometheus", binary: r.prometheus}))
	printed := map[string]bool{}
	for _, d := range r.deployments {
		if !printed[d.name] {
			printed[d.name] = true
			fmt.Fprintf(out, "; %s %s", d.name, version(ctx, d.target))
		}
	}
	fmt.Fprint(out, "\n\n")
}

// printLiveCosts prints a row for each deployment, and then Barograph's ratios to the others of the same size.
func printLiveCosts(out io.Writer, all []*deployment) {
	row := func(name string, cell func(liveColumn) string) {
		cells := []string{name}
		for _, column := range liveColumns {
			cells = append(cells, cell(column))
		}
		fmt.Fprintf(out, "| %s |\n", strings.Join(cells, " | "))
	}
	row("totals of all processes", func(c liveColumn) string { return c.title })
	row("---", func(liveColumn) string { return "---:" })
	for _, d := range all {
		row(d.String(), func(c liveColumn) string { return figure(c.value(d)) })
	}

	for _, ours := range all {
		for _, other := range all {
			sameSetup := ours.layout.nodes == other.layout.nodes && ours.scrapes == other.scrapes
			if sameSetup && ours.name == "barograph" && other.name != ours.name {
				row(fmt.Sprintf("%s / %s", ours, other), func(c liveColumn) string { return figure(c.value(ours) / c.value(other)) })
			}
		}
	}
	fmt.Fprintln(out)
}
