package ruler_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Forty groups of half a minute each want all turns. A cheap group stays on time, also on the node that takes over.
func TestCheapGroupBesideSlowOnes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		groups := []string{counting}
		for i := range 40 {
			groups = append(groups, fmt.Sprintf("\n- {name: slow%d, interval: 5s, rules: [{record: slow%[1]d, expr: slow}]}", i))
		}
		f := newFleet(t, 2, groups...)

		var markedCheap, markedSlow atomic.Int64
		f.edit = func(o *options) {
			o.Limits = limits{}
			o.Query = func(ctx context.Context, expr string, _ int64) (promql.Vector, error) {
				marked := &markedCheap
				if expr == "slow" {
					marked = &markedSlow
					sleepFor(ctx, 30*time.Second)
				}
				if ctx.Value(cheapKey{}) != nil {
					marked.Add(1)
				}
				return one(1), ctx.Err()
			}
		}
		requireOnTime := func() {
			for range 120 {
				time.Sleep(time.Second)
				written := f.timestamps(`{__name__="counted", instance="a"}`)
				require.Less(t, time.Since(time.UnixMilli(written[len(written)-1])), arrives+6*time.Second)
			}
		}

		f.start(0)
		time.Sleep(3 * time.Minute)
		requireOnTime()
		f.start(1)
		f.kill(0)
		time.Sleep(20 * time.Second)
		requireOnTime()
		require.Positive(t, markedCheap.Load())
		require.Zero(t, markedSlow.Load())
	})
}

// Six hundred cheap groups need more than twice the turns that the node has.
func TestPageBesideManyCheapGroups(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		groups := []string{"\n- {name: page, interval: 5s, rules: [{alert: Down, expr: down}]}"}
		for i := range 600 {
			groups = append(groups, fmt.Sprintf("\n- {name: g%d, interval: 5s, rules: [{record: r, expr: modest}]}", i))
		}
		f := newFleet(t, 1, groups...)
		var down atomic.Int64
		f.edit = func(o *options) {
			o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
				if expr == "modest" {
					sleepFor(ctx, 300*time.Millisecond)
				} else if since := down.Load(); since != 0 && at >= since {
					return one(1), nil
				}
				return nil, nil
			}
		}
		f.startAll()
		time.Sleep(time.Minute)
		down.Store(time.Now().UnixMilli())
		time.Sleep(arrives + 6*time.Second)
		require.NotEmpty(t, f.told("Down"))
	})
}

func TestPageBesideManyCheapGroupsAndSlowWork(t *testing.T) {
	for name, load := range map[string]struct {
		pageTakes, allowed time.Duration
		slowGroups         int
	}{
		"and slow ones":           {slowGroups: 40, allowed: 7 * time.Second},
		"after a slow evaluation": {pageTakes: 10 * time.Second, allowed: 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				groups := []string{"\n- {name: page, interval: 5s, rules: [{alert: Down, expr: down}]}"}
				for i := range 600 {
					groups = append(groups, fmt.Sprintf("\n- {name: g%d, interval: 5s, rules: [{record: r, expr: modest}]}", i))
				}
				for i := range load.slowGroups {
					groups = append(groups, fmt.Sprintf("\n- {name: slow%d, interval: 5s, rules: [{record: s, expr: slow}]}", i))
				}
				f := newFleet(t, 1, groups...)

				// The outage begins at the end of the page's first evaluation after the warm-up.
				warm := time.Now().Add(3 * time.Minute)
				var down atomic.Int64
				f.edit = func(o *options) {
					o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
						switch since := down.Load(); {
						case expr == "modest":
							sleepFor(ctx, 300*time.Millisecond)
						case expr == "slow":
							sleepFor(ctx, 30*time.Second)
						case since == 0 && time.Now().After(warm):
							sleepFor(ctx, load.pageTakes)
							down.Store(at + 1)
						case since != 0 && at >= since:
							return one(1), nil
						}
						return nil, nil
					}
				}
				f.startAll()
				for down.Load() == 0 {
					require.Less(t, time.Since(warm), time.Minute, "the page is not evaluated")
					time.Sleep(100 * time.Millisecond)
				}
				require.Less(t, time.Since(time.UnixMilli(down.Load())), arrives+load.pageTakes+load.allowed)
				time.Sleep(load.allowed)
				require.NotEmpty(t, f.told("Down"))
			})
		})
	}
}
