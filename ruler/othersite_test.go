package ruler_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const activeRules = `
- name: active
  interval: 15s
  rules:
  - {record: seen, expr: 'sum(increase(x[10m]))'}
  - {alert: Sparse, expr: 'count_over_time(x[10m]) < 30'}
  - {alert: Busy, expr: 'rate(x[10m]) > 1'}
  - {alert: Ended, expr: ended}
  - {alert: New, expr: new}
  - {alert: Lingering, expr: lingering}
  - {alert: Unrecorded, expr: 'absent_over_time(seen[1m])', for: 30s}
`

// activeSite is a standalone node that has just returned from an outage. The alert Ended has ended meanwhile.
type activeSite struct {
	*fleet
	other       atomic.Pointer[ruler.OtherSite]
	death, back time.Time
	// hole is set while range queries lack the samples of the outage.
	hole, ended, begun atomic.Bool
}

func returnFromOutage(t *testing.T, covered bool) *activeSite {
	t.Helper()
	return returnAfter(t, 8*time.Minute, covered)
}

func returnAfter(t *testing.T, outage time.Duration, covered bool) *activeSite {
	t.Helper()
	s := &activeSite{fleet: newFleet(t, 1, activeRules)}
	s.other.Store(&ruler.OtherSite{Notifies: covered, Covers: covered})
	s.edit = func(o *options) {
		o.Last, o.OtherSite = s.last, func() ruler.OtherSite { return *s.other.Load() }
	}

	choose := func(flag *atomic.Bool, set, unset promql.Vector) func(int64) (promql.Vector, error) {
		return func(int64) (promql.Vector, error) {
			if flag.Load() {
				return set, nil
			}
			return unset, nil
		}
	}
	s.answers["sum(increase(x[10m]))"] = choose(&s.hole, one(1), one(10))
	s.answers["count_over_time(x[10m]) < 30"] = choose(&s.hole, one(1), nil)
	s.answers["rate(x[10m]) > 1"] = choose(&s.hole, nil, one(2))
	s.answers["ended"] = choose(&s.ended, nil, one(1))
	s.answers["lingering"] = func(at int64) (promql.Vector, error) {
		// Its stale marker is in the hole, so only the end of the lookback ends it before the fill.
		if s.ended.Load() && (!s.hole.Load() || at > s.back.Add(lookback).UnixMilli()) {
			return nil, nil
		}
		return one(1), nil
	}
	s.answers["absent_over_time(seen[1m])"] = func(at int64) (promql.Vector, error) {
		if slices.ContainsFunc(s.timestamps(seenSeries), func(t int64) bool { return at-time.Minute.Milliseconds() < t && t <= at }) {
			return nil, nil
		}
		return one(1), nil
	}
	s.answers["new"] = choose(&s.begun, one(1), nil)

	s.startAll()
	time.Sleep(3 * time.Minute)
	s.kill(0)
	s.death = time.Now()
	time.Sleep(outage)

	s.hole.Store(true)
	s.ended.Store(true)
	s.back = time.Now()
	s.startAll()
	return s
}

func (s *activeSite) fill() {
	s.hole.Store(false)
	now := time.Now().UnixMilli()
	s.other.Store(&ruler.OtherSite{Notifies: true, Covers: true, Filled: now, Incomplete: series.Span{Mint: s.death.UnixMilli(), Maxt: now}})
}

// sentSinceReturn counts the notices of an alert.
func (s *activeSite) sentSinceReturn(name string) (firing, resolved int) {
	for _, n := range s.told(name) {
		switch {
		case n.at.Before(s.back):
		case n.EndsAt > n.at.UnixMilli():
			firing++
		default:
			resolved++
		}
	}
	return firing, resolved
}

