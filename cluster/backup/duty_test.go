package backup

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const wholeDay = 24 * time.Hour

// ballotsOf reads a word for each node: a digit, which is 0 if it has no value, or "?" if that is unknown. A dead node's ends in "+".
func ballotsOf(text string, unit uint64) (ballots vote.Ballots) {
	for i, word := range strings.Fields(text) {
		one := vote.Ballot{ID: peerstest.ID(i), Alive: !strings.HasSuffix(word, "+"), Known: word[0] != '?'}
		if one.Known {
			one.Value = uint64(word[0]-'0') * unit
		}
		ballots = append(ballots, one)
	}
	return ballots
}

func TestWriter(t *testing.T) {
	const inForce = 1
	for name, tc := range map[string]struct {
		destinations string // The first node is the Raft leader.
		writer       int
	}{
		"all agree":                      {"1 1 1", 0},
		"the leader differs":             {"2 1 1", 1},
		"the leader has no backup":       {"0 1 1", 1},
		"only one node has a backup":     {"0 0 2", 2},
		"a death decides nothing":        {"2 1+ 1", 2},
		"a tie keeps the value in force": {"2 1", 1},
		"a rollout has reached most":     {"1 2 2", 1},
		"none of the majority is alive":  {"0 1+ 1+ 2 0", 3},
		"the leader is of 0.7.0":         {"? 1 1", 0},
		"all others are of 0.7.0":        {"2 ? ?", 0},
	} {
		ballots := ballotsOf(tc.destinations, 1)
		e := elect(ballots, ballots, checkpoint{Settings: inForce})
		require.Equal(t, peerstest.ID(tc.writer), e.writer(peerstest.ID(0)), name)
	}
}

func TestVoteOnKeep(t *testing.T) {
	const unit = 100 * wholeDay
	for name, tc := range map[string]struct {
		destinations, keeps string
		recorded, want      time.Duration
	}{
		"the default":                      {"1 1 1", "0 0 0", 0, DefaultKeep},
		"all leave it out":                 {"1 1 1", "0 0 0", 3 * unit, 3 * unit},
		"one is shorter":                   {"1 1 1", "1 3 3", 3 * unit, 3 * unit},
		"one is shorter, others have none": {"1 1 1", "1 0 0", 3 * unit, 3 * unit},
		"most are shorter":                 {"1 1 1", "1 1 3", 3 * unit, unit},
		"nodes without a backup abstain":   {"1 0 0", "1 0 0", 3 * unit, unit},
		"the first node after 0.7.0":       {"1 ? ?", "3 ? ?", 0, 3 * unit},
		"a tie after 0.7.0":                {"1 1 ?", "1 3 ?", 0, 3 * unit},
	} {
		recorded := checkpoint{Keep: keepRecord{InForce: tc.recorded.Milliseconds()}}
		e := elect(ballotsOf(tc.destinations, 1), ballotsOf(tc.keeps, uint64(unit)), recorded)
		require.Equal(t, tc.want, e.keep, name)
	}
}

func TestShorterKeepWaitsForADay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const long, short = 365 * wholeDay, wholeDay
		w := newWorld(t, 1)
		w.settings.Interval, w.settings.Keep = 3*time.Hour, long
		w.startAll()
		n := w.nodes[0]
		restartWith := func(keep time.Duration) {
			n.kill()
			w.settings.Keep = keep
			n.start(w.settings)
			time.Sleep(time.Minute)
		}
		w.write(time.Now())
		time.Sleep(2 * wholeDay)
		manifests := func() archive.History {
			h, err := w.archive.Manifests(t.Context())
			require.NoError(t, err)
			return h
		}
		oldest := manifests()[0]

		restartWith(0)
		require.Equal(t, long, n.backup.election().keep)

		// A mistake is corrected in time, and the next one waits for a day of its own.
		restartWith(short)
		time.Sleep(20 * time.Hour)
		restartWith(long)
		require.Nil(t, n.backup.Votes().Shortening)
		due := time.Now().Add(shorteningDelay)
		restartWith(short)
		time.Sleep(12 * time.Hour)
		restartWith(short)
		time.Sleep(time.Until(due) - time.Minute)
		pending := n.backup.Votes().Shortening
		require.Equal(t, &Shortening{From: long, To: short, Due: pending.Due}, pending)
		require.WithinDuration(t, due, pending.Due, time.Second)
		require.Contains(t, manifests(), oldest)

		time.Sleep(2 * w.settings.Interval)
		require.Nil(t, n.backup.Votes().Shortening)
		require.NotContains(t, manifests(), oldest)
		w.requireCurrent()
	})
}

func TestKeepAfterAnEarlierRelease(t *testing.T) {
	const now, keep = 1000 * day, 30 * wholeDay
	for name, tc := range map[string]struct {
		ages []int64
		want time.Duration
	}{
		"no backups":                {},
		"the same value":            {ages: []int64{31, 30, 29, 0}},
		"an outage before the span": {ages: []int64{90, 29, 0}},
		"a longer value":            {ages: []int64{90, 60, 29, 0}, want: 91 * wholeDay},
	} {
		var h archive.History
		for _, age := range tc.ages {
			h = append(h, archive.Entry{Time: now - age*day})
		}
		require.Equal(t, tc.want, inferKeep(h, keep, now).inForce(), name)
	}
}
