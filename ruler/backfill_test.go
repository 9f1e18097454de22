package ruler_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// circularGroups pass the time of an evaluation from a to d, and thus from the first group back to itself.
const circularGroups = `
- {name: first, interval: 15s, rules: [{record: a, expr: clock}, {record: d, expr: c}]}
- {name: second, interval: 15s, rules: [{record: b, expr: a}]}
- {name: third, interval: 15s, rules: [{record: c, expr: b}]}
`

// skipAndFill runs an active site of three nodes whose rules skip ten minutes, and returns that time when it has just been filled.
func skipAndFill(f *fleet) series.Span {
	var other atomic.Pointer[ruler.OtherSite]
	other.Store(&ruler.OtherSite{Notifies: true, Covers: true})
	f.edit = func(o *options) {
		o.Last, o.OtherSite = f.last, func() ruler.OtherSite { return *other.Load() }
	}
	f.startAll()
	time.Sleep(3 * time.Minute)

	skipped := series.Span{Mint: time.Now().Add(-time.Minute).UnixMilli(), Maxt: time.Now().Add(10 * time.Minute).UnixMilli()}
	other.Store(&ruler.OtherSite{Notifies: true, Covers: true, History: &skipped})
	time.Sleep(10 * time.Minute)
	other.Store(&ruler.OtherSite{Notifies: true, Covers: true, Filled: skipped.Maxt, Incomplete: skipped})
	return skipped
}

// recordedIn returns the values that a rule has recorded during a time, by their timestamps.
func (f *fleet) recordedIn(metric string, span series.Span) map[int64]float64 {
	f.mu.Lock()
	defer f.mu.Unlock()

	found := map[int64]float64{}
	for at, values := range f.written[fmt.Sprintf(`{__name__=%q, instance="a"}`, metric)] {
		if span.Mint < at && at <= span.Maxt {
			found[at] = values[0]
		}
	}
	return found
}

func TestGroupsAreMadeUpForAfterTheirInputs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const interval = 15_000
		f := newFleet(t, 3, circularGroups)
		f.answers["clock"] = func(at int64) (promql.Vector, error) { return one(float64(at)), nil }
		skipped := skipAndFill(f)
		require.Less(t, len(f.recordedIn("a", skipped)), 5)
		time.Sleep(time.Minute)

		// The last timestamps were not skipped, since they became due after the fill.
		skipped.Maxt -= interval
		for hops, metric := range []string{"a", "b", "c", "d"} {
			recorded := f.recordedIn(metric, skipped)
			require.Len(t, recorded, int(skipped.Maxt-skipped.Mint)/interval, metric)
			for at, origin := range recorded {
				require.LessOrEqual(t, at-int64(origin), int64(hops*interval), "%s has read an outdated input at %d", metric, at)
			}
		}
	})
}

func TestGroupWithALongIntervalIsMadeUpForSoon(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, `
- {name: slow, interval: 5m, rules: [{record: a, expr: clock}]}
- {name: reader, interval: 1m, rules: [{record: b, expr: a}]}
`)
		f.answers["clock"] = func(at int64) (promql.Vector, error) { return one(float64(at)), nil }
		skipped := skipAndFill(f)
		require.Less(t, len(f.recordedIn("b", skipped)), 3)
		time.Sleep(30 * time.Second)
		require.GreaterOrEqual(t, len(f.recordedIn("a", skipped)), 2)
		require.Len(t, f.recordedIn("b", skipped), 11)
	})
}

func TestInputThatIsNeverMadeUpForStopsNoGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, `
- {name: stuck, interval: 1m, rules: [{record: a, expr: clock}]}
- {name: reader, interval: 1m, rules: [{record: b, expr: a or clock}]}
`)
		released := make(chan struct{})
		defer close(released)
		f.answers["a or clock"] = func(int64) (promql.Vector, error) { return one(1), nil }
		f.answers["clock"] = func(at int64) (promql.Vector, error) {
			if time.Since(time.UnixMilli(at)) > 5*time.Minute {
				<-released
			}
			return one(1), nil
		}
		skipped := skipAndFill(f)

		time.Sleep(11 * time.Minute)
		require.Less(t, len(f.recordedIn("b", skipped)), 5, "it waits for its input")
		since := series.Span{Mint: skipped.Maxt, Maxt: skipped.Maxt + (10 * time.Minute).Milliseconds()}
		require.Len(t, f.recordedIn("b", since), 10, "current evaluations go on")

		time.Sleep(6 * time.Minute)
		require.Len(t, f.recordedIn("b", skipped), 11)
	})
}

func TestSeamOfSplitBrainIsRecordedAfterMerge(t *testing.T) {
	const (
		recorded = `{__name__="y", instance="a"}`
		interval = 10_000
	)
	for name, tc := range map[string]struct {
		// Both durations count from the end of the former primary's rules.
		resigned, promoted time.Duration
		closed             bool
	}{
		"the primary yields":           {promoted: 15 * time.Second, closed: true},
		"the primary was down":         {resigned: 3 * time.Minute, promoted: 3 * time.Minute},
		"the standby takes over later": {promoted: 3 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSites(t)
				time.Sleep(5 * time.Minute)
				resigned := time.Now().Add(tc.resigned)
				lastPoll := time.Now().Add(-3 * time.Minute)
				s.failOver(lastPoll, tc.promoted)
				time.Sleep(3 * time.Minute)

				before := s.primary.timestamps(recorded)
				last := before[len(before)-1]
				var gapless []int64
				for at := before[0]; at <= last; at += interval {
					gapless = append(gapless, at)
				}
				require.Less(t, len(before), len(gapless), "the seam must wait for the merge")

				s.mergedUntil.Store(resigned.UnixMilli())
				time.Sleep(time.Minute)

				want := before
				if tc.closed {
					want = gapless
				}
				after := slices.DeleteFunc(s.primary.timestamps(recorded), func(at int64) bool { return at > last })
				require.Equal(t, want, after)
			})
		})
	}
}
