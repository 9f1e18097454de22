package node

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

var simClock = flag.Bool("sim.clock", false, "run the simulation of a clock that is set in this process, and print its history")

// TestClockIsSet has the clock of a node be set, forth and back, as by a first look at NTP or after the machine was suspended. Samples
// of now are taken by that node all the time, at the moment of the change too, and those that lie in the future by all clocks
// are refused.
func TestClockIsSet(t *testing.T) {
	if *simClock {
		bubble.Test(t, func(t *testing.T) { newScenario(t, 3, 3).run((*simulation).clockIsSet) })
		return
	}
	t.Parallel()
	apart(t, "TestClockIsSet", simLimit, "-sim.clock")
}

func (m *simulation) clockIsSet() {
	n := m.nodes[0]
	var ahead atomic.Int64
	m.stop(n)
	n.cfg.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	ahead.Store(int64(-time.Hour)) // It starts like that.
	m.start(n)
	for n.running() == nil || !n.running().node.Ready() {
		time.Sleep(time.Millisecond)
	}
	for _, by := range []time.Duration{-time.Hour, 0, time.Hour, 0, -24 * time.Hour, 24 * time.Hour, 400 * 24 * time.Hour, 0} {
		ahead.Store(int64(by))
		m.note("FAULT: the clock of %s is %s ahead", n.name, by)
		for end := time.Now().Add(8 * time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			m.put(n, time.Now(), 1)
		}
		body := fmt.Sprintf("future 1 %d\n", time.Now().Add(time.Hour).UnixMilli())
		if w := n.running().do(context.Background(), http.MethodPost, "/api/v1/import/prometheus", strings.NewReader(body)); w.Code != http.StatusBadRequest {
			m.fail("a sample of the future: %d %s", w.Code, w.Body)
		}
	}
	m.settle("the clock was right")
}

// The clock of a node by itself is set, and for a while nobody can say which time is right.
func TestOwnClock(t *testing.T) {
	begun := time.Now().Round(0)
	var c ownClock
	c.check(begun, 0)
	for _, at := range []struct{ passed, set, earliest, latest time.Duration }{
		{time.Hour, 0, 0, 0},
		{2 * time.Hour, 10 * time.Millisecond, 10 * time.Millisecond, 10 * time.Millisecond}, // It is adjusted all the time.
		{3 * time.Hour, -time.Hour, -time.Hour, 10 * time.Millisecond},
		{3*time.Hour + 4*time.Minute, -time.Hour, -time.Hour, 10 * time.Millisecond},
		{3*time.Hour + 5*time.Minute, -time.Hour, -time.Hour, -time.Hour}, // It was meant.
		{5 * time.Hour, time.Hour, -time.Hour, time.Hour},
		{5*time.Hour + time.Minute, -time.Hour, -time.Hour, -time.Hour}, // It was a mistake.
	} {
		earliest, latest := c.times(begun.Add(at.passed+at.set), at.passed)
		require.InDelta(t, at.earliest, earliest.Sub(begun.Add(at.passed)), float64(50*time.Millisecond), at.passed)
		require.InDelta(t, at.latest, latest.Sub(begun.Add(at.passed)), float64(50*time.Millisecond), at.passed)
	}
}

// timedRecorder is an appender that knows the time.
type timedRecorder struct {
	recorder
	earliest, latest time.Time
}

func (r *timedRecorder) Times(context.Context) (earliest, latest time.Time) {
	return r.earliest, r.latest
}

var _ ingest.Appender = (*timedRecorder)(nil)

// The node's own samples have the time that most nodes agree upon, where its own clock is wrong.
func TestSelfScrapeOfAWrongClock(t *testing.T) {
	now := time.UnixMilli(1e12)
	for _, c := range []struct {
		earliest, latest time.Duration // from the node's own clock
		want             time.Duration
		err              error
	}{
		{0, 0, 0, nil},
		{time.Second, time.Second, 0, nil}, // Steady stamps are worth more than a second.
		{time.Hour, time.Hour, time.Hour, nil},
		{-time.Hour, -time.Hour, -time.Hour, nil},
		{-time.Hour, 0, 0, errTime},
		{0, time.Hour, 0, errTime},
	} {
		s := &selfScraper{appender: &timedRecorder{earliest: now.Add(c.earliest), latest: now.Add(c.latest)}}
		got, err := s.stamp(t.Context(), now)
		require.Equal(t, c.err, err)
		require.Equal(t, c.want, got.Sub(now))
	}
}
