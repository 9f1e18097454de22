package arrival_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/arrival"
)

// outageBegin is the start of an outage that ends at begin.
const outageBegin = begin - 120_000

// follow reports a batch with one series. Its arrival and its lag are in seconds.
func follow(l *arrival.Log, key uint64, after, lag int64, stored bool) {
	t := begin + (after-lag)*1000
	l.Follow(begin+after*1000, stored, slices.Values([]arrival.Series{{Key: key, Oldest: t, Newest: t}}))
}

func TestBacklogGains(t *testing.T) {
	const seconds = 1200
	for name, c := range map[string]struct {
		lag      func(after int64) int64
		refused  bool
		late     int64 // the last arrival that counts
		from, to int64 // the range of the last gain; 0 for none
	}{
		"gaining":        {lag: func(s int64) int64 { return 180 - s/10 }, late: seconds, from: seconds - 50, to: seconds},
		"caught up":      {lag: func(s int64) int64 { return max(0, 120-s) }, late: 111, from: 106, to: 111},
		"constant":       {lag: func(int64) int64 { return 120 }, late: seconds},
		"losing":         {lag: func(s int64) int64 { return 120 + s/2 }, late: seconds},
		"losing first":   {lag: func(s int64) int64 { return 120 + min(s, 300) - s/10 }, late: seconds, from: seconds - 50, to: seconds},
		"fluctuating":    {lag: func(s int64) int64 { return 120 - s%40 }, late: seconds, from: 1, to: 200},
		"never stored":   {lag: func(s int64) int64 { return 180 - s/10 }, refused: true, late: seconds},
		"from before it": {lag: func(s int64) int64 { return 2400 - 2*s }},
	} {
		t.Run(name, func(t *testing.T) {
			l, _ := newLog()
			var r arrival.Report
			for s := int64(0); s <= seconds; s++ {
				follow(l, 1, s, c.lag(s), !c.refused)
				r = l.Report(begin+s*1000, outageBegin, begin)
			}
			require.Equal(t, c.late, max(0, r.Late-begin)/1000)
			require.GreaterOrEqual(t, max(0, r.Gained-begin)/1000, c.from)
			require.LessOrEqual(t, max(0, r.Gained-begin)/1000, c.to)
		})
	}
}

func TestFollowedSeriesAreLimited(t *testing.T) {
	l, _ := newLog()
	batch := []arrival.Series{{Key: 1, Oldest: begin - 50_000, Newest: begin - 50_000}, {Key: 2, Oldest: 1, Newest: 1}}
	for range 2 {
		l.Follow(begin, true, slices.Values(batch))
	}
	require.Equal(t, 1, l.Followed(), "one series stands for its batch")
	require.EqualValues(t, begin, l.Report(begin, outageBegin, begin).Late, "it is the one with the newest sample")
	for key := range uint64(2 * arrival.MaxFollowed) {
		follow(l, key, 0, 100, true)
	}
	require.Equal(t, arrival.MaxFollowed, l.Followed())

	run(l, 1, 601)
	follow(l, 1, 601, 100, true)
	require.Zero(t, l.Followed(), "nobody asks about an outage any more")
}
