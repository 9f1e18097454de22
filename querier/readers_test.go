package querier

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// timedNode is an engine with four slots by default, whose queries say how long they take.
type timedNode struct {
	*Engine
	t          *testing.T
	selections atomic.Int64
}

type unchangingStore struct{ *fakeStore }

func (unchangingStore) Changes(context.Context, changes.Stamp) (changes.Stamp, []series.Span, error) {
	return changes.Stamp{Life: 1}, nil, nil
}

func onTimedNode(t *testing.T, opts Options, test func(*testing.T, *timedNode)) {
	bubble.Test(t, func(t *testing.T) {
		n := &timedNode{t: t}
		store := &fakeStore{series: 1, samples: 10, onSelect: func(ctx context.Context, sel series.Selector) error {
			n.selections.Add(1)
			d, _ := time.ParseDuration(sel.Matchers[0].Value)
			backoff.Sleep(ctx, d)
			return ctx.Err()
		}}
		opts.MaxConcurrency, opts.Timeout = cmp.Or(opts.MaxConcurrency, 4), time.Hour
		var err error
		n.Engine, err = New(unchangingStore{store}, opts)
		require.NoError(t, err)

		test(t, n)
		time.Sleep(opts.Timeout)
		require.Empty(t, n.Running())
		require.True(t, n.queries.Clients.IsIdle())
		require.Zero(t, n.memory.Used())
		require.NoError(t, n.Close())
	})
}

func (n *timedNode) as(user string, a Asker) context.Context {
	return scope.WithUser(AskedBy(n.t.Context(), a), &scope.User{Name: user})
}

type timedOutcome struct {
	took time.Duration
	err  error
}

func taking(d time.Duration) string { return fmt.Sprintf(`{takes="%s"}`, d) }

func (n *timedNode) start(ctx context.Context, d time.Duration) <-chan timedOutcome {
	return n.startRange(ctx, taking(d), time.Hour)
}

func (n *timedNode) startRange(ctx context.Context, expr string, span time.Duration) <-chan timedOutcome {
	done, began := make(chan timedOutcome, 1), time.Now()
	go func() {
		res, err := n.Range(ctx, expr, Window{unix(0), unix(0).Add(span), time.Minute}, QueryOptions{})
		if err == nil {
			res.Close()
		}
		done <- timedOutcome{time.Since(began), err}
	}()
	synctest.Wait()
	return done
}

func TestSmallQueriesPassHeavyOnes(t *testing.T) {
	for _, person := range []string{"planner", "on-call"} {
		onTimedNode(t, Options{}, func(t *testing.T, n *timedNode) {
			const graphs, running = 12, 2
			var heavy []<-chan timedOutcome
			for range graphs {
				heavy = append(heavy, n.start(n.as("grafana", Asker{Person: "planner"}), time.Minute))
			}
			ofAnotherUser := n.start(n.as("other", Asker{}), time.Minute)

			small := <-n.start(n.as("grafana", Asker{Person: person}), time.Millisecond)
			require.Equal(t, timedOutcome{took: scheduler.SmallQueryTimeout + time.Millisecond}, small)
			require.Equal(t, timedOutcome{took: time.Minute}, <-ofAnotherUser)
			for _, done := range heavy {
				require.NoError(t, (<-done).err)
			}
			require.EqualValues(t, graphs-running, testutil.ToFloat64(n.metrics.requeued), "each is interrupted once")
		})
	}
}

func TestQueryMovesToASlotThatHasBecomeFree(t *testing.T) {
	onTimedNode(t, Options{}, func(t *testing.T, n *timedNode) {
		for range 3 {
			n.start(t.Context(), scheduler.SmallQueryTimeout/2)
		}
		require.Equal(t, timedOutcome{took: time.Minute}, <-n.start(t.Context(), time.Minute))
	})
}

func TestTwoSlotsServeTwoUsers(t *testing.T) {
	onTimedNode(t, Options{MaxConcurrency: 2}, func(t *testing.T, n *timedNode) {
		n.start(n.as("grafana", Asker{}), time.Minute)
		impatient, cancel := context.WithTimeout(n.as("grafana", Asker{}), time.Second)
		defer cancel()
		err := (<-n.start(impatient, 0)).err
		require.ErrorContains(t, err, "query timed out in query queue")
		require.Equal(t, Timeout, KindOf(err))
		require.Equal(t, timedOutcome{took: time.Second}, <-n.start(n.as("other", Asker{}), time.Second))
	})
}

func TestPeersTryTheirQueriesAtTheSameTime(t *testing.T) {
	onTimedNode(t, Options{}, func(t *testing.T, n *timedNode) {
		const heavy, tried = 3, 4
		began := time.Now()
		var admitted []func()
		for range heavy + tried {
			_, admission, err := serving{n.Engine, n.peerReads}.Admit(t.Context())
			require.NoError(t, err)
			admitted = append(admitted, admission.Close)
		}
		require.Zero(t, time.Since(began))
		time.Sleep(2 * scheduler.SmallQueryTimeout)
		require.EqualValues(t, tried, testutil.ToFloat64(n.metrics.requeued))
		for _, leave := range admitted {
			leave()
		}
	})
}

