package node

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestCopyOfFoldedDays has a cluster become the copy of a region that has folded an old day, and has another one that the copy folds
// itself: its nodes answer for both as the region does, and for a still older day that is written to the region afterwards.
func TestCopyOfFoldedDays(t *testing.T) {
	testenv.NoRace(t)
	if *simScenario == "" {
		t.Parallel()
		apart(t, "TestCopyOfFoldedDays", simLimit, "-sim.scenario=copyfolded")
		return
	}
	bubble.Test(t, func(t *testing.T) {
		c := newCopied(t, 1)
		defer c.end()
		c.foldedDays()
	})
}

func (c *copied) foldedDays() {
	c.region.startAll(c.region.nodes)
	if !c.region.settle("the first start") {
		return
	}
	today := time.Now().Truncate(24 * time.Hour)
	days := []time.Time{today.Add(-9 * 24 * time.Hour), today.Add(-3 * 24 * time.Hour)}
	answers := []map[string]string{{}, {}}
	for i, day := range days {
		c.region.fillDay(day)
		c.region.same(answers[i], day)
	}
	var dbs [3]atomic.Pointer[storage.DB]
	for i, n := range c.region.nodes {
		c.region.stop(n)
		require.NoError(c.region.t, n.cfg.Storage.Retention.Set("5d,5m:1y"))
		require.NoError(c.region.t, n.cfg.Storage.RetentionConfirm.Set("5d,5m:1y"))
		n.cfg.opened = dbs[i].Store
	}
	c.region.startAll(c.region.nodes)
	if !c.region.settle("a restart") {
		return
	}
	for i, n := range c.region.nodes {
		dbs[i].Load().Maintain(context.Background(), time.Now())
		dbs[i].Load().Maintain(context.Background(), time.Now().Add(time.Hour)) // So long the clock is on trial.
		require.Equal(c.region.t, 1, n.folds())
	}

	for _, n := range c.copy.nodes {
		require.NoError(c.copy.t, n.cfg.Storage.Retention.Set("1d,5m:1y"))
	}
	c.copy.startAll(c.copy.nodes)
	if !c.copy.settle("the first start") {
		return
	}
	for range 10 {
		time.Sleep(time.Minute)
		if s := c.copy.nodes[0].running().node.standbyStatus(); !s.Until.IsZero() && s.BacklogSeconds == 0 {
			break
		}
	}
	for i, day := range days {
		c.copy.same(answers[i], day)
	}

	old, late := today.Add(-20*24*time.Hour), map[string]string{}
	c.region.fillDay(old)
	c.region.same(late, old)
	time.Sleep(3 * time.Minute) // The copy asks for changes once a minute.
	c.copy.same(late, old)
}
