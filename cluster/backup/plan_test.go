package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

func TestPeriods(t *testing.T) {
	at := func(text string) int64 {
		parsed, err := time.Parse("2006-01-02 15:04", text)
		require.NoError(t, err)
		return parsed.UnixMilli()
	}
	cal := calendar{now: at("2026-06-10 02:30"), retention: feed.Retention{Samples: 30 * days, Longest: 365 * days}}
	for _, tc := range []struct {
		time, start, end string
		settled          bool
	}{
		{"2026-06-10 02:29", "2026-06-10 02:00", "2026-06-10 04:00", false},
		{"2026-06-10 01:59", "2026-06-10 00:00", "2026-06-10 02:00", false},
		{"2026-06-09 23:00", "2026-06-09 22:00", "2026-06-10 00:00", true},
		{"2026-06-08 23:00", "2026-06-08 00:00", "2026-06-09 00:00", true},
		{"2026-05-01 00:00", "2026-05-01 00:00", "2026-05-02 00:00", true},
		{"2026-04-30 23:59", "2026-04-01 00:00", "2026-05-01 00:00", true},
		{"1969-12-31 23:59", "1969-12-01 00:00", "1970-01-01 00:00", true},
	} {
		period, settled := cal.period(at(tc.time))
		require.Equal(t, series.Span{Mint: at(tc.start), Maxt: at(tc.end) - 1}, period, tc.time)
		require.Equal(t, tc.settled, settled, tc.time)
	}

	// After the retention has grown, a month stays one period.
	c, april := contents{}, series.MonthOf(at("2026-04-10 00:00"))
	c.add([]archive.Segment{{Range: archive.Range(april), Partitions: feed.AllPartitions(), Digest: &archive.Digest{}}})
	cal.retention.Samples = cal.retention.Longest
	period, _ := c.period(at("2026-04-10 00:00"), cal)
	require.Equal(t, april, period)
	require.Empty(t, c.fragmented(cal))
}

func TestNodesShareTheReading(t *testing.T) {
	for _, n := range []int{1, 3, 6, 24} {
		var nodes []placement.Node
		for i := range n {
			nodes = append(nodes, placement.Node{ID: peerstest.ID(i), Name: fmt.Sprint("n", i), Weight: 1})
		}
		p, err := placement.Bootstrap(8, min(n, 3), nodes)
		require.NoError(t, err)
		var all feed.Partitions
		shares := workers{placement: p, usable: func(placement.NodeID) bool { return true }}.divide(feed.AllPartitions())
		for id, parts := range shares {
			require.True(t, all.And(parts).Empty())
			require.LessOrEqual(t, parts.Len(), 256*3/2/n, "%d nodes", n)
			for part := range parts.Shards().All() {
				require.True(t, p.Holds(part, id))
			}
			all = all.With(parts)
		}
		require.Equal(t, feed.AllPartitions(), all)
	}
}
