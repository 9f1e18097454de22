package querier

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/scope"
)

func TestRulesHaveTheirOwnQueues(t *testing.T) {
	const ruleSlots = 8
	onTightNode(t, Options{RuleConcurrency: ruleSlots}, func(t *testing.T, n *tightNode) {
		for queues, clientSlots := range map[*scheduler.QueueSet]int{n.queries: 4, n.lookups: 4, n.peerReads: 3 + 4, n.peerMerges: 3 + 4} {
			taken := map[int]bool{}
			fill := func(ctx context.Context) (admitted int) {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				for ; ; admitted++ {
					ticket, err := queues.Enter(ctx, scheduler.Request{Interrupt: func() {}})
					if err != nil {
						return admitted
					}
					t.Cleanup(ticket.Leave)
					slot := ticket.Slot()
					require.False(t, taken[slot])
					require.Less(t, slot, queues.Slots())
					taken[slot] = true
				}
			}
			require.Equal(t, clientSlots, fill(t.Context()))
			require.Equal(t, ruleSlots, fill(leaf.ForRule(t.Context())))
			require.Equal(t, ruleSlots, fill(leaf.ForCheapRule(t.Context())))
		}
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

func TestLengthsOfQueues(t *testing.T) {
	for name, tc := range map[string]struct {
		opts           Options
		clients, peers int64
	}{
		"default":         {Options{MaxConnections: 16384}, 4096, 200},
		"few connections": {Options{MaxConnections: 512}, 200, 200},
		"explicit":        {Options{MaxConnections: 16384, MaxQueued: 500}, 500, 500},
	} {
		tc.opts.EnsureDefaults() // New repeats that.
		e := newTestEngine(t, &fakeStore{}, tc.opts)
		require.Equal(t, tc.clients, e.queries.Clients.MaxQueued, name)
		require.Equal(t, tc.peers, e.peerReads.Clients.MaxQueued, name)
	}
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
