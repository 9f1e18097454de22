package querier

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// crowd sends requests to a gate. They are named by their user: "-" has none, "a!" is a rule of a, and "!" a rule
// without an owner. "a.x" is the reader x of a.
type crowd struct {
	t        *testing.T
	gate     *gate
	limits   map[string]int
	requests []*visitor

	headerBytes map[string]int64 // by name
}

type visitor struct {
	name   string
	cancel context.CancelFunc
	state  chan string // has one value: waiting, running, rejected or gone
	slot   int
}

func (v *visitor) is(state string) bool {
	s := <-v.state
	v.state <- s
	return s == state
}

func (v *visitor) become(state string) {
	<-v.state
	v.state <- state
}

func inCrowd(t *testing.T, slots, queue int, test func(*crowd)) {
	bubble.Test(t, func(t *testing.T) {
		e := newTestEngine(t, &fakeStore{}, Options{MaxConcurrency: slots, MaxQueued: queue})
		g := newGate(gateOptions{slots: slots, queueLimits: newQueueLimits(&e.opts, queue)}, e.metrics)
		c := &crowd{t: t, gate: g, limits: map[string]int{}}
		test(c)
		for running := c.in("running"); running != ""; running = c.in("running") {
			c.finish(strings.Fields(running)[0])
		}
		require.Empty(t, c.in("waiting"))
		require.Zero(t, g.queued.Load())
		require.Zero(t, g.mu.queuedBytes)
		require.Empty(t, g.mu.lanes)
	})
}

func (c *crowd) send(names string) {
	for name := range strings.FieldsSeq(names) {
		ctx, cancel := context.WithCancel(c.t.Context())
		if user, rule := strings.CutSuffix(name, "!"); user == "" {
			ctx = AskedBy(ctx, Asker{Rule: true})
		} else if name != "-" {
			user, person, _ := strings.Cut(user, ".")
			asker := Asker{Rule: rule, Person: person, HeaderBytes: c.headerBytes[name]}
			ctx = scope.WithUser(AskedBy(ctx, asker), &scope.User{Name: user, Limits: scope.Limits{ConcurrentQueries: c.limits[user]}})
		}
		v := &visitor{name: name, cancel: cancel, state: make(chan string, 1)}
		v.state <- "waiting"
		c.requests = append(c.requests, v)
		go func() {
			var err error
			switch v.slot, err = c.gate.enter(ctx, nil); {
			case err == nil:
				v.become("running")
			case KindOf(err) == TooMany:
				v.become("rejected")
			default:
				v.become("gone")
			}
		}()
		synctest.Wait()
	}
}

// in returns the names of the requests in a state, in the order of their arrival.
func (c *crowd) in(state string) string {
	var names []string
	for _, v := range c.requests {
		if v.is(state) {
			names = append(names, v.name)
		}
	}
	return strings.Join(names, " ")
}

// finish ends the oldest running request with a name.
func (c *crowd) finish(name string) {
	for _, v := range c.requests {
		if v.name == name && v.is("running") {
			v.become("gone")
			c.gate.leave(v.slot)
			synctest.Wait()
			return
		}
	}
	require.Fail(c.t, "not running", name)
}

func (c *crowd) expect(state, names string) {
	c.t.Helper()
	require.Equal(c.t, names, c.in(state), state)
}

func TestGateWithoutUsers(t *testing.T) {
	inCrowd(t, 2, 4, func(c *crowd) {
		c.send("- - - - - - -")
		c.expect("running", "- -")
		c.expect("waiting", "- - - -")
		c.expect("rejected", "-")
		c.finish("-")
		require.True(t, c.requests[2].is("running"), "in the order of arrival")
	})
}

func TestRulesWithoutAnOwnerHaveALane(t *testing.T) {
	inCrowd(t, 2, 2, func(c *crowd) {
		c.send("- - - - ! ! !")
		c.expect("waiting", "- - ! !")
		c.expect("rejected", "!")
		c.finish("-")
		c.expect("running", "- !")
	})
}

