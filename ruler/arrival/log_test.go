package arrival_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/arrival"
)

const begin = 1_800_000_000_000 // milliseconds since 1970

// newLog returns a log that starts at begin, and a function that reports samples: their arrival and their timestamps
// are in seconds after begin.
func newLog() (l *arrival.Log, came func(after int64, times ...int64)) {
	l = arrival.NewLog(begin, 10*time.Minute, time.Hour)
	return l, func(after int64, times ...int64) {
		for i := range times {
			times[i] = begin + times[i]*1000
		}
		l.Came(begin+after*1000, slices.Max(times), slices.Values([][]int64{times}))
	}
}

func run(l *arrival.Log, from, to int64) {
	for s := from; s <= to; s++ {
		l.Since(begin + s*1000)
	}
}

func TestSamplesOfAnOutage(t *testing.T) {
	l, came := newLog()
	came(1, -3, -2, 1)
	came(2, -500, -200)
	came(3, -100, -40)
	came(4, 3, 4)
	run(l, 5, 5)
	r := l.Report(begin+5000, begin-300_000, begin-90_000)
	require.Equal(t, arrival.Report{
		Since: begin, Newest: begin, Able: begin, Recent: begin + 4000, Last: begin + 3000, Oldest: begin - 200_000, Follows: true,
	}, r)
	r = l.Report(begin+5000, begin-190_000, begin-150_000)
	require.Zero(t, r.Last, "no samples arrived for that time")
	require.Zero(t, r.Oldest)
	r = l.Report(begin+5000, begin-205_000, begin)
	require.EqualValues(t, begin-200_000, r.Oldest)
	require.EqualValues(t, begin+3000, r.Last)

	came(6, -5000) // The sample is older than the log looks back, and replaces nothing.
	require.Equal(t, r, l.Report(begin+6000, begin-205_000, begin))

	run(l, 7, 700)
	came(701, -100)
	require.EqualValues(t, begin+3000, l.Report(begin+701_000, begin-205_000, begin).Last, "no evaluation needs samples that arrive so late")
}

func TestHistoryIsNotNew(t *testing.T) {
	l, came := newLog()
	came(1, -61)
	require.Zero(t, l.Report(begin+1000, 0, 0).Recent)
	came(1, -61, -58)
	require.EqualValues(t, begin+1000, l.Report(begin+1000, 0, 0).Recent)
}

// A suspended process ingests nothing, and neither does one whose writes fail. Single failures do not count.
func TestSinceWhenSamplesAreTaken(t *testing.T) {
	l, came := newLog()
	run(l, 0, 100)
	l.Took(begin+100_000, false)
	run(l, 101, 103)
	l.Took(begin+103_000, true)
	require.EqualValues(t, begin, l.Report(begin+103_000, 0, 0).Able)

	run(l, 104, 1000)
	l.Took(begin+1_000_000, false)
	run(l, 1001, 1059)
	r := l.Report(begin+1_060_000, 0, 0)
	require.EqualValues(t, begin, r.Since)
	require.EqualValues(t, begin+1_060_000, r.Able, "no write succeeds at the moment")
	came(1060, 1030)
	l.Took(begin+1_061_000, true)
	run(l, 1062, 1069)
	r = l.Report(begin+1_070_000, begin+1_000_000, begin+1_060_000)
	require.EqualValues(t, begin+1_061_000, r.Able)
	require.EqualValues(t, begin+1_030_000, r.Oldest, "the oldest sample of the request that succeeded again")

	require.EqualValues(t, begin+1_090_000, l.Since(begin+1_090_000), "the process was suspended")
	require.EqualValues(t, begin+1_090_000, l.Report(begin+1_090_000, 0, 0).Able)
	require.EqualValues(t, begin, l.Since(begin), "the clock was set back")
}

func TestMerge(t *testing.T) {
	a := arrival.Report{Since: 10, Newest: 10, Able: 15, Recent: 50, Last: 60, Oldest: 5, Late: 61, Gained: 59, Follows: true}
	b := arrival.Report{Since: 20, Newest: 20, Able: 20, Follows: true}
	both := arrival.Report{Since: 10, Newest: 20, Able: 15, Recent: 50, Last: 60, Oldest: 5, Late: 61, Gained: 59, Follows: true}
	require.Equal(t, both, a.Merge(b))
	require.Equal(t, both, b.Merge(a))
}

func BenchmarkCame(b *testing.B) {
	times := make([]int64, 2000)
	for _, c := range []struct {
		name  string
		after int64
	}{{"noting", 1000}, {"later", 3_600_000}} {
		b.Run(c.name, func(b *testing.B) {
			l := arrival.NewLog(begin, 10*time.Minute, time.Hour)
			for i := int64(0); i < c.after; i += 1000 {
				l.Since(begin + i)
			}
			for i := range times {
				times[i] = begin + c.after + int64(i%20)*1000
			}
			b.ReportAllocs()
			for b.Loop() {
				l.Came(begin+c.after, times[0], slices.Values([][]int64{times}))
			}
		})
	}
}