func TestFollowersGiveTheirTurnsToTheLeader(t *testing.T) {
	for shared, wait := range map[time.Duration]time.Duration{time.Millisecond: scheduler.SmallQueryTimeout, time.Second: time.Minute} {
		onTimedNode(t, Options{CacheBytes: megabyte}, func(t *testing.T, n *timedNode) {
			planner := n.as("grafana", Asker{Person: "planner"})
			for i := range 20 {
				n.start(planner, time.Minute+time.Duration(i))
				if i == 10 {
					n.start(planner, shared)
				}
			}
			require.Equal(t, timedOutcome{took: wait + shared}, <-n.start(n.as("grafana", Asker{Person: "on-call"}), shared))
		})
	}
}

func TestEqualQueriesAreComputedOnce(t *testing.T) {
	onTimedNode(t, Options{CacheBytes: megabyte}, func(t *testing.T, n *timedNode) {
		leader, cancel := context.WithCancel(t.Context())
		first := n.start(leader, time.Minute)
		held := n.memory.Used()
		var followers []<-chan timedOutcome
		for range 40 {
			followers = append(followers, n.start(t.Context(), time.Minute))
		}
		require.Equal(t, 1, n.queries.Running())
		require.Equal(t, held, n.memory.Used())

		time.Sleep(time.Second)
		cancel()
		require.Equal(t, Canceled, KindOf((<-first).err))
		for _, done := range followers {
			require.Equal(t, timedOutcome{took: time.Second + time.Minute}, <-done)
		}
		require.EqualValues(t, 2, n.selections.Load(), "one follower has taken over")
	})
}

func TestWhoDoesNotFollow(t *testing.T) {
	onTimedNode(t, Options{CacheBytes: megabyte}, func(t *testing.T, n *timedNode) {
		n.start(t.Context(), time.Minute)
		n.start(n.as("other", Asker{}), time.Minute)
		n.startRange(t.Context(), taking(time.Minute), 5*time.Minute)
		for range 2 {
			n.start(AskedBy(t.Context(), Asker{Rule: true}), time.Minute)
		}
		require.EqualValues(t, 5, n.selections.Load())
	})
}

func TestFollowersWaitOnlyOnce(t *testing.T) {
	onTimedNode(t, Options{CacheBytes: 1}, func(t *testing.T, n *timedNode) { // No result fits.
		n.start(t.Context(), time.Minute)
		for _, done := range []<-chan timedOutcome{n.start(t.Context(), time.Minute), n.start(t.Context(), time.Minute)} {
			require.Equal(t, timedOutcome{took: 2 * time.Minute}, <-done)
		}
	})
}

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

func TestWhatBlocksMatch(t *testing.T) {
	e := newTestEngine(t, &fakeStore{}, Options{})
	user := &scope.User{Name: "gateway", Tenant: "a|b", Scope: scope.New(labels.FromStrings("team", "x"), nil)}
	for block, want := range map[Block]bool{
		{Query: "up\n"}:                    true,
		{Query: "u"}:                       false,
		{Query: "up", Dashboard: "shop"}:   false,
		{Query: "up", User: "gateway/b"}:   true,
		{Query: "up", User: "gateway/c"}:   false,
		{Dashboard: "plan", User: "other"}: false,
	} {
		e.SetBlocks([]Block{block})
		require.Equal(t, want, e.checkBlocks(user, &Asker{Dashboard: "plan"}, " up") != nil, "%+v", block)
		require.NoError(t, e.checkBlocks(user, &Asker{Dashboard: "plan", Rule: true}, "up"))
	}
	require.ErrorContains(t, Block{User: "a", Query: " ", Reason: "r"}.Validate(), "dashboard or query")
	require.ErrorContains(t, Block{Query: "up"}.Validate(), "reason")
}

func TestBlocksAsOperatorsCopyThem(t *testing.T) {
	e := newTestEngine(t, &fakeStore{}, Options{})
	long := `up{pod=~"` + strings.Repeat("pod|", shownText) + `"}`
	for sent, copied := range map[string]string{"sum(\r\n  up\r\n)": "sum(\n  up\n)\n", long: shownQuery(long)} {
		block := Block{Query: copied}
		require.Empty(t, block.Warning())
		e.SetBlocks([]Block{block})
		require.Error(t, e.checkBlocks(nil, &Asker{}, sent))
	}
	require.Contains(t, Block{Query: "rate(m[$__rate_interval])"}.Warning(), "not valid PromQL")
	require.Contains(t, Block{Dashboard: "https://grafana/d/plan/capacity"}.Warning(), "not a UID")
}
