package eval

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
)

func TestRhythmAcrossChunksOfTheHead(t *testing.T) {
	const interval = 10
	tests := []struct {
		name         string
		head         [][]int64
		wantDistance int64
	}{
		{"regular", [][]int64{{40, 50, 60}, {70, 80}}, interval},
		{"one sample", [][]int64{{40}}, interval},
		{"a gap before the chunk", [][]int64{{50, 60, 70}}, 0},
		{"another interval", [][]int64{{40, 45, 50}}, 0},
		{"a late scrape within the first chunk", [][]int64{{40, 51, 60}, {70, 80}}, 0},
		{"a late scrape within the last chunk", [][]int64{{40, 50}, {60, 71, 80}}, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			times, values := []int64{10, 20, 30}, []float64{10, 20, 30}
			flushed, _ := chunk.EncodeFloats(nil, times, values)
			chunks := []chunk.Chunk{flushed}
			for _, scrapes := range tt.head {
				var open chunk.Open
				for _, at := range scrapes {
					open.Append(at, float64(at))
					times, values = append(times, at), append(values, float64(at))
				}
				raw, _ := open.Raw(nil)
				chunks = append(chunks, raw)
			}

			var c columns
			end := slices.Max(times)
			require.NoError(t, c.load(chunks, &want{maxt: math.MaxInt64, ends: []int64{end}, reach: end}))
			require.Equal(t, tt.wantDistance, c.rhythm.distance)

			require.NoError(t, c.fill(nil, false))
			c.spell()
			require.Equal(t, times, c.times)
			require.Equal(t, values, c.values)
		})
	}
}
