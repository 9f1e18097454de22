package querier_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/series"
)

func TestNewestRaw(t *testing.T) {
	const minute, day = 60_000, 86_400_000
	store := &queriertest.Mem{}
	for name, times := range map[string][]int64{"a": {day, 2 * day, 9 * day}, "b": {day, 2*day + 5*minute}} {
		for _, at := range times {
			ls := series.FromStrings("__name__", name)
			require.NoError(t, store.Write(t.Context(), []queriertest.Sample{{Labels: ls, T: at}}))
		}
	}
	e, err := querier.New(store, querier.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()
	for _, c := range []struct{ mint, maxt, want int64 }{
		{0, 9 * day, 9 * day},
		{0, 9*day - 1, 2*day + 5*minute},
		{2 * day, 2*day + minute, 2 * day},
		{3 * day, 8 * day, 0},
		{9 * day, day, 0},
	} {
		got, ok, err := e.Shards().Newest(t.Context(), c.mint, c.maxt)
		require.NoError(t, err)
		require.Equal(t, c.want != 0, ok, c)
		require.Equal(t, c.want, got, c)
	}
}
