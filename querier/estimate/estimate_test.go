//go:build !race

package estimate

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	promvalue "github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	second      = 1000
	fiveMinutes = 5 * minuteMillis
	hour        = 60 * minuteMillis
)

// counter returns a sample every 15 s from start to end. Each adds rise, and begins at 0 if restarts says so.
func counter(start, end int64, v float64, rise func() float64, restarts func(t int64) bool) (samples []series.Sample) {
	for t := start; t < end; t += 15 * second {
		if restarts(t) {
			v = 0
		}
		v += rise()
		samples = append(samples, series.Sample{T: t, V: v})
	}
	return samples
}

func ten() float64 { return 10 }

func asHistograms(samples []series.Sample) (out []series.Sample) {
	for _, s := range samples {
		h := &histogram.FloatHistogram{Count: s.V, Sum: s.V, PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []float64{s.V}}
		out = append(out, series.Sample{T: s.T, FH: h})
	}
	return out
}

func downsample(t *testing.T, samples []series.Sample, width int64) []chunk.Chunk {
	t.Helper()
	var b chunk.Builder
	for _, s := range samples {
		require.NoError(t, b.Append(s))
	}
	chunks, err := chunk.Downsample(nil, b.Close(nil), width)
	require.NoError(t, err)
	for i := range chunks {
		require.True(t, chunks[i].Downsampled())
		if chunks[i].Enc == chunk.Thinned {
			chunks[i].WindowMinutes = uint16(width / minuteMillis)
		}
	}
	return chunks
}

func secondsOf(t *testing.T, chunks []chunk.Chunk) (times []int64) {
	t.Helper()
	it := chunk.NewIterator(chunks)
	for it.Next() != chunkenc.ValNone {
		times = append(times, it.AtT()/second)
	}
	require.NoError(t, it.Err())
	return times
}

// The increase of a counter in a crash loop is within 25 % for each hour, wherever the loop begins and ends, and however
// long the counter had run before.
func TestDrops(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	loops := 0
	for range 300 {
		width := []int64{fiveMinutes, 3 * fiveMinutes, hour}[rng.IntN(3)]
		period, initial := 15*second*(3+rng.Int64N(8)), []float64{0, 500, 1e9}[rng.IntN(3)]
		begin := rng.Int64N(2) * rng.Int64N(hour) // Half of the loops begin in the first window.
		end := begin + 4*hour + rng.Int64N(hour)
		rise := []func() float64{ten, func() float64 { return float64(7 + rng.IntN(7)) }}[rng.IntN(2)]
		samples := counter(7*second, 6*hour, initial, rise, func(t int64) bool {
			return t > begin+minuteMillis && t < end && (t-begin)%period < 15*second
		})
		chunks := downsample(t, samples, width)
		require.Len(t, chunks, 1)
		if !chunks[0].LacksDrops() { // Many restarts fell between two windows.
			continue
		}
		loops++
		windows, err := chunk.AppendWindows(nil, chunks[0])
		require.NoError(t, err)
		Drops(windows, width, nil)
		var want, got [6]float64
		for i, s := range samples[1:] {
			if before := samples[i]; (s.T-1)/width == (before.T-1)/width {
				if want[s.T/hour] += s.V; s.V >= before.V {
					want[s.T/hour] -= before.V
				}
			}
		}
		for _, w := range windows {
			require.True(t, w.HasDrops())
			got[w.FirstT/hour] += w.Last - w.First
			for _, d := range w.Drops {
				got[w.FirstT/hour] += d
			}
		}
		for i := range want {
			require.InEpsilon(t, want[i], got[i], 0.25, "hour %d, width %d, a restart every %d ms from %d to %d, first value %v", i, width, period, begin, end, initial)
		}
	}
	require.Greater(t, loops, 250)
}

// Remote read gets one sample for each window, also at midnight, and both sides of the reset of a histogram.
func TestLast(t *testing.T) {
	const midnight = dayMillis / second
	samples := counter(dayMillis-585*second, dayMillis+601*second, 0, ten, func(t int64) bool { return t == dayMillis+90*second })
	for _, c := range []struct {
		samples []series.Sample
		want    []int64
	}{
		{samples, []int64{midnight - 300, midnight, midnight + 300, midnight + 600, midnight + 615, midnight + 630}},
		{asHistograms(samples), []int64{midnight - 300, midnight, midnight + 75, midnight + 90, midnight + 300, midnight + 600, midnight + 615, midnight + 630}},
	} {
		var raw chunk.Builder
		for _, at := range []int64{615, 630} {
			s := c.samples[len(c.samples)-1]
			s.T = dayMillis + at*second
			require.NoError(t, raw.Append(s))
		}
		got, err := Last(raw.Close(downsample(t, c.samples, fiveMinutes)))
		require.NoError(t, err)
		require.Equal(t, c.want, secondsOf(t, got))
	}
}

