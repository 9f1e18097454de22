package ruler_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A label changes on many groups that record one metric. Finding their old series must not read all series for each group.
func TestChangeOfManyGroupsReadsEachSeriesRarely(t *testing.T) {
	const objectives = 30
	groups := func(prefix, tier string) (all []string) {
		for i := range objectives {
			all = append(all, fmt.Sprintf("\n- {name: %s%d, interval: 20s, rules: [{record: ratio, expr: errors, labels: {slo: s%[2]d, tier: %[3]s}}]}", prefix, i, tier))
		}
		return all
	}
	for name, newPrefix := range map[string]string{"edited": "slo", "renamed": "objective"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newFleet(t, 1, groups("slo", "old")...)
				f.answers["errors"] = always(one(1))
				var read atomic.Int64
				f.edit = func(o *options) {
					o.Last = func(ctx context.Context, with labels.Labels, mint, maxt int64) ([]ruler.Sample, error) {
						found, err := f.last(ctx, with, mint, maxt)
						read.Add(int64(len(found)))
						return found, err
					}
					o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
						found, err := f.query(ctx, expr, at)
						if expr != "errors" {
							read.Add(int64(len(found)))
						}
						return found, err
					}
				}
				f.startAll()
				time.Sleep(time.Minute)

				changed := time.Now()
				f.reload(f.file("rules.yml", groups(newPrefix, "new")...))
				time.Sleep(25 * time.Second)
				require.False(t, f.there(`ratio{tier="old"}`))
				time.Sleep(2 * time.Minute)

				require.LessOrEqual(t, read.Load(), int64(4*objectives))
				for series := range f.seriesCounts("ratio", changed) {
					require.GreaterOrEqual(t, series, objectives, "an objective has a gap")
					if name == "edited" {
						require.Equal(t, objectives, series)
					}
				}
			})
		})
	}
}
