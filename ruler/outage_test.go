package ruler_test

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// sender scrapes a target every 5 s, and buffers the samples that it can't deliver.
type sender struct {
	f       *fleet
	first   int64
	brought atomic.Int64 // all samples up to this time, in milliseconds since 1970
}

const scrapes = 5000

func newSender(f *fleet) *sender {
	s := &sender{f: f, first: time.Now().UnixMilli()}
	s.brought.Store(s.first)
	f.forgets = true // This sender buffers samples itself.
	f.answers["count(x) or vector(0)"] = func(at int64) (promql.Vector, error) { return one(float64(s.seen(at))), nil }
	f.answers["absent(x)"] = func(at int64) (promql.Vector, error) {
		if s.seen(at) > 0 {
			return nil, nil
		}
		return one(1), nil
	}
	return s
}

// seen returns the number of delivered samples from the 20 s before a time.
func (s *sender) seen(at int64) int64 {
	from, to := max(s.first, at-20_000), min(at, s.brought.Load())
	return max(0, to/scrapes-from/scrapes)
}

// run delivers samples to a node once a second for some time, each time the samples of at most that many seconds.
func (s *sender) run(node int, long time.Duration, most int64) {
	for range int(long / time.Second) {
		now, last := time.Now().UnixMilli(), s.brought.Load()
		to := min(now, last+most*1000)
		var times []int64
		for t := (last/scrapes + 1) * scrapes; t <= to; t += scrapes {
			times = append(times, t)
		}
		if len(times) > 0 {
			s.f.nodes[node].log.Came(now, slices.Max(times), slices.Values([][]int64{times}))
		}
		s.brought.Store(to)
		time.Sleep(time.Second)
	}
}

const watching = `
- name: watching
  interval: 5s
  rules:
  - record: seen
    expr: count(x) or vector(0)
  - alert: Absent
    expr: absent(x)
    for: 2m
  - alert: Always
    expr: always
`

const seenSeries = `{__name__="seen", instance="a"}`

// All nodes are down for minutes, and the sender delivers its buffered samples over half a minute: there is no false alert,
// no firing alert is resolved, and each value is recorded as if there had been no outage.
func TestSamplesOfAnOutageAreWaitedFor(t *testing.T) {
	for _, n := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			f := newFleet(t, n, watching)
			s := newSender(f)
			f.answers["always"] = always(one(1))
			f.startAll()
			s.run(0, 5*time.Minute, 1000)
			for i := range f.nodes {
				f.kill(i)
			}
			death := time.Now()
			time.Sleep(11 * time.Minute)
			back := time.Now()
			f.startAll()
			time.Sleep(3 * time.Second)
			s.run(0, 30*time.Second, 25)
			require.Less(t, f.timestamps(seenSeries)[len(f.timestamps(seenSeries))-1], death.UnixMilli(), "nothing is evaluated yet")
			s.run(0, 10*time.Minute, 1000)

			require.Empty(t, f.told("Absent"))
			ts := f.timestamps(seenSeries)
			require.Less(t, time.Since(time.UnixMilli(ts[len(ts)-1])), arrives+6*time.Second)
			for i, at := range ts[1:] {
				require.EqualValues(t, 5000, at-ts[i])
			}
			for _, at := range ts[4:] {
				require.Equal(t, 4.0, f.written[seenSeries][at][0], "at %d", at)
			}
			f.toldOnTimeBut("Always", death, back.Add(5*time.Second))
		})
	}
}

// toldOnTimeBut fails the test unless an alert keeps firing, and is sent every minute. Between from and to one notice is
// enough.
func (f *fleet) toldOnTimeBut(name string, from, to time.Time) {
	f.t.Helper()
	told := f.told(name)
	for i, s := range told {
		require.Greater(f.t, s.EndsAt, s.at.UnixMilli(), "the alert is not resolved")
		require.Equal(f.t, told[0].StartsAt, s.StartsAt)
		if i > 0 && (s.at.Before(from) || s.at.After(to)) {
			require.Less(f.t, s.at.Sub(told[i-1].at), 75*time.Second, "the alert is sent every minute")
		}
	}
	require.True(f.t, slices.ContainsFunc(told, func(s sent) bool { return s.at.After(from) && s.at.Before(to) }), "the alert is sent soon after the restart")
}

// If senders buffered nothing, nothing is recorded for the outage, and its time does not count for absent series.
func TestNothingIsMadeUpWithoutSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, watching)
		s := newSender(f)
		f.answers["always"] = always(one(1))
		f.startAll()
		s.run(0, 5*time.Minute, 1000)
		f.kill(0)
		death := time.Now()
		time.Sleep(11 * time.Minute)
		f.start(0)
		back := time.Now()
		time.Sleep(10 * time.Minute)
		for _, at := range f.timestamps(seenSeries) {
			require.True(t, at < death.UnixMilli() || at > back.UnixMilli(), "recorded at %d", at)
		}
		told := f.told("Absent")
		require.NotEmpty(t, told, "the series is absent, since the sender is silent while the node runs")
		require.InDelta(t, back.Add(2*time.Minute).UnixMilli(), told[0].StartsAt, 5001)
	})
}

