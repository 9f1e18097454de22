package querier

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	megabyte = 1_000_000
	// megabyteTime is how long a query of a tightNode takes to read a megabyte.
	megabyteTime = 10 * time.Millisecond
)

// tightNode is an engine with 100 MB and four slots, whose queries say how much memory they need.
type tightNode struct {
	*Engine
	t     *testing.T
	reads atomic.Int64 // calls of OnRead
}

func onTightNode(t *testing.T, opts Options, test func(*testing.T, *tightNode)) {
	bubble.Test(t, func(t *testing.T) {
		store := &fakeStore{series: 1, samples: 10, onSelect: func(_ context.Context, sel series.Selector) error {
			megabytes, err := strconv.Atoi(sel.Matchers[0].Value)
			for i := 0; i < megabytes && err == nil; i++ {
				time.Sleep(megabyteTime)
				err = sel.Take(megabyte)
			}
			return err
		}}
		n := &tightNode{t: t}
		opts.MaxBytes, opts.MaxConcurrency = 100*megabyte, 4
		opts.OnRead = func(context.Context, []selectors.Read) { n.reads.Add(1) }
		n.Engine = newTestEngine(t, store, opts)
		test(t, n)
		require.Empty(t, n.Running())
		require.Zero(t, n.memory.Waiting())
	})
}

// start starts a query, and returns the channel for its outcome.
func (n *tightNode) start(ctx context.Context, megabytes int) <-chan error {
	done := make(chan error, 1)
	go func() {
		res, err := n.Range(ctx, fmt.Sprintf(`{megabytes="%d"}`, megabytes), Window{unix(0), unix(60), time.Minute}, QueryOptions{})
		if err == nil {
			res.Close()
		}
		done <- err
	}()
	synctest.Wait()
	return done
}

// hold takes memory, as a response to a slow client does.
func (n *tightNode) hold(megabytes int64) (release func()) {
	_, account := n.Account(n.t.Context())
	require.NoError(n.t, account.Take(megabytes*megabyte, "a response"))
	return account.Close
}

func (n *tightNode) restarts() int { return int(testutil.ToFloat64(n.metrics.restarts)) }

func (n *tightNode) rejections() int {
	return int(testutil.ToFloat64(n.metrics.limits.WithLabelValues(string(limitBytes))))
}

func TestCollidingQueriesAllSucceed(t *testing.T) {
	for name, opts := range map[string]Options{
		"columns":                {MaxQueryBytes: 50 * megabyte},
		"promql":                 {MaxQueryBytes: 50 * megabyte, Plain: true},
		"with the cache":         {MaxQueryBytes: 50 * megabyte, CacheBytes: megabyte},
		"no limit for one query": {MaxQueryBytes: -1},
	} {
		t.Run(name, func(t *testing.T) {
			onTightNode(t, opts, func(t *testing.T, n *tightNode) {
				const queries = 30
				var all []<-chan error
				for i := range queries {
					all = append(all, n.start(t.Context(), 49-i))
				}
				for _, done := range all {
					require.NoError(t, <-done)
				}
				require.Positive(t, n.restarts())
				require.Less(t, n.restarts(), 4*queries, "each attempt gets twice as far, beginning with 3 MB")
				require.Zero(t, n.rejections())
				require.EqualValues(t, queries, n.reads.Load())
				require.EqualValues(t, queries, testutil.ToFloat64(n.metrics.queries))
			})
		})
	}
}

func TestRulesAndTheOldestGetMemoryFirst(t *testing.T) {
	onTightNode(t, Options{MaxQueryBytes: 65 * megabyte}, func(t *testing.T, n *tightNode) {
		release := n.hold(50)
		queue := func(ctx context.Context) <-chan error {
			done := n.start(ctx, 60)
			time.Sleep(3 * scheduler.ClaimInterval)
			return done
		}
		older, newer, rule := queue(t.Context()), queue(t.Context()), queue(AskedBy(t.Context(), Asker{Rule: true}))

		release()
		require.NoError(t, <-rule)
		require.Empty(t, older)
		require.NoError(t, <-older)
		require.Empty(t, newer)
		require.NoError(t, <-newer)
	})
}

