package victoria

import (
	"errors"
	"math"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimestampSurvivesTruncation(t *testing.T) {
	const first = 1_800_000_000_000
	for want := int64(first); want < first+5000; want++ {
		seconds, err := strconv.ParseFloat(Timestamp(want), 64)
		require.NoError(t, err)
		require.Equal(t, want, int64(seconds*1000))
	}
}

func TestFindRetention(t *testing.T) {
	const kept = 5 * 24 * time.Hour
	now := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

	found, err := FindRetention(now, func(at int64) error {
		if at < now.Add(-kept).UnixMilli() {
			return errors.New("the time range is outside the allowed -retentionPeriod=5d according to -denyQueriesOutsideRetention")
		}
		return nil
	})
	require.NoError(t, err)
	require.LessOrEqual(t, time.Duration(found), kept)
	require.GreaterOrEqual(t, time.Duration(found), kept-time.Second)
	require.Equal(t, time.Hour.Milliseconds(), found.Oldest(now.Add(time.Hour), 0)-found.Oldest(now, 0), "it advances with the clock")

	found, err = FindRetention(now, func(int64) error { return nil })
	require.NoError(t, err)
	require.EqualValues(t, math.MinInt64, found.Oldest(now, time.Minute))

	down := errors.New("connection refused")
	_, err = FindRetention(now, func(int64) error { return down })
	require.ErrorIs(t, err, down)
}

func TestCheckTenant(t *testing.T) {
	for _, tc := range []struct {
		path, tenant       string
		confirmed, refused bool
	}{
		{path: "/select/0/prometheus", confirmed: true},
		{path: "/select/7/prometheus", tenant: "7", confirmed: true},
		{path: "/prefix/select/7:0/prometheus/", tenant: "7", confirmed: true},
		{path: "/select/7:1/prometheus", tenant: "7", refused: true},
		{path: "/select/0/prometheus", tenant: "7", refused: true},
		{path: "/select/prometheus", tenant: "7", refused: true},
		{path: "/select/multitenant/prometheus", tenant: "7", refused: true},
		{path: "/", tenant: "7"},
	} {
		confirmed, err := CheckTenant(&url.URL{Path: tc.path}, tc.tenant)
		require.Equal(t, tc.confirmed, confirmed, tc)
		require.Equal(t, tc.refused, err != nil, tc)
	}
}
