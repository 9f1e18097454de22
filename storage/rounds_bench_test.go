package storage

import (
	"cmp"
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

// BenchmarkRounds scrapes a million series for three hours, and reports the CPU time of the median and the dearest rounds, with
// all maintenance.
func BenchmarkRounds(b *testing.B) {
	for _, interval := range []time.Duration{15 * time.Second, time.Minute} {
		b.Run(interval.String(), func(b *testing.B) {
			for b.Loop() {
				scrapeForHours(b, interval)
			}
		})
	}
}

func scrapeForHours(b *testing.B, interval time.Duration) {
	var flushed FlushInfo
	db := runIn(b, b.TempDir(), Options{WALSync: wal.Off, Retention: century, Events: Events{Flushed: func(f FlushInfo) { flushed = f }}})
	defer db.stop()
	type round struct {
		number int
		cpu    int // ns for each series
	}
	var (
		rounds       []round
		total, flush float64
	)
	s := newScrapes(b, db.DB, liveSeries)
	n := int(3 * time.Hour / interval)
	for i := range n {
		at, began, was := longAgo+int64(i)*interval.Milliseconds(), cpuTime(), flushed
		s.round(at, perWrite, func(f *frame.Frame) { put(b, db.DB, f) })
		db.Maintain(b.Context(), time.UnixMilli(at))
		cpu := float64(cpuTime()-began) / liveSeries
		if total += cpu; flushed != was {
			flush = cpu
		} else {
			rounds = append(rounds, round{i, int(cpu)})
		}
	}
	slices.SortFunc(rounds, func(x, y round) int { return cmp.Compare(y.cpu, x.cpu) })
	b.Log("the dearest rounds, in ns a series:", rounds[:16])
	b.ReportMetric(total/float64(n), "mean-ns/series")
	b.ReportMetric(float64(rounds[len(rounds)/2].cpu), "median-ns/series")
	b.ReportMetric(float64(rounds[0].cpu), "worst-ns/series")
	b.ReportMetric(flush, "flush-ns/series")
	b.ReportMetric(float64(flushed.Bytes)/float64(flushed.Samples), "disk-B/sample")
}
