package restore

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
)

// memorySorter is a Sorter that counts the series that it gets.
type memorySorter struct {
	pending []chunk.Series
	added   int
}

func (s *memorySorter) Add(all []chunk.Series) error {
	s.pending, s.added = append(s.pending, all...), s.added+len(all)
	return nil
}

func (s *memorySorter) Drain(each func([]chunk.Series) error) error {
	all := chunk.JoinSeries(s.pending)
	s.pending = nil
	return each(all)
}

func TestOverlappingSegmentsAreJoined(t *testing.T) {
	f := newFixture(t)
	f.add(floats("late", day0, day0+2*minute))
	f.add(floats("late", day0+minute, day0+2*minute))
	f.add(floats("later", day0+3*minute))
	f.add(floats("alone", day0+day))
	f.commit()

	for name, c := range map[string]struct {
		oldestRaw  int64
		wantSorted int
	}{
		"raw days":         {oldestRaw: math.MinInt64, wantSorted: 2},
		"downsampled days": {oldestRaw: day0 + 2*day, wantSorted: 3},
	} {
		plan, err := f.open(newest).Plan(t.Context(), everything, math.MinInt64)
		require.NoError(t, err)
		sorter, got := &memorySorter{}, &restored{times: map[string][]int64{}}
		plan.JoinWith(sorter, c.oldestRaw)
		losses, err := plan.Run(t.Context(), got, func(samples int64) { got.progress += samples })
		require.NoError(t, err)
		require.Empty(t, losses)

		require.Equal(t, c.wantSorted, sorter.added, name)
		require.Len(t, got.added, 3, "each series is sent once")
		require.Equal(t, map[string][]int64{
			"late": {day0, day0 + minute, day0 + 2*minute}, "later": {day0 + 3*minute}, "alone": {day0 + day},
		}, got.times)
		require.Equal(t, plan.Read.Samples, got.progress)
	}
}
