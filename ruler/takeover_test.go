package ruler_test

import (
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// TestTakeover has a cluster continue the alerts of another one, whose samples it has copied.
func TestTakeover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const group = `
- name: %s
  interval: 10s
  rules:
  - {alert: %s, expr: x, for: 10m}
`
		f := newFleet(t, 1, fmt.Sprintf(group, "g", "Goes"), fmt.Sprintf(group, "h", "Begins"))
		f.answers["x"] = always(one(1))
		began := time.Now()
		until := began.Add(-time.Hour) // Its link was cut an hour ago. Then the alert had been active for 7 minutes.
		goes := labels.FromStrings("__name__", "ALERTS_FOR_STATE", "alertname", "Goes", "instance", "a")
		require.NoError(t, f.append(t.Context(), []ruler.Sample{
			{Labels: goes, At: until.UnixMilli(), Value: float64(until.Add(-7 * time.Minute).Unix())},
			{Labels: goes, At: until.Add(time.Second).UnixMilli(), Value: float64(until.Unix())}, // not copied whole
		}))
		f.edit = func(o *options) {
			o.Last, o.Takeover = f.last, ruler.Takeover{At: began.UnixMilli(), Until: until.UnixMilli()}
		}
		f.startAll()

		fires := func(name string) time.Duration {
			for len(f.told(name)) == 0 && time.Since(began) < 3*time.Hour {
				time.Sleep(time.Second)
			}
			return time.Since(began).Round(time.Minute)
		}
		require.Equal(t, 3*time.Minute, fires("Goes"))
		require.Equal(t, 11*time.Minute, fires("Begins"), "no alert begins before all targets have been scraped")

		// A rule that comes later has nothing to continue.
		apply := func(groups ...string) {
			f.files[0].Groups = f.texts(groups...)
			f.nodes[0].Apply(ruler.Settings{Files: f.files})
		}
		apply(fmt.Sprintf(group, "h", "Begins"))
		time.Sleep(2 * time.Hour)
		f.mu.Lock()
		f.notices = nil
		f.mu.Unlock()
		began = time.Now()
		apply(fmt.Sprintf(group, "late", "Goes"))
		require.Equal(t, 10*time.Minute, fires("Goes"))
	})
}

const siteRules = `
- name: g
  interval: 10s
  rules:
  - {alert: High, expr: x > 0, for: 2m, annotations: {value: "{{ $value }}"}}
  - {alert: Missing, expr: absent(x)}
  - {record: y, expr: x > bool 0}
`

// sites are two clusters with the same samples, of which one runs at a time.
type sites struct {
	primary, standby *fleet
	// The series x has arrived up to arrived. It is 1 until healed, and then 0.
	arrived, healed atomic.Int64
	mergedUntil     atomic.Int64
}

func newSites(t *testing.T) *sites {
	s := &sites{primary: newFleet(t, 1, siteRules), standby: newFleet(t, 1, siteRules)}
	s.arrived.Store(math.MaxInt64)
	s.healed.Store(math.MaxInt64)
	s.standby.written, s.standby.answers = s.primary.written, s.primary.answers
	s.primary.forgets, s.standby.forgets = true, true

	for expr, holds := range map[string]func(at int64) bool{
		"x > 0":      func(at int64) bool { return at <= min(s.arrived.Load(), s.healed.Load()) },
		"x > bool 0": func(at int64) bool { return at <= s.arrived.Load() },
		"absent(x)":  func(at int64) bool { return at > s.arrived.Load() },
	} {
		s.primary.answers[expr] = func(at int64) (promql.Vector, error) {
			if holds(at) {
				return one(1), nil
			}
			return nil, nil
		}
	}
	s.primary.startAll()
	return s
}

// failOver kills the primary, and later promotes the standby, which has all samples up to until.
func (s *sites) failOver(until time.Time, downtime time.Duration) {
	s.primary.kill(0)
	time.Sleep(downtime)

	s.primary, s.standby = s.standby, s.primary
	takeover := ruler.Takeover{At: time.Now().UnixMilli(), Until: until.UnixMilli()}
	s.primary.edit = func(o *options) {
		o.Last, o.Takeover = s.primary.last, takeover
		o.MergedUntil = s.mergedUntil.Load
	}
	s.primary.notices = nil
	s.primary.startAll()
}

func alertsInLedger(f *fleet) (n int) {
	view, _ := f.nodes[0].ledger.View()
	for _, alerts := range view.Groups[0].Alerts {
		n += len(alerts)
	}
	return n
}

