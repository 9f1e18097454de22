package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// mirror implements Options.Mirror for rule groups.
func (w *world) mirror(_ context.Context, c *catalog.Catalog, prune bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := &catalog.Catalog{RuleGroups: slices.Clone(c.RuleGroups)}
	for _, g := range w.mirrored.RuleGroups {
		if !prune && !slices.ContainsFunc(c.RuleGroups, func(o catalog.RuleGroup) bool { return o.Name == g.Name }) {
			next.RuleGroups = append(next.RuleGroups, g)
		}
	}
	w.mirrored = next
	w.mirrors++
	return nil
}

// ruleGroups returns a catalog with the groups from one number up to another, of 1 kB each.
func ruleGroups(from, to int) *catalog.Catalog {
	c := &catalog.Catalog{}
	for i := from; i < to; i++ {
		c.RuleGroups = append(c.RuleGroups, catalog.RuleGroup{Namespace: "n", Name: fmt.Sprint(i), Definition: strings.Repeat("x", 1000)})
	}
	return c
}

func (w *world) requireMirrored(want *catalog.Catalog) {
	w.t.Helper()
	w.set(func() {
		require.Len(w.t, w.mirrored.RuleGroups, len(want.RuleGroups))
		require.Equal(w.t, want.Digests(), w.mirrored.Digests())
	})
}

func TestGroupsCrossTheLinkOnlyWhenChanged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		time.Sleep(30 * time.Second)
		transferred := func(c *catalog.Catalog) int64 {
			before := w.received()
			w.set(func() { w.groups = c })
			time.Sleep(time.Minute)
			w.requireMirrored(c)
			return w.received() - before
		}
		require.Greater(t, transferred(ruleGroups(0, 1000)), int64(1_000_000))
		require.Less(t, transferred(ruleGroups(0, 1000)), int64(1000))
		w.set(func() { require.Equal(t, 1, w.mirrors) })
		require.Less(t, transferred(ruleGroups(1, 1001)), int64(60_000), "one group is removed, and one is added")
		transferred(&catalog.Catalog{})
	})
}

// A failure to read the groups neither removes any nor stops the samples.
func TestGroupsThatCannotBeRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.set(func() { w.groups = ruleGroups(0, 3) })
		time.Sleep(90 * time.Second)
		w.set(func() { w.groups, w.groupsErr = ruleGroups(2, 4), errors.New("no leader") })
		time.Sleep(time.Minute)
		now := time.Now().UnixMilli()
		w.put(series.FromStrings("__name__", "m"), now, 1)
		w.log.Add(series.Span{Mint: now, Maxt: now})
		time.Sleep(time.Minute)
		require.Zero(t, w.lacks())
		w.requireMirrored(ruleGroups(0, 3))

		w.set(func() { w.groupsErr = nil })
		time.Sleep(time.Minute)
		w.requireMirrored(ruleGroups(2, 4))
	})
}

// A primary that has lost its disks must not take the standby's groups with it.
func TestGroupsOutliveAReplacedPrimary(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.set(func() { w.groups = ruleGroups(0, 3) })
		time.Sleep(90 * time.Second)
		w.set(func() { w.groups, w.clusterID = ruleGroups(3, 4), "second" })
		time.Sleep(time.Minute)
		w.stop()
		w.start()
		time.Sleep(keepGroups - time.Hour)
		w.requireMirrored(ruleGroups(0, 4))
		time.Sleep(2 * time.Hour)
		w.requireMirrored(ruleGroups(3, 4))
	})
}
