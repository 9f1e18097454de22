package api_test

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/value"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/empty"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/wal"
)

// The time of the last sample is exact to the second, however old the sample is, although the index of a part only has
// days. Stale markers don't count as samples.
func TestEmptyFindsTheLastSample(t *testing.T) {
	testenv.NoRace(t)
	db, err := storage.Open("data", storage.Options{FS: vfs.NewMem(), WALSync: wal.Off, Retention: 10 * 365 * 24 * time.Hour})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- db.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-stopped)
		require.NoError(t, db.Close())
	})
	now := time.Now().Truncate(time.Second)
	write := func(name string, from, to time.Time, every time.Duration, last float64) {
		f := &frame.Frame{}
		refs, err := db.Refs(ctx, nil, []series.Labels{series.FromStrings("__name__", name, "job", "a")})
		require.NoError(t, err)
		for at := from; !at.After(to); at = at.Add(every) {
			f.Refs, f.Times, f.Values, f.Starts = append(f.Refs, refs[0]), append(f.Times, at.UnixMilli()), append(f.Values, 1), append(f.Starts, 0)
		}
		f.Values[len(f.Values)-1] = last
		rejected, err := db.Append(ctx, f)
		require.NoError(t, err)
		require.Empty(t, rejected)
		require.NoError(t, db.Flush(ctx))
	}
	ended := []time.Duration{700*24*time.Hour + 7*time.Hour, 45*24*time.Hour + 19*time.Hour, 26 * time.Hour, 5 * time.Hour, 10 * time.Minute}
	for i, ago := range ended {
		end := now.Add(-ago)
		write(fmt.Sprint("ended_", i), end.Add(-50*time.Hour), end.Add(time.Minute), time.Minute, math.Float64frombits(value.StaleNaN))
	}
	write("lives", now.Add(-time.Hour), now, time.Minute, 1)
	e, err := querier.New(db, querier.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	for i, ago := range ended {
		r := reasons(t, get(t, handler(t, e), fmt.Sprint("/api/v1/status/empty?query=rate(ended_", i, "[1m])")))
		require.Len(t, r, 1)
		require.Equal(t, empty.OtherTime, r[0].Cause)
		require.InDelta(t, now.Add(-ago).Unix(), r[0].Last, 0, r[0].Text)
	}
	r := reasons(t, get(t, handler(t, e), fmt.Sprint("/api/v1/status/empty?query=lives&end=", now.Add(-2*time.Hour).Unix())))
	require.Equal(t, "lives has no values in this time range, only later ones.", r[0].Text)
}