func TestPromotedSiteKeepsAlertsUntilSendersArrive(t *testing.T) {
	for name, downtimes := range map[string][]time.Duration{
		"planned":          {time.Second},
		"failover":         {time.Hour},
		"back at once":     {time.Hour, time.Second},
		"back and forward": {time.Hour, time.Second, 3 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSites(t)
				time.Sleep(150 * time.Second)
				first := s.primary.told("High")[0]

				s.arrived.Store(time.Now().UnixMilli())
				for _, downtime := range downtimes {
					s.failOver(time.Now(), downtime)
					time.Sleep(45 * time.Second)
					require.NotEmpty(t, s.primary.told("High"), "the alert is repeated while rules wait")
					require.Empty(t, s.primary.told("Missing"))
				}
				time.Sleep(3 * time.Minute)
				s.arrived.Store(math.MaxInt64)
				time.Sleep(10 * time.Minute)

				told := s.primary.told("High")
				require.WithinDuration(t, time.Now(), told[len(told)-1].at, 2*time.Minute)
				for _, n := range told {
					require.Greater(t, n.EndsAt, n.at.UnixMilli(), "the alert was resolved")
					require.InDelta(t, first.StartsAt, n.StartsAt, 1000)
					require.Equal(t, first.Annotations, n.Annotations)
				}
			})
		})
	}
}

func TestFailbackRevivesNoAlert(t *testing.T) {
	for name, lag := range map[string]time.Duration{"inherited": 0, "never replicated": 4 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSites(t)
				time.Sleep(3 * time.Minute)
				s.healed.Store(time.Now().UnixMilli())
				s.failOver(time.Now().Add(-lag), time.Second)
				time.Sleep(6 * time.Minute)
				require.Equal(t, 1, alertsInLedger(s.standby))

				s.failOver(time.Now(), time.Second)
				time.Sleep(10 * time.Minute)
				require.Empty(t, s.primary.told("High"))
				require.Zero(t, alertsInLedger(s.primary))
			})
		})
	}
}

func TestSwitchLeavesNoHoleAndInheritsNoForeignAlert(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newSites(t)
		time.Sleep(3 * time.Minute)
		foreign := labels.FromStrings("__name__", "ALERTS_FOR_STATE", "alertname", "High", "instance", "a", "prometheus", "edge")
		require.NoError(t, s.primary.append(t.Context(), []ruler.Sample{{Labels: foreign, At: time.Now().UnixMilli(), Value: float64(time.Now().Unix())}}))
		s.failOver(time.Now(), 30*time.Second)
		time.Sleep(40 * time.Second) // Its rules are still waiting.
		s.failOver(time.Now(), time.Second)
		time.Sleep(3 * time.Minute)

		require.Equal(t, 1, alertsInLedger(s.primary))
		recorded := s.primary.timestamps(`{__name__="y", instance="a"}`)
		require.Greater(t, len(recorded), 36)
		require.EqualValues(t, 10_000*(len(recorded)-1), recorded[len(recorded)-1]-recorded[0])
	})
}

func TestMergedResultsAreNotRecordedAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const name = `{__name__="y", instance="a"}`
		s := newSites(t)
		time.Sleep(time.Minute)
		s.failOver(time.Now(), 50*time.Second)
		time.Sleep(10 * time.Second)

		// The former primary had gone on, at other timestamps.
		want := s.primary.timestamps(name)
		for _, delay := range []int64{13_000, 10_000, 10_000, 10_000} {
			at := want[len(want)-1] + delay
			want = append(want, at)
			require.NoError(t, s.primary.append(t.Context(), []ruler.Sample{{Labels: labels.FromStrings("__name__", "y", "instance", "a"), At: at}}))
		}
		time.Sleep(2 * time.Minute)

		want = append(want, want[len(want)-1]+7000)
		require.Equal(t, want, s.primary.timestamps(name)[:len(want)])
	})
}

// A site that seems stalled is replaced without catching up.
func TestStartingNodeIsNotStalled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newSites(t).primary
		time.Sleep(time.Minute)
		f.kill(0)
		time.Sleep(time.Hour)
		require.True(t, f.nodes[0].Stalled())
		f.start(0)
		require.False(t, f.nodes[0].Stalled())
	})
}

func TestForgetAlerts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newSites(t).primary
		time.Sleep(3 * time.Minute)
		node := f.nodes[0]
		node.stop()
		<-node.done

		require.Equal(t, 1, alertsInLedger(f))
		require.NoError(t, node.ForgetAlerts(t.Context()))
		require.Zero(t, alertsInLedger(f))

		committed := len(f.commands)
		require.NoError(t, node.ForgetAlerts(t.Context()))
		require.Len(t, f.commands, committed)
	})
}