func TestGateKeepsTheLastSlot(t *testing.T) {
	inCrowd(t, 4, 100, func(c *crowd) {
		c.send("a a a a a")
		c.expect("running", "a a a")
		c.send("b b b")
		c.expect("running", "a a a b")
		c.finish("a")
		c.expect("running", "a a b") // Two users don't take it either.
		c.finish("a")
		c.expect("running", "a a b")
		c.send("c")
		c.expect("running", "a a b c")
		c.finish("c")
		c.finish("b")
		c.expect("running", "a a b")
	})
}

func TestGateTakesTurns(t *testing.T) {
	inCrowd(t, 1, 100, func(c *crowd) {
		c.send("a a a a b b c -")
		for name := range strings.FieldsSeq("a a b c - a b a") {
			c.expect("running", name)
			c.finish(name)
		}
	})
}

func TestGateLimitsAUser(t *testing.T) {
	inCrowd(t, 8, 100, func(c *crowd) {
		c.limits["a"] = 2
		c.send("a a a a b a! a! a!")
		c.expect("running", "a a b a! a! a!") // Rules don't count.
		c.finish("b")
		c.expect("waiting", "a a")
		c.finish("a")
		c.expect("waiting", "a")
		c.limits["a"] = 3 // A reload raises the limit.
		c.send("a")
		c.expect("running", "a a a a! a! a!")
	})
}

func TestGateSharesTheQueue(t *testing.T) {
	inCrowd(t, 1, 8, func(c *crowd) {
		c.send("a a a a a a a a b b a! c")
		c.expect("waiting", "a a a a a a b a!")
		c.expect("rejected", "a b c")
		c.requests[1].cancel()
		c.requests[8].cancel()
		synctest.Wait()
		c.send("c")
		c.expect("waiting", "a a a a a a! c")
	})
}

func TestReadersTakeTurns(t *testing.T) {
	inCrowd(t, 1, 100, func(c *crowd) {
		c.send("a.x a.x a.x a.x a.y a.z b b")
		for name := range strings.FieldsSeq("a.x a.x b a.y b a.z a.x a.x") { // More readers get their user no more turns.
			c.expect("running", name)
			c.finish(name)
		}
	})
}

func TestLongestQueueGivesWay(t *testing.T) {
	inCrowd(t, 1, 8, func(c *crowd) {
		c.send("a.x a.x a.x a.x a.x a.x a.x a.y a.y a.y a.y")
		c.expect("waiting", "a.x a.x a.x a.y a.y a.y")
		c.expect("rejected", "a.x a.x a.x a.y")
	})
}

func TestGateBoundsWaitingBytes(t *testing.T) {
	inCrowd(t, 1, 100, func(c *crowd) {
		c.headerBytes = map[string]int64{"a.large": c.gate.maxQueuedBytes / 3}
		c.send("- a.large a.large a.large a.small b")
		c.expect("waiting", "a.large a.large a.small b")
		c.expect("rejected", "a.large")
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
		require.Equal(t, tc.clients, e.gate.clients.maxQueued, name)
		require.Equal(t, tc.peers, e.served.clients.maxQueued, name)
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
`), "barograph_querier_user_held_bytes"))
	require.Equal(t, 2.0, testutil.ToFloat64(e.metrics.consumers.of(as("a")).rejected))
}

// A query that has crashed the node for one user is not rejected for those with other series.
func TestSuspectsOfScopedUsers(t *testing.T) {
	team := func(name string) *scope.User {
		return &scope.User{Name: name, Scope: scope.New(labels.FromStrings("team", name), nil)}
	}
	path := filepath.Join(t.TempDir(), "active")
	for range crashesBad {
		a, err := openActiveFile(path, 1, time.Now())
		require.NoError(t, err)
		a.begin(0, (&query{text: "up", user: team("a")}).recorded(), time.Now())
		require.NoError(t, a.close())
	}
	e := newTestEngine(t, &fakeStore{}, Options{ActiveQueries: path})
	for _, u := range []*scope.User{nil, team("b")} {
		r, err := e.Instant(scope.WithUser(t.Context(), u), "up", unix(1), QueryOptions{})
		require.NoError(t, err)
		r.Close()
	}
	_, err := e.Instant(scope.WithUser(t.Context(), team("a")), "up", unix(1), QueryOptions{})
	require.ErrorContains(t, err, "err-barograph-query-suspect")
}
