package ruler_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	// In backlogRules, x stands for the series of all senders, and local for one that is scraped.
	backlogRules = `
- name: both
  interval: 10s
  rules:
  - {record: seen, expr: count(x)}
  - {alert: Hot, expr: x > 80}
  - {alert: Absent, expr: absent(x)}
  - {alert: Local, expr: local > 0, for: 30s}
`
	// chainedRules read the results of other groups.
	chainedRules = `
- name: records
  interval: 10s
  rules: [{record: twice, expr: seen * 2}]
- name: alerts
  interval: 10s
  rules:
  - {alert: Recorded, expr: twice > 0}
  - {alert: Alone, expr: local > 0, for: 30s}
`
	twiceSeries = `{__name__="twice", instance="a"}`
)

// laggard is a sender that delivers its backlog at a multiple of real time.
type laggard struct {
	speed float64
	node  int   // the node that it prefers
	dead  bool  // it delivers nothing
	upTo  int64 // it has delivered all samples up to this time
}

// backlogScene is a fleet whose senders fall behind in an outage.
type backlogScene struct {
	*fleet
	back time.Time // the end of the last outage

	state   sync.Mutex
	senders []*laggard
	local   [2]int64 // the times between which `local > 0` holds
}

// newBacklogScene runs a fleet for a minute, and restarts it after an outage of two minutes.
func newBacklogScene(t *testing.T, nodes int, groups string, edit func(*options), senders ...*laggard) *backlogScene {
	s := &backlogScene{fleet: newFleet(t, nodes, groups), senders: senders}
	s.forgets, s.edit = true, edit
	for _, l := range senders {
		l.upTo = time.Now().UnixMilli()
	}
	oneIf := func(found bool) (promql.Vector, error) {
		if found {
			return one(1), nil
		}
		return nil, nil
	}
	s.answers["count(x)"] = func(at int64) (promql.Vector, error) { return one(float64(s.delivered(at))), nil }
	s.answers["x > 80"] = func(at int64) (promql.Vector, error) { return oneIf(s.delivered(at) == len(senders)) }
	s.answers["absent(x)"] = func(at int64) (promql.Vector, error) { return oneIf(s.delivered(at) < len(senders)) }
	s.answers["seen * 2"] = func(at int64) (promql.Vector, error) { return oneIf(s.hasRecent(seenSeries, at)) }
	s.answers["twice > 0"] = func(at int64) (promql.Vector, error) { return oneIf(s.hasRecent(twiceSeries, at)) }
	s.answers["local > 0"] = func(at int64) (promql.Vector, error) {
		s.state.Lock()
		defer s.state.Unlock()
		return oneIf(at >= s.local[0] && at < s.local[1])
	}
	s.startAll()
	s.deliver(time.Minute)
	s.outage(2 * time.Minute)
	return s
}

func (s *backlogScene) outage(length time.Duration) {
	for i := range s.nodes {
		s.kill(i)
	}
	time.Sleep(length)
	s.back = time.Now()
	s.startAll()
}

// delivered returns the number of senders with a sample in the 10 s before a time.
func (s *backlogScene) delivered(at int64) (n int) {
	s.state.Lock()
	defer s.state.Unlock()
	for _, l := range s.senders {
		if l.upTo > at-10_000 {
			n++
		}
	}
	return n
}

// hasRecent reports whether a rule has written a series in the interval before a time.
func (s *backlogScene) hasRecent(series string, at int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t := range s.written[series] {
		if t > at-10_000 && t <= at {
			return true
		}
	}
	return false
}

// deliver lets the senders work for some time. Each turns to the next node if its own is down.
func (s *backlogScene) deliver(long time.Duration) {
	for range int(long / time.Second) {
		now := time.Now().UnixMilli()
		s.state.Lock()
		for key, l := range s.senders {
			if l.dead {
				continue
			}
			to := l.node
			for !s.nodes[to].alive {
				to = (to + 1) % len(s.nodes)
			}
			if l.upTo = min(now, l.upTo+int64(l.speed*1000)); s.back.IsZero() {
				l.upTo = now
			}
			log := s.nodes[to].log
			log.Came(now, l.upTo, slices.Values([][]int64{{l.upTo}}))
			log.Follow(now, true, slices.Values([]arrival.Series{{Key: uint64(key), Oldest: l.upTo, Newest: l.upTo}}))
		}
		s.state.Unlock()
		time.Sleep(time.Second)
	}
}

// setLocal makes `local > 0` hold from now on for some time.
func (s *backlogScene) setLocal(long time.Duration) {
	s.state.Lock()
	defer s.state.Unlock()
	s.local = [2]int64{time.Now().UnixMilli(), time.Now().Add(long).UnixMilli()}
}

// resolvedAfter returns how long after the outage an alert was first sent as resolved, or 0.
func (s *backlogScene) resolvedAfter(name string) time.Duration {
	for _, n := range s.told(name) {
		if n.EndsAt <= n.at.UnixMilli() {
			return n.at.Sub(s.back)
		}
	}
	return 0
}

// requireFiring fails the test unless an alert has been firing ever since it began, and has never expired after the outage.
func (s *backlogScene) requireFiring(name string) {
	s.t.Helper()
	told := s.told(name)
	require.NotEmpty(s.t, told, name)
	for i, n := range told {
		next := time.Now()
		if i+1 < len(told) {
			next = told[i+1].at
		}
		require.Greater(s.t, n.EndsAt, next.UnixMilli(), "%s, as sent %s after the outage", name, n.at.Sub(s.back))
		require.Equal(s.t, told[0].StartsAt, n.StartsAt, name)
	}
}