func TestReadersTakeTurnsForMemory(t *testing.T) {
	const places = 5
	onTightNode(t, Options{MaxQueryBytes: 65 * megabyte, MaxQueued: places}, func(t *testing.T, n *tightNode) {
		release := n.hold(50)
		queue := func(person string) <-chan error {
			done := n.start(AskedBy(t.Context(), Asker{Person: person}), 60)
			time.Sleep(3 * scheduler.ClaimInterval)
			return done
		}
		var heavy []<-chan error
		for range places {
			heavy = append(heavy, queue("planner"))
		}
		other := queue("on-call")
		require.Equal(t, TooMany, KindOf(<-heavy[places-1]))
		require.Equal(t, 1, n.rejections())

		release()
		require.NoError(t, <-other)
		require.Empty(t, heavy[2])
		for _, done := range heavy[:places-1] {
			require.NoError(t, <-done)
		}
	})
}

func TestLargeQueryIsNotStarved(t *testing.T) {
	onTightNode(t, Options{}, func(t *testing.T, n *tightNode) {
		var stream []<-chan error
		flow := func(queries int) { // Two or three of them run at any time.
			for range queries {
				stream = append(stream, n.start(t.Context(), 25))
				time.Sleep(10 * megabyteTime)
			}
		}
		flow(10)
		large := n.start(t.Context(), 95)
		flow(50)

		require.Len(t, large, 1, "it has ended while others kept arriving")
		for _, done := range append(stream, large) {
			require.NoError(t, <-done)
		}
	})
}

func TestQueryThatWaitsForMemory(t *testing.T) {
	onTightNode(t, Options{MaxQueued: 1, CacheBytes: megabyte}, func(t *testing.T, n *tightNode) {
		defer n.hold(70)()
		ctx, request := n.Account(t.Context())
		defer request.Close()
		done := n.start(ctx, 40)
		id := n.Running()[0].ID
		time.Sleep(2 * scheduler.ClaimInterval)

		require.True(t, n.Running()[0].Waiting)
		require.EqualValues(t, 70*megabyte, n.memory.Used(), "it holds no memory")
		require.Zero(t, n.queries.Running(), "it holds no slot")
		require.NoError(t, <-n.start(t.Context(), 20), "a query that fits goes ahead")
		requireLimit(t, <-n.start(t.Context(), 40), TooMany, limitBytes) // The waitlist is full.

		require.True(t, n.End(id))
		require.ErrorAs(t, <-done, new(*EndedError))
		require.Equal(t, 1, n.rejections())
	})
}

func TestWaitForMemoryEndsWithTheTimeout(t *testing.T) {
	onTightNode(t, Options{Timeout: time.Minute}, func(t *testing.T, n *tightNode) {
		defer n.hold(70)()
		began := time.Now()
		requireLimit(t, <-n.start(t.Context(), 40), TooMany, limitBytes)
		require.Equal(t, time.Minute, time.Since(began))
		require.Equal(t, 1, n.rejections())
	})
}

func TestQueriesThatDoNotWaitForMemory(t *testing.T) {
	for name, tc := range map[string]struct {
		user      *scope.User
		rule      bool
		megabytes int
		text      string
	}{
		"larger than the memory":         {megabytes: 110, text: "all queries of this node"},
		"larger than the share of rules": {rule: true, megabytes: 80, text: "all queries of this node"},
		"beyond the share of its user":   {user: &scope.User{Name: "a"}, megabytes: 80, text: "this user"},
	} {
		t.Run(name, func(t *testing.T) {
			onTightNode(t, Options{}, func(t *testing.T, n *tightNode) {
				began := time.Now()
				err := <-n.start(AskedBy(scope.WithUser(t.Context(), tc.user), Asker{Rule: tc.rule}), tc.megabytes)
				requireLimit(t, err, TooMany, limitBytes)
				require.ErrorContains(t, err, tc.text)
				require.Less(t, time.Since(began), time.Duration(tc.megabytes)*megabyteTime)
				require.Equal(t, 1, n.rejections())
			})
		})
	}
}

