package scheduler

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// crowd sends requests to a queue. They are named by their user: "-" has none, "a!" is a rule of a, and "!" a rule
// without an owner. "a.x" is the reader x of a.
type crowd struct {
	t        *testing.T
	queue    *Queue
	limits   map[string]int
	requests []*visitor

	bytes map[string]int64 // by name
}

type visitor struct {
	name   string
	cancel context.CancelFunc
	state  chan string // has one value: waiting, running, rejected or gone
	ticket *Ticket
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
		s := newTestScheduler(Options{MaxConcurrency: slots})
		q := s.newQueue(QueueLimits{Slots: slots, waitLimits: s.opts.waitLimits(queue)}, 0)
		c := &crowd{t: t, queue: q, limits: map[string]int{}}
		test(c)
		for running := c.in("running"); running != ""; running = c.in("running") {
			c.finish(strings.Fields(running)[0])
		}
		require.Empty(t, c.in("waiting"))
		require.Zero(t, q.queued.Load())
		require.Zero(t, q.mu.queuedBytes)
		require.Empty(t, q.mu.lanes)
	})
}

func (c *crowd) send(names string) {
	for name := range strings.FieldsSeq(names) {
		ctx, cancel := context.WithCancel(c.t.Context())
		user, isRule := strings.CutSuffix(name, "!")
		user, person, _ := strings.Cut(user, ".")
		if isRule {
			ctx = leaf.ForRule(ctx)
		}
		if user != "" && user != "-" {
			ctx = scope.WithUser(ctx, &scope.User{Name: user, Limits: scope.Limits{ConcurrentQueries: c.limits[user]}})
		}
		request := Request{Reader: Reader{Name: person}, Bytes: c.bytes[name]}

		v := &visitor{name: name, cancel: cancel, state: make(chan string, 1)}
		v.state <- "waiting"
		c.requests = append(c.requests, v)
		go func() {
			var err error
			v.ticket, err = c.queue.Enter(ctx, request)
			switch {
			case err == nil:
				v.become("running")
			case errors.Is(err, errRejected):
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
			v.ticket.Leave()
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

func TestQueueWithoutUsers(t *testing.T) {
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

func TestQueueKeepsTheLastSlot(t *testing.T) {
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

func TestUsersTakeTurns(t *testing.T) {
	inCrowd(t, 1, 100, func(c *crowd) {
		c.send("a a a a b b c -")
		for name := range strings.FieldsSeq("a a b c - a b a") {
			c.expect("running", name)
			c.finish(name)
		}
	})
}

func TestQueueLimitsAUser(t *testing.T) {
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

func TestUsersShareTheQueue(t *testing.T) {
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

func TestQueueBoundsWaitingBytes(t *testing.T) {
	inCrowd(t, 1, 100, func(c *crowd) {
		c.bytes = map[string]int64{"a.large": c.queue.maxQueuedBytes / 3}
		c.send("- a.large a.large a.large a.small b")
		c.expect("waiting", "a.large a.large a.small b")
		c.expect("rejected", "a.large")
	})
}
