package changes

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func entryOf(times ...int64) *Entry {
	var c Times
	c.Add(times...)
	return &Entry{Cause: Written, Spans: c.Spans()}
}

func write(j *Journal, times ...int64) {
	e := entryOf(times...)
	j.Begin(e)
	j.End(e, e.Spans)
}

func TestJournalReportsOpenBatches(t *testing.T) {
	w := NewJournal(false)
	before, _ := w.Writes(Stamp{})
	b := entryOf(3_600_001, 0, 1999, 3_600_002)
	want := []series.Span{{Mint: 0, Maxt: 1999}, {Mint: 3_600_000, Maxt: 3_600_999}}
	w.Begin(b)
	during, written := w.Writes(before)
	require.Equal(t, want, written)
	_, written = w.Writes(during)
	require.Equal(t, want, written, "the stamp does not cover a batch that is not readable yet")
	w.End(b, b.Spans)
	after, written := w.Writes(during)
	require.Equal(t, want, written)
	_, written = w.Writes(after)
	require.Empty(t, written)
}

func TestJournalKeepsDistantTimesApart(t *testing.T) {
	const now = 1000 * day
	times := []int64{now - day}
	for i := range int64(3 * MaxSpans) {
		times = append(times, now+3*second*i)
	}
	w := NewJournal(false)
	before, _ := w.Writes(Stamp{})
	write(w, times...)
	_, written := w.Writes(before)
	require.LessOrEqual(t, len(written), MaxSpans)
	require.Equal(t, series.Span{Mint: now - day, Maxt: now - day + 999}, written[0])
	require.Equal(t, int64(now), written[1].Mint)
}

func TestJournalMissesNothing(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	w := NewJournal(false)
	stamp, _ := w.Writes(Stamp{})
	for range 200 {
		var all []int64
		for range 1 + rnd.IntN(4) {
			times := []int64{[]int64{math.MinInt64, -1, 0, math.MaxInt64}[rnd.IntN(4)]}
			for spread := int64(1) << rnd.IntN(40); len(times) < 100; {
				times = append(times, rnd.Int64N(spread)-spread/4)
			}
			write(w, times...)
			all = append(all, times...)
		}
		var written []series.Span
		stamp, written = w.Writes(stamp)
		require.LessOrEqual(t, len(written), MaxSpans)
		for _, at := range all {
			require.True(t, slices.ContainsFunc(written, func(s series.Span) bool { return s.Mint <= at && at <= s.Maxt }), at)
		}
	}
}

// savedWrites returns what release 0.4.0 saves after two writes, and the stamp between them.
func savedWrites(t testing.TB) ([]byte, Stamp) {
	saved, err := os.ReadFile("testdata/v1/writes")
	require.NoError(t, err)
	return saved, Stamp{Life: 0x995e5cad5895e67f, Count: 1}
}

func TestResumedWrites(t *testing.T) {
	const secondWrite = 1_699_999_260_000
	saved, before := savedWrites(t)
	resumed, err := ResumeWrites(saved, time.Unix(1, 0))
	require.NoError(t, err)
	now, written := resumed.Writes(before)
	require.Equal(t, before.Life, now.Life)
	require.Equal(t, []series.Span{{Mint: secondWrite, Maxt: secondWrite + 999}}, written)

	// If the disk was rolled back, a reader has a stamp beyond the saved ones.
	beyond := Stamp{Life: before.Life, Count: before.Count + 10}
	write(resumed, 2e12)
	for _, since := range []Stamp{now, beyond} {
		_, written = resumed.Writes(since)
		require.Equal(t, []series.Span{{Mint: 2e12, Maxt: 2e12 + 999}}, written)
	}

	for i := range saved {
		damaged := slices.Clone(saved)
		damaged[i]++
		for _, b := range [][]byte{damaged, saved[:i]} {
			_, err := ResumeWrites(b, time.Time{})
			require.ErrorIs(t, err, errSaved)
		}
	}
}

func FuzzResumeWrites(f *testing.F) {
	saved, stamp := savedWrites(f)
	f.Add(saved[:len(saved)-crc32.Size])
	f.Fuzz(func(t *testing.T, body []byte) {
		if w, err := ResumeWrites(binary.LittleEndian.AppendUint32(body, crc32.ChecksumIEEE(body)), time.Unix(0, 0)); err == nil {
			_, written := w.Writes(stamp)
			require.False(t, slices.ContainsFunc(written, func(s series.Span) bool { return s.Mint > s.Maxt }))
		}
	})
}

func BenchmarkWrite(b *testing.B) {
	const samples, interval = 2000, 15 * second
	for name, perSeries := range map[string]int64{"scrape": 1, "backlog": 20, "history": samples} {
		b.Run(name, func(b *testing.B) {
			var times []int64
			for i := range int64(samples) {
				times = append(times, i%perSeries*interval)
			}
			j := NewJournal(true)
			for b.Loop() {
				write(j, times...)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/samples, "ns/sample")
		})
	}
}