func TestQueriesWaitForTheMemoryOfTheirUser(t *testing.T) {
	onTightNode(t, Options{MaxQueryBytes: 50 * megabyte}, func(t *testing.T, n *tightNode) {
		as := func(name string) context.Context { return scope.WithUser(t.Context(), &scope.User{Name: name}) }
		var all []<-chan error
		for range 30 {
			all = append(all, n.start(as("grafana"), 45))
		}
		time.Sleep(3 * time.Second)

		began := time.Now()
		require.NoError(t, <-n.start(as("other"), 10))
		require.Equal(t, 10*megabyteTime, time.Since(began), "the claims of one user hold up no other")
		require.Empty(t, all[len(all)-1])
		for _, done := range all {
			require.NoError(t, <-done)
		}
		require.Positive(t, n.restarts())
	})
}

func TestWorkForAnotherNodeNeverWaits(t *testing.T) {
	onTightNode(t, Options{}, func(t *testing.T, n *tightNode) {
		_, served, err := serving{n.Engine, n.peerReads}.Admit(t.Context())
		require.NoError(t, err)
		require.NoError(t, served.Take(70*megabyte))
		waiting := n.start(t.Context(), 40)
		time.Sleep(2 * scheduler.ClaimInterval)

		require.NoError(t, <-n.start(t.Context(), 2), "a small query ignores the claim")
		require.NoError(t, served.Take(20*megabyte), "and so does another node")
		requireLimit(t, served.Take(20*megabyte), TooMany, limitBytes)
		served.Close()
		require.NoError(t, <-waiting)
	})
}

func TestMemoryIsKeptForCheapRules(t *testing.T) {
	onTightNode(t, Options{RuleConcurrency: 8, MaxQueryBytes: 50 * megabyte}, func(t *testing.T, n *tightNode) {
		takeAll := func(ctx context.Context) (megabytes int) {
			for ; ; megabytes++ {
				_, account := n.Account(ctx)
				t.Cleanup(account.Close)
				if account.Take(megabyte, "a result") != nil {
					return megabytes
				}
			}
		}
		require.Equal(t, 100*15/16, takeAll(leaf.ForRule(t.Context()))+takeAll(t.Context()))
		require.NoError(t, <-n.start(leaf.ForCheapRule(t.Context()), 4))
		require.Zero(t, n.restarts())
	})
}

func TestUsersShareTheMemory(t *testing.T) {
	reg := prometheus.NewRegistry()
	e := newTestEngine(t, &fakeStore{series: 100, samples: 1}, Options{MaxBytes: 1000, Registerer: reg})
	open := func(ctx context.Context) *Account {
		_, a := e.Account(ctx)
		t.Cleanup(a.Close)
		return a
	}
	as := func(name string) context.Context { return scope.WithUser(t.Context(), &scope.User{Name: name}) }
	first := open(as("a"))
	require.NoError(t, first.Take(750, "x"))
	err := open(as("a")).Take(1, "x")
	requireLimit(t, err, TooMany, limitBytes)
	require.ErrorContains(t, err, "this user")

	q, err := e.Queryable().Querier(0, 1)
	require.NoError(t, err)
	set := q.Select(as("a"), false, nil)
	require.False(t, set.Next())
	require.ErrorContains(t, set.Err(), "this user")
	require.NoError(t, q.Close())

	require.NoError(t, open(AskedBy(as("a"), Asker{Rule: true})).Take(100, "x"))
	require.NoError(t, open(as("b")).Take(100, "x"))
	require.NoError(t, open(t.Context()).Take(50, "x"), "without a user there is no share")
	first.Close()
	require.NoError(t, testutil.GatherAndCompare(reg, strings.NewReader(`
# HELP barograph_querier_user_held_bytes Memory held by requests that read, by user and source.
# TYPE barograph_querier_user_held_bytes gauge
barograph_querier_user_held_bytes{source="api",user="a"} 0
barograph_querier_user_held_bytes{source="api",user="b"} 100
barograph_querier_user_held_bytes{source="rules",user="a"} 100
# HELP barograph_querier_user_rejected_requests_total Requests rejected because the queue, the query memory or the user's share of them was full, by user and source.
# TYPE barograph_querier_user_rejected_requests_total counter
barograph_querier_user_rejected_requests_total{source="api",user="a"} 2
barograph_querier_user_rejected_requests_total{source="api",user="b"} 0
barograph_querier_user_rejected_requests_total{source="rules",user="a"} 0
`), "barograph_querier_user_held_bytes", "barograph_querier_user_rejected_requests_total"))
}
