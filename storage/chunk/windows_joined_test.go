//go:build !race

package chunk

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// hourOf returns an hour of samples at a distance.
func hourOf(from, step int64, v func(i int64) float64) []Chunk {
	var ts []int64
	var vs []float64
	for at := from + step; at <= from+60*minuteMillis; at += step {
		ts, vs = append(ts, at), append(vs, v(at/step))
	}
	return encoded(ts, vs)
}

func one(int64) float64 { return 1 }

// A sum that is no number stays so when windows are encoded again, though all that is shown of the samples are numbers.
func TestJoinWindowsWithNaN(t *testing.T) {
	folded, err := Downsample(nil, hourOf(0, 15_000, func(i int64) float64 {
		if i%20 == 7 {
			return math.NaN()
		}
		return float64(i)
	}), fiveMinutes)
	require.NoError(t, err)
	hour, err := Downsample(nil, folded, 12*fiveMinutes)
	require.NoError(t, err)
	ws, err := windowsIn(nil, hour)
	require.NoError(t, err)
	require.Len(t, ws, 1)
	require.True(t, math.IsNaN(ws[0].Sum), "%v", ws[0].Sum)
	require.InDelta(t, 240, ws[0].Most, 0)
}

// Late samples of an hour replace its windows of 5 minutes only if they are more than all of these have.
func TestJoinWindowsOfTwoWidths(t *testing.T) {
	narrow, err := Downsample(nil, hourOf(0, 15_000, one), fiveMinutes)
	require.NoError(t, err)
	late, err := Downsample(nil, hourOf(7, 110_000, one), 12*fiveMinutes)
	require.NoError(t, err)
	for _, chunks := range [][]Chunk{append(narrow, late...), append(late, narrow...)} {
		joined, err := Downsample(nil, chunks, 12*fiveMinutes)
		require.NoError(t, err)
		ws, err := windowsIn(nil, joined)
		require.NoError(t, err)
		require.Len(t, ws, 1)
		require.EqualValues(t, 240, ws[0].Count)
	}
}

// Late samples change the windows that they lie in, and not the width of others.
func TestSettleKeepsWidths(t *testing.T) {
	wide, err := Downsample(nil, hourOf(0, 15_000, one), 12*fiveMinutes)
	require.NoError(t, err)
	narrow, err := Downsample(nil, hourOf(24*60*minuteMillis, 15_000, one), fiveMinutes)
	require.NoError(t, err)
	late := hourOf(24*60*minuteMillis+20*minuteMillis, 1_000, one)
	settled, err := Settle(append(append(wide, narrow...), late...))
	require.NoError(t, err)
	require.EqualValues(t, 12*fiveMinutes, settled[0].Width())
	ws := windowsOf(t, settled[1:2])
	require.Len(t, ws, 12)
	require.EqualValues(t, 20, ws[3].Count)
	require.EqualValues(t, 300, ws[4].Count)
	for _, c := range settled[2:] {
		require.Equal(t, Decimal, c.Enc, "nothing else was there")
	}
}