// Fill adds only the samples that steps need, and stops when it runs out of memory.
func TestFill(t *testing.T) {
	floats := counter(7*second, 600*second, 0, ten, func(int64) bool { return false })
	for _, samples := range [][]series.Sample{floats, asHistograms(floats)} {
		chunks := downsample(t, samples, fiveMinutes)
		f := Filler{
			Take: func(int64) error { return nil },
			Use:  Use{Need: Latest, Start: 100 * second, Step: 300 * second, End: 400 * second, Range: fiveMinutes},
		}
		got, width, err := f.Fill(chunks)
		require.NoError(t, err)
		require.EqualValues(t, fiveMinutes, width)
		require.Equal(t, []int64{7, 97, 292, 307, 397, 592}, secondsOf(t, got))

		f.Use = Use{Need: Counter, Start: 100 * second, Step: 1, End: 100 * second, Range: 40 * second}
		got, _, err = f.Fill(chunks)
		require.NoError(t, err)
		require.Equal(t, []int64{7, 67, 82, 97, 292, 307, 592}, secondsOf(t, got))

		full := errors.New("no memory")
		f.Take = func(int64) error { return full }
		_, _, err = f.Fill(chunks)
		require.ErrorIs(t, err, full)
	}
}

func TestFillBetweenHistogramsThatAreTooWideTogether(t *testing.T) {
	const buckets = chunk.MaxBuckets/2 + 1
	var samples []series.Sample
	for i := range int32(3) {
		samples = append(samples, series.Sample{T: int64(7+100*i) * second, FH: &histogram.FloatHistogram{
			CounterResetHint: histogram.GaugeType, Schema: 8, Count: buckets,
			PositiveSpans:   []histogram.Span{{Offset: (i - 1) * buckets, Length: buckets}},
			PositiveBuckets: slices.Repeat([]float64{1}, buckets),
		}})
	}

	f := Filler{
		Take: func(int64) error { return nil },
		Use:  Use{Need: Latest, Start: 100 * second, Step: 1, End: 100 * second, Range: fiveMinutes},
	}
	got, _, err := f.Fill(downsample(t, samples, fiveMinutes))
	require.NoError(t, err)

	it := chunk.NewIterator(got)
	require.Equal(t, chunkenc.ValFloatHistogram, it.Seek(samples[0].T+1))
	at, h := it.AtFloatHistogram(nil)
	require.LessOrEqual(t, at, f.End)
	require.True(t, samples[0].FH.Equals(h.Compact(0)), "the first one lasts")
}

// If a range ends with a stale marker among the raw samples, its extrapolation depends on the number of dropped histograms.
func TestFillBeforeStaleMarker(t *testing.T) {
	const downsampled, lastScrape = 40, 892 * second
	marker := math.Float64frombits(promvalue.StaleNaN)
	samples := asHistograms(counter(7*second, lastScrape, 0, ten, func(int64) bool { return false }))

	for name, c := range map[string]struct {
		last        series.Sample
		wantWidth   int64
		wantSamples int
	}{
		"histogram":        {last: series.Sample{T: lastScrape, FH: samples[len(samples)-1].FH}, wantSamples: 24},
		"float marker":     {last: series.Sample{T: lastScrape, V: marker}, wantWidth: fiveMinutes, wantSamples: 60},
		"histogram marker": {last: series.Sample{T: lastScrape, FH: &histogram.FloatHistogram{Sum: marker}}, wantWidth: fiveMinutes, wantSamples: 60},
	} {
		t.Run(name, func(t *testing.T) {
			var raw chunk.Builder
			for _, s := range samples[downsampled:] {
				require.NoError(t, raw.Append(s))
			}
			require.NoError(t, raw.Append(c.last))

			f := Filler{
				Take: func(int64) error { return nil },
				Use:  Use{Need: Ends, Start: 900 * second, Step: 1, End: 900 * second, Range: 900 * second},
			}
			got, width, err := f.Fill(raw.Close(downsample(t, samples[:downsampled], fiveMinutes)))
			require.NoError(t, err)
			require.Equal(t, c.wantWidth, width)
			require.Len(t, secondsOf(t, got), c.wantSamples)
		})
	}
}

// A series counts as present throughout a gap. If it is scraped less often than the lookback, that is an estimate even before
// the first dropped sample.
func TestFillOfRarelyScrapedHistograms(t *testing.T) {
	var samples []series.Sample
	for i := range int64(30) {
		samples = append(samples, series.Sample{T: second + i*12*minuteMillis, V: float64(i + 1)})
	}
	chunks := downsample(t, asHistograms(samples), hour)

	for sinceSample, want := range map[int64]int64{fiveMinutes - 1: 0, fiveMinutes: hour, 11 * minuteMillis: hour} {
		at := hour + second + sinceSample
		f := Filler{Need: Latest, Start: at, Step: 1, End: at, Range: fiveMinutes, Take: func(int64) error { return nil }}
		_, inexact, err := f.Fill(chunks)
		require.NoError(t, err)
		require.Equal(t, want, inexact, "%d ms after a sample", sinceSample)
	}
}
