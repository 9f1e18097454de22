package ruler_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const lossRules = `
- name: g
  interval: 10s
  rules:
  - {record: seen, expr: count(x) or vector(0)}
  - {alert: Hot, expr: x > 80}
  - {alert: Absent, expr: absent(x)}
`

func TestAlertsAreHeldAfterALoss(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		cause                    coverage.Cause
		announced, failover, end time.Duration // after the loss
	}{
		"never announced":  {cause: coverage.Lost, announced: never, failover: never, end: 5 * time.Minute},
		"announced":        {cause: coverage.Lost, announced: time.Minute, failover: never, end: time.Minute},
		"with a failover":  {cause: coverage.Lost, announced: never, failover: 2 * time.Minute, end: 5 * time.Minute},
		"for other causes": {cause: coverage.OnDownNode, announced: never, failover: never},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				loss := time.Now().Add(2 * time.Minute)
				f := newFleet(t, 2, lossRules)
				f.edit = func(o *options) {
					o.LossAnnounced = func() bool { return time.Since(loss) >= c.announced }
					o.Query = func(ctx context.Context, expr string, at int64) (promql.Vector, error) {
						isLost := !time.Now().Before(loss)
						if isLost {
							coverage.Note(ctx, coverage.Missing{Cause: c.cause, Mint: math.MinInt64, Maxt: loss.UnixMilli()})
						}
						if expr == "count(x) or vector(0)" || expr == "x > 80" && !isLost || expr == "absent(x)" && isLost {
							return one(90), nil
						}
						return nil, nil
					}
				}
				f.startAll()

				if c.failover != never {
					time.Sleep(time.Until(loss.Add(c.failover)))
					for i := range f.nodes {
						f.kill(i)
						f.start(i)
					}
				}
				time.Sleep(time.Until(loss.Add(7 * time.Minute)))

				const slack = 20 * time.Second // The hold both begins and ends with an evaluation.
				end := loss.Add(c.end)
				require.WithinRange(t, f.told("Absent")[0].at, end, end.Add(slack))
				hot := f.told("Hot")
				require.WithinRange(t, time.UnixMilli(hot[len(hot)-1].EndsAt), end.Add(-arrives), end.Add(slack))

				inFirstMinute := 0
				for _, at := range f.timestamps(`{__name__="seen", instance="a"}`) {
					if at > loss.UnixMilli() && at <= loss.Add(time.Minute).UnixMilli() {
						inFirstMinute++
					}
				}
				require.Equal(t, 6, inFirstMinute, "the recording rule goes on")
			})
		})
	}
}
