package changes

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func write(w *WriteLog, times ...int64) {
	b := NewBatch(slices.Values(times))
	w.Begin(b)
	w.End(b, b)
}

func TestWriteLogReportsOpenBatches(t *testing.T) {
	w := NewWriteLog()
	before, _ := w.Since(Stamp{})
	b := NewBatch(slices.Values([]int64{3_600_001, 0, 1999, 3_600_002}))
	want := []series.Span{{Mint: 0, Maxt: 1999}, {Mint: 3_600_000, Maxt: 3_600_999}}
	w.Begin(b)
	during, written := w.Since(before)
	require.Equal(t, want, written)
	_, written = w.Since(during)
	require.Equal(t, want, written, "the stamp does not cover a batch that is not readable yet")
	w.End(b, b)
	after, written := w.Since(during)
	require.Equal(t, want, written)
	_, written = w.Since(after)
	require.Empty(t, written)
}

func TestWriteLogKeepsDistantTimesApart(t *testing.T) {
	const now = 1000 * day
	times := []int64{now - day}
	for i := range int64(3 * MaxSpans) {
		times = append(times, now+3*second*i)
	}
	w := NewWriteLog()
	before, _ := w.Since(Stamp{})
	write(w, times...)
	_, written := w.Since(before)
	require.LessOrEqual(t, len(written), MaxSpans)
	require.Equal(t, series.Span{Mint: now - day, Maxt: now - day + 999}, written[0])
	require.Equal(t, int64(now), written[1].Mint)
}

func TestWriteLogMissesNothing(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	w := NewWriteLog()
	stamp, _ := w.Since(Stamp{})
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
		stamp, written = w.Since(stamp)
		require.LessOrEqual(t, len(written), MaxSpans)
		for _, at := range all {
			require.True(t, slices.ContainsFunc(written, func(s series.Span) bool { return s.Mint <= at && at <= s.Maxt }), at)
		}
	}
}

func TestResumedWriteLog(t *testing.T) {
	w := NewWriteLog()
	write(w, 0)
	before, _ := w.Since(Stamp{})
	for at := int64(1); at < 1e11; at *= 7 { // The oldest times move to wider buckets.
		write(w, at, -at)
	}
	_, want := w.Since(before)
	saved := w.Save()
	write(w, 5) // This is lost when the disk is rolled back.
	beyond, _ := w.Since(before)

	resumed, err := ResumeWriteLog(saved, time.Unix(1, 0))
	require.NoError(t, err)
	now, written := resumed.Since(before)
	require.Equal(t, before.Life, now.Life)
	require.Equal(t, want, written)
	write(resumed, 2e11)
	for _, since := range []Stamp{now, beyond} {
		_, written = resumed.Since(since)
		require.Equal(t, []series.Span{{Mint: 2e11, Maxt: 2e11 + 999}}, written)
	}

	for i := range saved {
		damaged := slices.Clone(saved)
		damaged[i]++
		for _, b := range [][]byte{damaged, saved[:i]} {
			_, err := ResumeWriteLog(b, time.Time{})
			require.ErrorIs(t, err, errSaved)
		}
	}
}

func FuzzResumeWriteLog(f *testing.F) {
	w := NewWriteLog()
	write(w, 0, 1e9)
	saved := w.Save()
	f.Add(saved[:len(saved)-crc32.Size])
	f.Fuzz(func(t *testing.T, body []byte) {
		if w, err := ResumeWriteLog(binary.LittleEndian.AppendUint32(body, crc32.ChecksumIEEE(body)), time.Unix(0, 0)); err == nil {
			_, err = ResumeWriteLog(w.Save(), time.Unix(0, 0))
			require.NoError(t, err)
		}
	})
}