// requireRecorded fails the test unless a series has a value at each timestamp until now.
func (s *backlogScene) requireRecorded(series string, value float64) {
	s.t.Helper()
	ts := s.timestamps(series)
	require.Less(s.t, time.Since(time.UnixMilli(ts[len(ts)-1])), arrives+11*time.Second, series)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, at := range ts[1:] {
		require.EqualValues(s.t, 10_000, at-ts[i], "%s, %s after the outage", series, time.UnixMilli(at).Sub(s.back))
		require.Equal(s.t, value, s.written[series][at][0], "%s, %s after the outage", series, time.UnixMilli(at).Sub(s.back))
	}
}

// requireUnharmed fails the test unless the backlog has left no trace.
func (s *backlogScene) requireUnharmed() {
	s.t.Helper()
	s.requireFiring("Hot")
	require.Empty(s.t, s.told("Absent"))
	s.requireRecorded(seenSeries, float64(len(s.senders)))
}

// A backlog takes 20 minutes, which is longer than the grace period and than the limit for catching up. It arrives at another node
// than the one that evaluates the rules.
func TestRulesWaitForASlowBacklog(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			edit := func(o *options) { o.CatchUp = 5 * time.Minute }
			s := newBacklogScene(t, nodes, backlogRules+chainedRules, edit, &laggard{speed: 5}, &laggard{speed: 1.1, node: nodes - 1})
			s.deliver(8 * time.Minute)
			s.setLocal(2 * time.Minute)
			s.deliver(time.Minute)
			for _, name := range []string{"Local", "Alone"} {
				require.NotEmpty(t, s.told(name), "%s fires on data that is there", name)
			}
			s.deliver(9 * time.Minute)
			s.requireFiring("Local")
			require.Less(t, slices.Max(s.timestamps(seenSeries)), s.back.UnixMilli(), "recording rules wait")

			s.deliver(6 * time.Minute)
			s.requireUnharmed()
			s.requireRecorded(twiceSeries, 1)
			s.requireFiring("Recorded")
			require.NotZero(t, s.resolvedAfter("Local"))
		})
	}
}

// The node that evaluates the rules also leads, and receives the backlog.
func TestBacklogOutlastsTheRulesNode(t *testing.T) {
	for name, disturb := range map[string]func(*backlogScene){
		"failover": func(s *backlogScene) { s.kill(0) },
		"restart": func(s *backlogScene) {
			s.kill(0)
			s.start(0)
		},
		"another outage": func(s *backlogScene) { s.outage(30 * time.Second) },
		"renamed group": func(s *backlogScene) {
			s.files[0].Groups = s.texts(strings.Replace(backlogRules, "name: both", "name: renamed", 1))
			s.nodes[0].Apply(ruler.Settings{Files: s.files})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newBacklogScene(t, 3, backlogRules, nil, &laggard{speed: 1.15})
				s.deliver(5 * time.Minute)
				s.setLocal(time.Hour)
				s.deliver(2 * time.Minute)
				disturb(s)
				s.deliver(15 * time.Minute)
				s.requireFiring("Local")
				s.requireFiring("Hot")
				require.Empty(t, s.told("Absent"))
				if name != "renamed group" {
					s.requireRecorded(seenSeries, 1)
					return
				}
				ts := s.timestamps(seenSeries) // The group has another offset now.
				for i, at := range ts[1:] {
					require.Less(t, at-ts[i], int64(20_000))
				}
			})
		})
	}
}

// Another node continues the deferred evaluations where the previous one has died.
func TestFailoverWhileRecordingRulesCatchUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newBacklogScene(t, 3, backlogRules, nil, &laggard{speed: 1.2, node: 2})
		for slices.Max(s.timestamps(seenSeries)) < s.back.UnixMilli() {
			s.deliver(time.Second)
		}
		s.kill(0)
		view, _ := s.nodes[1].ledger.View()
		require.NotZero(t, view.Groups[0].Deferred)
		s.deliver(time.Minute)
		s.requireUnharmed()
		repeated := 0
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, values := range s.written[seenSeries] {
			repeated += len(values) - 1
		}
		require.LessOrEqual(t, repeated, 1)
	})
}

func TestWaitForABacklogEnds(t *testing.T) {
	for name, c := range map[string]struct {
		senders  []*laggard
		dies     time.Duration // the first sender
		edit     func(*options)
		from, to time.Duration // when the alert resolves that needs all senders
	}{
		"the sender dies":        {senders: []*laggard{{speed: 1.1}}, dies: 8 * time.Minute, from: 9 * time.Minute, to: 11*time.Minute + 20*time.Second},
		"the sender never gains": {senders: []*laggard{{speed: 1}}, from: 5 * time.Minute, to: 5*time.Minute + 20*time.Second},
		"the sender loses":       {senders: []*laggard{{speed: 0.2}}, from: 5 * time.Minute, to: 5*time.Minute + 20*time.Second},
		"one of two never gains": {senders: []*laggard{{speed: 1}, {speed: 1.2}}, from: 10 * time.Minute, to: 13 * time.Minute},
		"the grace period is a limit": {
			senders: []*laggard{{speed: 1.1}}, from: 7 * time.Minute, to: 7*time.Minute + 20*time.Second,
			edit: func(o *options) { o.Grace, o.GraceIsLimit = 7*time.Minute, true },
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newBacklogScene(t, 1, backlogRules, c.edit, c.senders...)
				s.deliver(c.dies)
				s.senders[0].dead = c.dies != 0
				s.deliver(c.to - c.dies)
				require.Greater(t, s.resolvedAfter("Hot"), c.from)
				require.NotEmpty(t, s.told("Absent"))
				require.Less(t, time.Since(time.UnixMilli(slices.Max(s.timestamps(seenSeries)))), arrives+11*time.Second)
			})
		})
	}
}
