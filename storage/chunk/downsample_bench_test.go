//go:build !race

package chunk_test

import (
	"maps"
	"math"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/storagetest"
)

// BenchmarkFold folds a day of a host's series, a fair mixture, and those of each class.
func BenchmarkFold(b *testing.B) {
	const samples = 24 * 240
	f := storagetest.NewFleet(storagetest.FleetOptions{Seed: 1})
	cols := make([]column, len(f.Series()))
	var points []storagetest.Point
	for i := range int64(samples) {
		points = f.Scrape(points[:0], 1_700_006_400_000+15_000*i)
		for _, p := range points {
			c := &cols[p.Series]
			c.ts, c.vs = append(c.ts, p.T), append(c.vs, p.V)
		}
	}
	classes := map[string][][]chunk.Chunk{}
	for i, s := range f.Series() {
		class := classOf(string(s.Labels.Get(model.MetricNameLabel)))
		if !slices.ContainsFunc(cols[i].vs, func(v float64) bool { return v != cols[i].vs[0] }) {
			class = "constant"
		}
		chunks := cols[i].split(480, smallest)
		classes[class], classes["all"] = append(classes[class], chunks), append(classes["all"], chunks)
	}
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		b.Run(class, func(b *testing.B) {
			size, least := 0, time.Duration(math.MaxInt64)
			for b.Loop() {
				begin := cpuTime(b)
				size = 0
				for _, chunks := range classes[class] {
					narrow, wide, err := chunk.DownsampleTwice(chunks, 300_000, 24*3_600_000)
					if err != nil {
						b.Fatal(err)
					}
					for _, c := range append(narrow, wide...) {
						size += len(c.Data)
					}
				}
				least = min(least, cpuTime(b)-begin)
			}
			n := float64(samples * len(classes[class]))
			b.ReportMetric(float64(least.Nanoseconds())/n, "least-cpu-ns/sample")
			b.ReportMetric(float64(size)/n*20, "B/window")
			b.ReportMetric(float64(len(classes[class])), "series")
		})
	}
}

// cpuTime returns the CPU time of the process so far.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
