package main

import (
	"fmt"
	"io"
	"strings"
)

// scaleRow is a row of the table that "bench scale" prints.
type scaleRow struct {
	name string
	// value returns false if the figure was not measured.
	value func(r *scaleResult) (float64, bool)
	// relative adds the ratio to the first cluster.
	relative bool
}

// scaleRows returns the rows. fixedHeap is the heap of an empty node in bytes.
func scaleRows(fixedHeap float64) []scaleRow {
	latency := func(percentile int) func(*scaleResult) (float64, bool) {
		return func(r *scaleResult) (float64, bool) {
			if r.load == nil {
				return 0, false
			}
			return r.load.percentile(percentile).Seconds() * 1000, true
		}
	}
	calls := func(c *queryCost) (float64, bool) {
		if c == nil {
			return 0, false
		}
		return c.calls, true
	}
	bytes := func(c *queryCost) (float64, bool) {
		if c == nil {
			return 0, false
		}
		return c.bytes, true
	}
	return []scaleRow{
		{"until all nodes are ready, s", func(r *scaleResult) (float64, bool) { return r.ready.Seconds(), r.ready > 0 }, false},
		{"samples rejected", func(r *scaleResult) (float64, bool) { return float64(r.rejected), r.load != nil }, false},
		{"samples with a temporary error or no response", func(r *scaleResult) (float64, bool) { return float64(r.failed), r.load != nil }, false},
		{"series that a node stores", func(r *scaleResult) (float64, bool) { return r.series, r.series > 0 }, false},
		{"heap of an empty node, MB", func(r *scaleResult) (float64, bool) { return r.emptyHeap / 1e6, r.emptyHeap > 0 }, true},
		{"heap per stored series, bytes", func(r *scaleResult) (float64, bool) { return r.heap / r.series, r.series > 0 }, true},
		{"the same without the first cluster's empty heap", func(r *scaleResult) (float64, bool) {
			return (r.heap - fixedHeap) / r.series, r.series > 0 && fixedHeap > 0
		}, true},
		{"CPU of all nodes per sample, less idle CPU, ns", (*scaleResult).cpuPerSample, true},
		{"write latency, p50, ms", latency(50), false},
		{"write latency, p99, ms", latency(99), false},
		{"idle CPU of a node, ms/s", func(r *scaleResult) (float64, bool) { return r.idleCPU * 1000, r.idleCPU > 0 }, true},
		{"calls between nodes for an instant query", func(r *scaleResult) (float64, bool) { return calls(r.instant) }, false},
		{"the same for an uncached range query", func(r *scaleResult) (float64, bool) { return calls(r.ranged) }, false},
		{"the same for the instant query with one node killed", func(r *scaleResult) (float64, bool) { return calls(r.degraded) }, false},
		{"bytes to the queried node for the instant query", func(r *scaleResult) (float64, bool) { return bytes(r.instant) }, false},
		{"the same with one node killed", func(r *scaleResult) (float64, bool) { return bytes(r.degraded) }, false},
		{"ratio of these two", func(r *scaleResult) (float64, bool) {
			healthy, _ := bytes(r.instant)
			degraded, ok := bytes(r.degraded)
			return degraded / healthy, ok && healthy > 0 && r.instant.calls > 0
		}, false},
	}
}

// cpuPerSample returns the CPU time of all nodes per stored sample in ns, without what they would have used when idle.
// There is no figure if they were as busy after the load as during it.
func (r *scaleResult) cpuPerSample() (float64, bool) {
	if r.load == nil || r.load.samples == 0 || r.idleCPU == 0 {
		return 0, false
	}
	idle := r.idleCPU * float64(r.nodes) * float64(r.loadWall)
	return (float64(r.loadCPU) - idle) / float64(r.load.samples), float64(r.loadCPU) > idle
}

// printScale prints a column for each cluster.
func printScale(out io.Writer, results []*scaleResult) {
	fmt.Fprint(out, "| nodes |")
	for _, r := range results {
		fmt.Fprintf(out, " %d |", r.nodes)
	}
	fmt.Fprintf(out, "\n| --- |%s\n", strings.Repeat(" ---: |", len(results)))
	for _, row := range scaleRows(results[0].emptyHeap) {
		fmt.Fprintf(out, "| %s |", row.name)
		first, hasFirst := row.value(results[0])
		for i, r := range results {
			switch v, ok := row.value(r); {
			case !ok:
				fmt.Fprint(out, " – |")
			case row.relative && hasFirst && i > 0:
				fmt.Fprintf(out, " %s (%.2f ×) |", figure(v), v/first)
			default:
				fmt.Fprintf(out, " %s |", figure(v))
			}
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintln(out)
	for _, r := range results {
		if r.limitLifted {
			fmt.Fprintf(out, "%d nodes: samples were rejected during the warm-up, so the series limit was lifted after it.\n\n", r.nodes)
		}
		if r.failure != nil {
			fmt.Fprintf(out, "%d nodes: %v.\n\n", r.nodes, r.failure)
		}
	}
}
