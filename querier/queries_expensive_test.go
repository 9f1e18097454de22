package querier

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
)

func TestCancelledQueriesHaveACost(t *testing.T) {
	var logged Finished
	onTimedNode(t, Options{OnQuery: func(_ context.Context, f Finished) { logged = f }}, func(t *testing.T, n *timedNode) {
		const runs, patience = 3, 10 * time.Second
		expr := "count(" + taking(0) + ") + count(" + taking(time.Minute) + ")"
		for range runs {
			ctx, cancel := context.WithTimeout(n.as("grafana", Asker{Person: "planner", Dashboard: "plan", Panel: "7"}), patience)
			require.Error(t, (<-n.startRange(ctx, expr, time.Hour)).err)
			cancel()
		}
		require.Equal(t, patience, logged.Cost.Evaluated)
		require.EqualValues(t, 10, logged.Cost.Samples)
		require.Positive(t, logged.Cost.PeakBytes)

		require.Equal(t, []Expensive{{
			User: "grafana", Person: "planner", Dashboard: "plan", Panel: "7", Query: expr,
			Evaluated: runs * patience, Samples: runs * 10, PeakBytes: logged.Cost.PeakBytes,
			Runs: runs, Failures: runs, Last: time.Now(),
		}}, n.Expensive())
		require.Empty(t, n.Expensive("other"))
		time.Sleep(ExpensiveWindow)
		require.Empty(t, n.Expensive())
	})
}

func TestExpensiveQueriesAreBounded(t *testing.T) {
	var log expensiveLog
	const periods = int(ExpensiveWindow/expensivePeriod) + 1
	now := unix(0)
	for range 2 * periods {
		now = now.Add(expensivePeriod)
		log.record("modest", &Finished{Query: "up", Cost: Cost{Evaluated: minExpensive}}, now)
		log.record("greedy", &Finished{Query: "heavy", Cost: Cost{Evaluated: time.Hour}}, now)
		for i := range 2 * MaxExpensive {
			log.record("greedy", &Finished{Query: fmt.Sprint(i), Cost: Cost{Evaluated: time.Second}}, now)
			if i > MaxExpensive {
				log.record("greedy", &Finished{Query: "frequent", Cost: Cost{Evaluated: time.Second / 2}}, now)
			}
		}
	}
	all := log.since(unix(0))
	require.Len(t, all, periods*MaxExpensive)
	ranked := MostExpensive(all)
	require.Equal(t, "heavy", ranked[0].Query)
	require.Equal(t, "frequent", ranked[1].Query)
	require.Len(t, slices.DeleteFunc(all, func(x Expensive) bool { return x.User != "modest" }), periods)
}

func TestCulpritIsFoundAndBlocked(t *testing.T) {
	onTimedNode(t, Options{}, func(t *testing.T, n *timedNode) {
		culprit := n.as("grafana", Asker{Person: "planner", Dashboard: "plan"})
		var heavy []<-chan timedOutcome
		for range 5 {
			heavy = append(heavy, n.start(culprit, time.Minute))
		}
		victim := n.start(n.as("grafana", Asker{Dashboard: "shop"}), time.Second)
		require.Nil(t, n.Congestion())
		time.Sleep(2 * scheduler.LongWait)
		require.Equal(t, &Congestion{Waiting: 4, Top: QueryKey{User: "grafana", Dashboard: "plan"}}, n.Congestion())

		n.SetBlocks([]Block{{User: "grafana", Dashboard: "plan", Reason: "too heavy"}})
		for _, done := range append(heavy, n.start(culprit, 0)) {
			require.ErrorContains(t, (<-done).err, "too heavy (err-barograph-query-blocked)")
		}
		_, _, err := n.Turn(culprit)
		require.Equal(t, Execution, KindOf(err))
		require.NoError(t, (<-victim).err)
		time.Sleep(congestionTimeout)
		require.Nil(t, n.Congestion())

		n.SetBlocks(nil)
		require.NoError(t, (<-n.start(culprit, 0)).err)
	})
}

func TestEachRuleOfGrafanaIsAReader(t *testing.T) {
	onTimedNode(t, Options{}, func(t *testing.T, n *timedNode) {
		rule := func(uid string) context.Context {
			return n.as("grafana", Asker{GrafanaRule: uid, Person: "grafana_scheduler", IP: "192.0.2.1"})
		}
		require.NotEqual(t, requestOf(rule("heavy")).Reader, requestOf(rule("light")).Reader)

		var running []<-chan timedOutcome
		for range 5 {
			running = append(running, n.start(rule("heavy"), time.Minute))
		}
		time.Sleep(2 * scheduler.LongWait)
		require.Equal(t, QueryKey{User: "grafana", GrafanaRule: "heavy"}, n.Congestion().Top)
		for _, done := range running {
			<-done
		}
		require.Equal(t, "heavy", n.Expensive()[0].GrafanaRule)
	})
}
