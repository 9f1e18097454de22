package querier

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/internal/scheduler"
	"github.com/barograph-db/barograph/querier/leaf"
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
