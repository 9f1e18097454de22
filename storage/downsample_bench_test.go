package storage

import (
	"context"
	"runtime"
	runtimemetrics "runtime/metrics"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/wal"
)

// BenchmarkFold measures folding a sealed day of 16 hosts, by scrape interval. It reports the size, the CPU time and the additional memory.
func BenchmarkFold(b *testing.B) {
	for _, interval := range []time.Duration{15 * time.Second, time.Minute} {
		b.Run(interval.String(), func(b *testing.B) {
			var sealed, folded SealInfo
			var spent time.Duration
			most := uint64(0)
			for range b.N {
				db := runIn(b, b.TempDir(), Options{
					Tiers: fiveMinutes(2 * century), WALSync: wal.Off,
					Events: Events{Sealed: func(i SealInfo) { sealed = i }, Folded: func(i SealInfo) { folded = i }},
				})
				s := newScraper(b, db.DB, 16)
				for at := midnight; at < midnight+dayMillis; at += interval.Milliseconds() {
					s.scrape(at)
					if (at-midnight)%testSlot == 0 {
						db.Maintain(b.Context(), time.UnixMilli(at+testSlot/2))
					}
				}
				require.NoError(b, db.Seal(context.Background()))
				runtime.GC()
				before := heapInUse()
				done := make(chan struct{})
				go func() {
					defer close(done)
					begin := cpuTime()
					require.NoError(b, runJob(context.Background(), db.DB, downsampleJob{midnight, midnight + dayMillis, windowWidth, true}))
					spent += cpuTime() - begin
				}()
				for folding := true; folding; {
					select {
					case <-done:
						folding = false
					case <-time.After(10 * time.Millisecond):
						most = max(most, heapInUse()-min(before, heapInUse()))
					}
				}
				db.stop()
			}
			n := float64(sealed.Samples)
			b.ReportMetric(float64(folded.BytesOut)/float64(folded.BytesIn), "of-raw-bytes")
			b.ReportMetric(float64(spent.Nanoseconds())/float64(b.N)/n, "cpu-ns/sample")
			b.ReportMetric(float64(most)/(1<<20), "MiB")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// heapInUse returns the size of the heap. Unlike runtime.ReadMemStats it does not stop the process.
func heapInUse() uint64 {
	m := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}}
	runtimemetrics.Read(m)
	return m[0].Value.Uint64() + m[1].Value.Uint64()
}
