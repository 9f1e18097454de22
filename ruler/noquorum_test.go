package ruler_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// With two replicas, shards stay readable while they have no write quorum. Their series vanish after a minute.
func TestRulesWhileShardsHaveNoQuorum(t *testing.T) {
	for _, capped := range []bool{false, true} {
		t.Run(fmt.Sprint("capped ", capped), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var down, vanished, broken atomic.Bool
				oneIf := func(flag *atomic.Bool, want bool) func(int64) (promql.Vector, error) {
					return func(int64) (promql.Vector, error) {
						if flag.Load() != want {
							return nil, nil
						}
						return one(1), nil
					}
				}
				s := &backlogScene{fleet: newFleet(t, 3, `
- {name: senders, interval: 5s, rules: [{alert: Hot, expr: x > 80}, {alert: Absent, expr: absent(x)}]}
- {name: local, interval: 5s, rules: [{alert: Local, expr: local > 0}]}`)}
				s.answers["x > 80"] = oneIf(&vanished, false)
				s.answers["absent(x)"] = oneIf(&vanished, true)
				s.answers["local > 0"] = oneIf(&broken, true)
				s.edit = func(o *options) {
					o.GraceIsLimit = capped
					o.Writable = func() bool { return !down.Load() }
					o.Append = func(ctx context.Context, samples []ruler.Sample) error {
						if down.Load() {
							return &ruler.TemporaryError{Err: errors.New("no quorum")}
						}
						return s.append(ctx, samples)
					}
				}
				s.startAll()
				time.Sleep(time.Minute)

				down.Store(true)
				time.Sleep(time.Minute)
				vanished.Store(true)
				broken.Store(true)
				time.Sleep(10 * time.Second)
				require.NotEmpty(t, s.told("Local"))

				s.kill(0) // The next leader goes on waiting.
				time.Sleep(10 * time.Minute)
				outages, _ := s.nodes[1].Outages()
				require.Len(t, outages, 1)
				require.Equal(t, capped, outages[0].Over != 0)
				require.Equal(t, capped, len(s.told("Absent")) > 0)
				require.Zero(t, s.resolvedAfter("Hot"))

				// No sender returns, so its series are really gone.
				down.Store(false)
				time.Sleep(6 * time.Minute)
				require.NotEmpty(t, s.told("Absent"))
				require.NotZero(t, s.resolvedAfter("Hot"))
			})
		})
	}
}
