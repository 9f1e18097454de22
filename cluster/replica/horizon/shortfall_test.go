package horizon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func TestShortfall(t *testing.T) {
	for name, c := range map[string]struct {
		other   *announcement
		shards  int
		fromDay int64
	}{
		"the other has older days":         {other: &announcement{record{Before: none}, days(10)}, shards: 4, fromDay: 10},
		"some are past the retention":      {other: &announcement{record{Before: none}, days(1)}, shards: 4, fromDay: 5},
		"it lacks them in one shard":       {other: &announcement{record{Before: none, Copied: cut{bitmapOf(1), days(20)}}, days(10)}, shards: 3, fromDay: 10},
		"it has dropped them too":          {other: &announcement{record{Before: none}, days(20)}},
		"it has only late samples of them": {other: &announcement{record{Before: days(20)}, days(10)}},
		"nothing is known of it":           {},
	} {
		got := newSurvey(t, c.other, true).shortfall()
		require.Equal(t, c.shards, got.Shards, name)
		if c.shards == 0 {
			require.Empty(t, got.Nodes, name)
			continue
		}
		require.Len(t, got.Nodes, 1, name)
		require.Equal(t, series.Span{Mint: days(c.fromDay), Maxt: days(20) - 1}, got.Span, name)
	}
}

func TestExpiryIsNoShortfall(t *testing.T) {
	s := newSurvey(t, &announcement{record{Before: none}, days(19)}, true)
	s.retained = days(20)
	require.Empty(t, s.shortfall().Nodes)
}
