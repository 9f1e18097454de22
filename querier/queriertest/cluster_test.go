//go:build !race

package queriertest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	promstorage "github.com/prometheus/prometheus/storage"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestScriptsInCluster queries three nodes in turn. If there are other replicas, one node is down in each query, so
// that each node is queried while each other one is down.
func TestScriptsInCluster(t *testing.T) {
	testenv.Slow(t)
	for replicas := 1; replicas <= 3; replicas++ {
		t.Run(fmt.Sprintf("%d replicas", replicas), func(t *testing.T) {
			runScripts(t, func(tb testing.TB) promstorage.Storage {
				mems, stores := make([]*queriertest.Mem, 3), make([]leaf.Store, 3)
				for i := range mems {
					mems[i] = &queriertest.Mem{}
					stores[i] = mems[i]
				}
				c := queriertest.NewCluster(tb, stores, replicas, querier.Options{})
				if replicas == 3 { // Some samples are read from another node than the rest, and some from both.
					c.AddGap(1, 0, 600_000)
					c.AddGap(2, 300_000, 900_000)
				}
				turn, away := 0, 0
				next := func() *querier.Engine {
					turn++
					if replicas > 1 {
						c.Revive(away)
						away = (turn + 1 + turn/3%2) % 3
						c.Kill(away)
					}
					return c.Engines[turn%3]
				}
				return queriertest.NewClusterStorage(c, next, func(ctx context.Context, samples []queriertest.Sample) error {
					for i, m := range mems {
						own := slices.DeleteFunc(slices.Clone(samples), func(s queriertest.Sample) bool { return !c.Holds(i, s.Labels) })
						if err := m.Write(ctx, own); err != nil {
							return err
						}
					}
					return nil
				})
			})
		})
	}
}
