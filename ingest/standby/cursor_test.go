package standby

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/series"
)

func parts(n ...int) (p feed.Partitions) {
	for _, i := range n {
		p[i/64] |= 1 << (i % 64)
	}
	return p
}

// keeps is the retention of a standby that does not fold.
func keeps(d time.Duration) feed.Retention { return feed.Retention{Samples: d, Longest: d} }

func ms(d time.Duration) int64 { return d.Milliseconds() }

func TestOrder(t *testing.T) {
	now := time.Date(2026, 1, 10, 12, 30, 0, 0, time.UTC)
	first := Cursor{}.Learn(&wire.Changes{
		Stamp: []byte("a"), Now: now.UnixMilli(), Unverified: []series.Span{series.Always()},
		Oldest: now.Add(-30 * 24 * time.Hour).UnixMilli(),
	}, now, keeps(5*time.Hour))
	require.Equal(t, now.Add(-recent).UnixMilli(), first.Until())
	require.Equal(t, 5*time.Hour, first.BacklogLength(), "what the copy does not keep is not owed")

	m := first
	var order []time.Duration // ages of what is read
	for {
		newest := m.Newest()
		older, some := m.Older()
		if len(newest) == 0 && !some {
			break
		}
		s := older
		if len(newest) > 0 {
			s = newest[0]
		}
		require.Equal(t, feed.AllPartitions(), s.Partitions)
		order = append(order, time.Duration(now.UnixMilli()-s.Mint)*time.Millisecond)
		m.Cursor = m.Done(s)
	}
	require.Equal(t, []time.Duration{10 * time.Minute, 30 * time.Minute, 150 * time.Minute, 270 * time.Minute, 5 * time.Hour}, order)
	require.Equal(t, now.UnixMilli(), m.Until())
	require.Zero(t, m.BacklogLength())
	require.Equal(t, []byte("a"), m.Stamp)

	// After a cut of an hour its samples are owed, the newest first.
	now = now.Add(time.Hour)
	m = m.Learn(&wire.Changes{Now: now.UnixMilli(), Changed: []series.Span{{Mint: now.Add(-time.Hour).UnixMilli(), Maxt: now.UnixMilli()}}}, now, keeps(5*time.Hour))
	require.Equal(t, []feed.TimeRange{{Mint: now.Add(-recent).UnixMilli(), Maxt: now.UnixMilli(), Partitions: feed.AllPartitions()}}, m.Newest())
	m.Cursor = m.Done(feed.TimeRange{Span: m.Newest()[0].Span, Partitions: feed.AllPartitions().Without(parts(3))})
	require.Equal(t, parts(3), m.Newest()[0].Partitions, "what could not be read is still owed")
	require.Equal(t, now.Add(-recent).UnixMilli(), m.Until())
	older, _ := m.Older()
	require.Equal(t, now.Add(-recent).UnixMilli()-1, older.Maxt)
}

// TestNearTimes are read together.
func TestNearTimes(t *testing.T) {
	at := time.Unix(1e9, 0)
	before := func(seconds int64) int64 { return at.UnixMilli() - 1000*seconds }
	m := Cursor{}.Learn(&wire.Changes{Now: at.UnixMilli(), Changed: []series.Span{
		{Mint: before(900), Maxt: before(400)}, {Mint: before(60), Maxt: before(50)}, {Mint: before(40), Maxt: before(20)}, {Mint: before(10), Maxt: before(5)},
	}}, at, keeps(time.Hour))
	require.Equal(t, []feed.TimeRange{
		{Mint: before(60), Maxt: before(5), Partitions: feed.AllPartitions()}, {Mint: before(600), Maxt: before(400), Partitions: feed.AllPartitions()},
	}, m.Newest())
}

// Samples that are written for downsampled days enter the backlog, also if the region has lost its change log.
func TestChangesOfDownsampledDays(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1e9, 0)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	m := Cursor{At: ago(time.Second)}.Learn(&wire.Changes{
		Oldest: ago(30 * day),
		Now:    ago(0), Unverified: []series.Span{{Mint: math.MinInt64, Maxt: ago(350 * day)}},
		Changed: []series.Span{{Mint: ago(400 * day), Maxt: ago(360 * day)}, {Mint: ago(300 * day), Maxt: ago(40 * day)}},
	}, now, feed.Retention{Samples: 30 * day, Longest: 365 * day})
	require.Equal(t, feed.Backlog{
		{Mint: ago(365 * day), Maxt: ago(350 * day), Unverified: feed.AllPartitions()},
		{Mint: ago(300 * day), Maxt: ago(40 * day), Unverified: feed.AllPartitions()},
	}, m.Backlog)
}

// TestManyTimes are joined, and what is too old is forgotten.
func TestManyTimes(t *testing.T) {
	now := time.Unix(1e9, 0)
	c := &wire.Changes{Now: now.UnixMilli(), Oldest: math.MinInt64}
	for i := range int64(2 * feed.MaxBacklog) {
		at := now.UnixMilli() - 10*i*ms(time.Minute)
		c.Changed = append(c.Changed, series.Span{Mint: at, Maxt: at + 10})
	}
	m := Cursor{}.Learn(c, now, keeps(100*24*time.Hour))
	require.Len(t, m.Backlog, feed.MaxBacklog)
	for _, s := range c.Changed {
		require.True(t, slices.ContainsFunc(m.Backlog, func(o feed.BacklogRange) bool { return o.Mint <= s.Mint && s.Maxt <= o.Maxt }))
	}
	m = m.Learn(&wire.Changes{Now: now.UnixMilli(), Oldest: math.MinInt64}, now, keeps(time.Hour))
	require.Equal(t, now.Add(-time.Hour).UnixMilli(), m.Backlog[0].Mint)
	require.Len(t, m.Backlog, 7)
}
