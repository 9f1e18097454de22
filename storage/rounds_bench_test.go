package storage

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wal"
)

// scrapes makes the samples of many series in scattered order. Half of them are constant, the others are counters and gauges.
type scrapes struct {
	refs   []series.Ref
	values []float64
	rng    *rand.Rand
	frame  frame.Frame
}

func newScrapes(t testing.TB, db *DB, n int) *scrapes {
	s := &scrapes{values: make([]float64, n), rng: rand.New(rand.NewPCG(1, 2))}
	for some := range slices.Chunk(machines(n), perWrite) {
		var err error
		s.refs, err = db.Refs(t.Context(), s.refs, some)
		require.NoError(t, err)
	}
	s.rng.Shuffle(n, func(i, j int) { s.refs[i], s.refs[j] = s.refs[j], s.refs[i] })
	return s
}

// round passes a sample of each series to write, in frames of that size.
func (s *scrapes) round(at int64, size int, write func(*frame.Frame)) {
	f := &s.frame
	for from := 0; from < len(s.refs); from += size {
		to := min(from+size, len(s.refs))
		f.Refs, f.Values, f.Times = s.refs[from:to], s.values[from:to], f.Times[:0]
		for i, ref := range f.Refs {
			switch ref.Index() % 8 {
			case 0, 1:
				f.Values[i] += float64(s.rng.IntN(500))
			case 2:
				f.Values[i] += float64(s.rng.IntN(1 << 20))
			case 3:
				f.Values[i] = float64(s.rng.IntN(10_000)) / 100
			}
			f.Times = append(f.Times, at+int64(ref.Index()/busyMachine*37%10_000))
		}
		write(f)
	}
}

// BenchmarkRounds reports the CPU time of the median and the dearest scrape, from some time before the end of a slot until its flush.
// A flush or a checkpoint counts for the round in which it begins, and those rounds are reported separately.
func BenchmarkRounds(b *testing.B) {
	for _, c := range []struct {
		series         int
		interval, span time.Duration
	}{
		{liveSeries, 15 * time.Second, 35 * time.Minute},
		{30_000, 15 * time.Second, 2 * time.Hour},
		{30_000, time.Minute, 2 * time.Hour},
	} {
		b.Run(fmt.Sprintf("series=%d/interval=%s", c.series, c.interval), func(b *testing.B) {
			for b.Loop() {
				scrapeUntilFlush(b, c.series, c.interval, c.span)
			}
		})
	}
}

func scrapeUntilFlush(b *testing.B, n int, interval, span time.Duration) {
	var flushed FlushInfo
	db := runIn(b, b.TempDir(), Options{WALSync: wal.Off, Retention: century, Events: Events{Flushed: func(f FlushInfo) { flushed = f }}})
	defer db.stop()
	type round struct {
		number int
		cpu    int // ns for each series
	}
	var (
		rounds                   []round
		total, flush, checkpoint float64
	)
	s, i := newScrapes(b, db.DB, n), 0
	for at := longAgo + testSlot - span.Milliseconds(); flushed.Parts == 0; at, i = at+interval.Milliseconds(), i+1 {
		began, segment := cpuTime(), db.checkpointer.segment
		s.round(at, perWrite, func(f *frame.Frame) { put(b, db.DB, f) })
		db.Maintain(b.Context(), time.UnixMilli(at))
		cpu := float64(cpuTime()-began) / float64(n)
		switch total += cpu; {
		case flushed.Parts > 0:
			flush = cpu
		case db.checkpointer.segment != segment:
			checkpoint = max(checkpoint, cpu)
		default:
			rounds = append(rounds, round{i, int(cpu)})
		}
	}
	slices.SortFunc(rounds, func(x, y round) int { return cmp.Compare(y.cpu, x.cpu) })
	b.Log("the dearest rounds, in ns a series:", rounds[:16])
	b.ReportMetric(total/float64(i), "mean-ns/series")
	b.ReportMetric(float64(rounds[len(rounds)/2].cpu), "median-ns/series")
	b.ReportMetric(float64(rounds[0].cpu), "worst-ns/series")
	b.ReportMetric(checkpoint, "checkpoint-ns/series")
	b.ReportMetric(flush, "flush-ns/series")
	b.ReportMetric(float64(flushed.Bytes)/float64(flushed.Samples), "disk-B/sample")
}

// BenchmarkSerialStage measures what a node does for one batch of writes after the other: encoding it for the log, and appending it
// to the head. Three million series are written in scattered order.
func BenchmarkSerialStage(b *testing.B) {
	db := runIn(b, b.TempDir(), Options{WALSync: wal.Off})
	s, at := newScrapes(b, db.DB, 3*liveSeries), longAgo
	for _, size := range []int{perWrite, 16 * perWrite} {
		b.Run(fmt.Sprint("batch=", size), func(b *testing.B) {
			var cpu time.Duration
			for b.Loop() {
				s.round(at, size, func(f *frame.Frame) {
					began := cpuTime()
					put(b, db.DB, f)
					cpu += cpuTime() - began
				})
				at += 15_000
			}
			b.ReportMetric(float64(cpu)/float64(b.N*len(s.refs)), "cpu-ns/sample")
		})
	}
}
