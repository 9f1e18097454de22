package dirimport

import (
	"math"
	"testing"

	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// samplesFrom returns samples at consecutive milliseconds.
func samplesFrom(first int64, values ...float64) (all []series.Sample) {
	for i, v := range values {
		all = append(all, series.Sample{T: first + int64(i), V: v})
	}
	return all
}

func TestRestoreDigits(t *testing.T) {
	const (
		exact, rounded    = 1234.567890123456, 1234.567890123
		next, nextRounded = 1300.000000000444, 1300.0
		lower             = 1000.5
	)
	stale := math.Float64frombits(value.StaleNaN)
	for name, tc := range map[string]struct {
		stored         []series.Sample
		imported, want []float64 // from the time 10 on
		changed        int64
	}{
		"before a stored sample": {samplesFrom(20, exact), []float64{lower, rounded, rounded}, []float64{lower, exact, exact}, 2},
		"after a stored sample":  {samplesFrom(5, exact), []float64{rounded, rounded, next}, []float64{exact, exact, next}, 2},
		"at the same times":      {samplesFrom(10, exact, next), []float64{rounded, nextRounded}, []float64{exact, next}, 2},
		"across a stale marker":  {samplesFrom(20, stale, exact), []float64{rounded, stale, rounded}, []float64{exact, stale, exact}, 2},
		"only the adjacent run":  {samplesFrom(20, exact), []float64{rounded, lower, rounded}, []float64{rounded, lower, exact}, 1},
		"a second import":        {samplesFrom(10, exact, exact), []float64{rounded, rounded}, []float64{exact, exact}, 2},
		"an integer's last bit":  {samplesFrom(20, 7e15+3), []float64{7e15 + 4}, []float64{7e15 + 3}, 1},

		"equal values":         {samplesFrom(20, exact), []float64{exact}, []float64{exact}, 0},
		"a real change":        {samplesFrom(20, exact), []float64{exact - 1e-6}, []float64{exact - 1e-6}, 0},
		"large integers":       {samplesFrom(20, 1e15+1), []float64{1e15}, []float64{1e15}, 0},
		"a time in seconds":    {samplesFrom(20, 1.8e9+0.002), []float64{1.8e9 + 0.001}, []float64{1.8e9 + 0.001}, 0},
		"an infinite neighbor": {samplesFrom(20, math.Inf(1)), []float64{1}, []float64{1}, 0},
	} {
		imported := samplesFrom(10, tc.imported...)
		require.Equal(t, tc.changed, restoreDigits(imported, tc.stored), name)
		for i, s := range imported {
			require.Equal(t, math.Float64bits(tc.want[i]), math.Float64bits(s.V), "%s: sample %d is %v", name, i, s.V)
		}
	}
}

func TestCountDips(t *testing.T) {
	for name, tc := range map[string]struct {
		values []float64
		want   int64
	}{
		"a counter":         {[]float64{1000, 1010, 1010, 1020}, 0},
		"a reset":           {[]float64{1000, 1010, 5, 15}, 0},
		"two scrapers":      {[]float64{1000, 1010, 1008, 1030, 1029, 1050}, 2},
		"a dip after a gap": {[]float64{1000, 1010, math.NaN(), 1008, 1030}, 1},
		"a gauge":           {[]float64{100, 104, 99, 103, 100}, 0},
	} {
		require.Equal(t, tc.want, countDips(tc.values), name)
	}
}

func TestInterleaved(t *testing.T) {
	const interval = 15_000
	const later = 2 * maxPause
	scrapes := []int64{interval, 2 * interval, 3 * interval, later, later + interval}
	require.Equal(t, []series.Span{{Mint: interval, Maxt: 3 * interval}, {Mint: later, Maxt: later + interval}},
		interleaved(scrapes, []int64{0, interval + 1, 2*interval + 1, later + 1}))
	require.Empty(t, interleaved(scrapes, []int64{0, interval - 1}), "the source's samples end before the first scrape")
	require.Empty(t, interleaved(scrapes, []int64{maxPause}), "they fill an outage")
}