// Nothing arrives from outside: all series come from own scrapes. After an outage there is no wait, no false alert because
// the first scrapes are missing, and an alert whose cause is gone ends soon.
func TestOutageWithoutSenders(t *testing.T) {
	testenv.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, `
- name: scraped
  interval: 5s
  rules:
  - record: seen
    expr: count
  - alert: Missing
    expr: missing
  - alert: Down
    expr: down
`)
		f.forgets = true // No sender buffers samples.
		var death, back atomic.Int64
		back.Store(math.MaxInt64 / 2)
		death.Store(math.MaxInt64)
		f.answers["count"] = always(one(1))
		f.answers["missing"] = func(at int64) (promql.Vector, error) {
			if at >= back.Load() && at < back.Load()+20_000 {
				return one(1), nil
			}
			return nil, nil
		}
		f.answers["down"] = func(at int64) (promql.Vector, error) {
			if at < death.Load() {
				return one(1), nil
			}
			return nil, nil
		}
		f.startAll()
		time.Sleep(12 * time.Minute)
		f.kill(0)
		death.Store(time.Now().UnixMilli())
		time.Sleep(6 * time.Minute)
		back.Store(time.Now().UnixMilli())
		f.start(0)
		time.Sleep(10 * time.Minute)

		require.Empty(t, f.told("Missing"))
		down := f.told("Down")
		require.InDelta(t, back.Load()+60_000, down[len(down)-1].EndsAt, 10_001)
		i := slices.IndexFunc(f.timestamps(seenSeries), func(at int64) bool { return at > back.Load() })
		require.Less(t, f.timestamps(seenSeries)[i]-back.Load(), int64(10_001), "rules are evaluated at once")
	})
}

// Without a quorum for minutes, while samples are ingested, everything is made up for, including alerts.
func TestLostQuorumIsNoOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, watching, alerting)
		s := newSender(f)
		f.answers["always"] = always(one(1))
		from := time.Now().Add(7 * time.Minute).UnixMilli()
		f.answers["down"] = func(at int64) (promql.Vector, error) {
			if at >= from && at < from+90_000 {
				return one(1), nil
			}
			return nil, nil
		}
		var lost atomic.Bool
		f.edit = func(o *options) {
			propose := o.Propose
			o.Propose = func(ctx context.Context, c []byte) ([]byte, error) {
				if lost.Load() {
					return nil, errNoLeader
				}
				return propose(ctx, c)
			}
		}
		f.startAll()
		s.run(0, 5*time.Minute, 1000)
		lost.Store(true)
		s.run(0, 6*time.Minute, 1000)
		lost.Store(false)
		s.run(0, 30*time.Second, 1000)
		ts := f.timestamps(seenSeries)
		require.Less(t, time.Since(time.UnixMilli(ts[len(ts)-1])), arrives+6*time.Second, "rules are evaluated at once")
		for i, at := range ts[1:] {
			require.EqualValues(t, 5000, at-ts[i])
		}
		require.Empty(t, f.told("Absent"))
		told := f.told("Down")
		require.NotEmpty(t, told)
		require.InDelta(t, from+60_000, told[0].StartsAt, 5001)
		require.InDelta(t, from+90_000, told[len(told)-1].EndsAt, 5001)
	})
}

// Samples arrive up to 8 s late, and a query_offset counts toward that. Without samples for long, rules don't wait.
func TestEvaluationsBeginWhenSamplesHaveCome(t *testing.T) {
	for offset, want := range map[int64]int64{0: 8, 5: 3, 8: 0, 60: 0} {
		bubble.Test(t, func(t *testing.T) {
			f := newFleet(t, 1, strings.Replace(counting, "interval: 5s", fmt.Sprintf("interval: 5s\n  query_offset: %ds", offset), 1))
			s := newSender(f)
			var began atomic.Int64 // delay of the query after the time that it asks for, in milliseconds
			f.answers["count"] = func(at int64) (promql.Vector, error) {
				began.Store(time.Now().UnixMilli() - at)
				return one(1), nil
			}
			begins := func(after int64) {
				t.Helper()
				require.InDelta(t, after*1000+125, began.Load(), 150, "offset of %d s", offset)
			}
			f.startAll()
			s.run(0, 20*time.Minute, 1000)
			begins(offset + want)
			time.Sleep(9 * time.Minute)
			begins(offset + want)
			time.Sleep(2 * time.Minute)
			begins(offset)
			s.run(0, time.Minute, 1000)
			begins(offset + want)
		})
	}
}

// A node that is killed right after it sent an alert knows the alert again only once it has applied the end of Raft's log.
// The alert is resolved nevertheless.
func TestAlertsOfUnreadCommands(t *testing.T) {
	for behind := range 6 {
		bubble.Test(t, func(t *testing.T) {
			f := newFleet(t, 1, "\n- name: g\n  interval: 1s\n  rules: [{alert: Low, expr: low, for: 3s}]\n")
			first := time.Now().Add(5 * time.Second).UnixMilli()
			f.answers["low"] = func(at int64) (promql.Vector, error) {
				if at < first || at >= first+10_000 {
					return nil, nil
				}
				return one(1), nil
			}
			f.startAll()
			for len(f.told("Low")) == 0 {
				time.Sleep(50 * time.Millisecond)
			}
			f.kill(0)
			f.behind = behind
			f.start(0)
			time.Sleep(time.Minute)
			told := f.told("Low")
			last := told[len(told)-1]
			require.Less(t, last.EndsAt, last.at.UnixMilli(), "the alert is resolved")
			require.Equal(t, told[0].StartsAt, last.StartsAt)
		})
	}
}
