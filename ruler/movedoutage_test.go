package ruler_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// All nodes are down, and return with a renamed group: firing alerts continue, though their samples are missing at first,
// and pending ones count only the time while nodes were up.
func TestRenamedInAnOutage(t *testing.T) {
	for name, before := range map[string]time.Duration{"firing": 4 * time.Minute, "pending": time.Minute} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				const down = `{alert: Down, expr: "down", for: 2m}`
				f := newFleet(t, 3)
				f.files = []rules.Source{f.file("r.yml", groupOf("one", "10s", recordAB, down))}
				var missing atomic.Bool
				f.answers["count"] = always(one1)
				f.answers["down"] = func(int64) (promql.Vector, error) {
					if missing.Load() {
						return nil, nil
					}
					return one1, nil
				}
				var slow atomic.Bool
				f.edit = func(o *options) {
					arrivals := o.Arrivals
					o.Arrivals = func(ctx context.Context, from, to int64) ([]arrival.Report, bool) {
						others, all := arrivals(ctx, from, to)
						return others, all && !slow.Load()
					}
				}
				f.startAll()
				time.Sleep(before)
				for i := range f.nodes {
					f.kill(i)
				}
				time.Sleep(11 * time.Minute)
				f.files = []rules.Source{f.file("r.yml", groupOf("two", "10s", recordAB, down))}
				missing.Store(true)
				slow.Store(true) // The leader needs the reports of all nodes before it knows about the outage.
				f.startAll()
				time.Sleep(3 * time.Minute)
				missing.Store(false)
				time.Sleep(10 * time.Minute)
				told := f.told("Down")
				require.NotEmpty(t, told)
				for _, s := range told {
					require.Equal(t, told[0].StartsAt, s.StartsAt, "the alert is the same")
					require.Greater(t, s.EndsAt, s.at.UnixMilli(), "the alert is not resolved")
				}
				ts := f.timestamps(`{__name__="a:b", instance="a"}`)
				for i := range ts[1:] {
					require.LessOrEqual(t, ts[i+1]-ts[i], int64(20_000), "missed evaluations are made up for")
				}
			})
		})
	}
}