func TestRulesThatReadAHoleAreLeftToTheOtherSite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := returnFromOutage(t, true)
		s.begun.Store(true)
		time.Sleep(8 * time.Minute) // That is longer than the grace period.
		require.NotEmpty(t, s.told("New"), "other alerts do not wait for the fill")

		s.fill()
		time.Sleep(time.Minute)
		require.Empty(t, s.told("Sparse"))
		require.Empty(t, s.told("Unrecorded"))
		firing, resolved := s.sentSinceReturn("Busy")
		require.Positive(t, firing)
		require.Zero(t, resolved)
		for _, name := range []string{"Ended", "Lingering"} {
			firing, resolved = s.sentSinceReturn(name)
			require.Zero(t, firing, "the other site has sent the end of %s", name)
			require.Positive(t, resolved)
		}

		times := slices.DeleteFunc(s.timestamps(seenSeries), func(at int64) bool { return at < s.back.UnixMilli() })
		require.Less(t, times[0], s.back.Add(15*time.Second).UnixMilli())
		for i, at := range times {
			require.Equal(t, times[0]+int64(i)*15_000, at)
			require.Equal(t, []float64{10}, s.written[seenSeries][at])
		}
	})
}

func TestAlertsAreNotHeldAfterAFill(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := returnFromOutage(t, true)
		time.Sleep(80 * time.Second)
		s.fill()
		time.Sleep(30 * time.Second)
		_, resolved := s.sentSinceReturn("Ended")
		require.Equal(t, 1, resolved)
	})
}

func TestSiteThatIsAloneEvaluatesAllRules(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := returnFromOutage(t, false)
		time.Sleep(2 * time.Minute)
		require.NotEmpty(t, s.told("Sparse"))
		firing, resolved := s.sentSinceReturn("Ended")
		require.Positive(t, firing, "it may only lack its series")
		require.Zero(t, resolved)
	})
}

func TestGlobalRulesAvoidASiteWithAHole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := returnFromOutage(t, true)
		time.Sleep(3 * time.Minute)
		require.True(t, s.nodes[0].AwaitsSamples(time.Now().UnixMilli()))
		s.fill()
		require.False(t, s.nodes[0].AwaitsSamples(time.Now().UnixMilli()))

		rebuilt := *s.other.Load()
		rebuilt.History = &series.Span{Maxt: s.death.UnixMilli()}
		s.other.Store(&rebuilt)
		require.True(t, s.nodes[0].AwaitsSamples(time.Now().UnixMilli()))
	})
}

func TestEndedAlertsAreNotRepeatedWhileTheOtherSiteFillsAHoleToo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := returnFromOutage(t, true)
		s.other.Store(&ruler.OtherSite{Notifies: true, UpSince: s.death.UnixMilli()})
		time.Sleep(2 * time.Minute)
		firing, _ := s.sentSinceReturn("Ended")
		require.Zero(t, firing)
	})
}

func TestAlertThatIsHeldDuringAFillIsNotRepeated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := returnFromOutage(t, true)
		s.begun.Store(true)
		time.Sleep(90 * time.Second)
		s.begun.Store(false)
		sent := len(s.told("New"))
		require.Positive(t, sent)

		time.Sleep(3 * time.Minute)
		require.Len(t, s.told("New"), sent, "the other site has sent its end")
	})
}

func TestShortHoleIsLeftToTheOtherSite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := returnAfter(t, 30*time.Second, true)
		time.Sleep(3 * time.Minute)
		require.Contains(t, s.rule("Sparse").Warning, "left to the other site")
		require.True(t, s.rule("Sparse").Coverage.Has(coverage.Copying))

		s.fill()
		time.Sleep(time.Minute)
		require.Empty(t, s.told("Sparse"))
		require.Empty(t, s.rule("Sparse").Warning)

		times := s.timestamps(seenSeries)
		for i, at := range times {
			require.Equal(t, times[0]+int64(i)*15_000, at)
			if at > s.death.UnixMilli() {
				require.Equal(t, []float64{10}, s.written[seenSeries][at])
			}
		}
	})
}

func TestRuleIsLeftOnlyToASiteThatHasItsTime(t *testing.T) {
	for name, tc := range map[string]struct {
		otherLacksAgo time.Duration
		evaluated     bool
	}{
		"before the range": {otherLacksAgo: time.Hour},
		"within the range": {otherLacksAgo: 3 * time.Minute, evaluated: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := returnAfter(t, 30*time.Second, true)
				s.other.Store(&ruler.OtherSite{Notifies: true, Covers: true, LacksUntil: s.back.Add(-tc.otherLacksAgo).UnixMilli()})
				time.Sleep(3 * time.Minute)
				require.Equal(t, tc.evaluated, len(s.told("Sparse")) > 0)
			})
		})
	}
}
