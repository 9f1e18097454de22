package ruler_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestStormLeavesRoomForOtherAlerts(t *testing.T) {
	testenv.NoRace(t)
	bubble.Test(t, func(t *testing.T) {
		const alertBytes = 20 << 10
		group := func(name string) string {
			return fmt.Sprintf("\n- {name: %s, interval: 10s, rules: [{alert: %[1]s, expr: %[1]s, annotations: {text: %s}}]}", name, strings.Repeat("x", alertBytes))
		}
		began := time.Now()
		pods := func(n int, after time.Duration) func(int64) (promql.Vector, error) {
			return func(int64) (found promql.Vector, _ error) {
				for i := 0; i < n && time.Since(began) >= after; i++ {
					found = append(found, promql.Sample{Metric: labels.FromStrings("pod", fmt.Sprint(i))})
				}
				return found, nil
			}
		}
		// The rules of these services would fill the reserve with three alerts each.
		const services = 80
		groups := []string{group("storm"), group("page")}
		for i := range services {
			groups = append(groups, group(fmt.Sprint("service", i)))
		}
		f := newFleet(t, 1, groups...)
		f.answers["storm"] = pods(ledger.MaxBytes/alertBytes+1, 0)
		for i := range services {
			f.answers[fmt.Sprint("service", i)] = pods(3, 80*time.Second)
		}
		f.answers["page"] = pods(1, 100*time.Second)
		f.startAll()
		require.False(t, f.nodes[0].LedgerFull())

		time.Sleep(79 * time.Second)
		require.True(t, f.nodes[0].LedgerFull())
		room, _ := f.nodes[0].ledger.Room("")
		require.InDelta(t, ledger.MaxBytes/8, room, 2*alertBytes)

		time.Sleep(35 * time.Second)
		require.Len(t, f.told("page"), 1)
		for i := range services {
			require.NotEmpty(t, f.told(fmt.Sprint("service", i)))
		}
	})
}
