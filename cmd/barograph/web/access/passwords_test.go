package access

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestPasswordsAreCached(t *testing.T) {
	settings := func(hash string) *Users { return mustLoad(t, listOf(user("a", "roles: [read], password: '"+hash+"'"))) }
	hash := hashOf(t, "old")
	g := newGuard(settings(hash))
	checks := func(name, password, want string) int {
		before := testutil.ToFloat64(g.metrics.passwordChecks)
		require.Equal(t, want, outcome(g, basic(name, password)))
		return int(testutil.ToFloat64(g.metrics.passwordChecks) - before)
	}
	require.Equal(t, 1, checks("a", "old", "a{}"))
	require.Equal(t, 1, checks("a", "wrong", "401"))
	require.Equal(t, 1, checks("unknown", "old", "401"), "an unknown name costs as much as a known one")
	require.Equal(t, 0, checks("a", "old", "a{}"))
	g.Set(settings(hash))
	require.Equal(t, 0, checks("a", "old", "a{}"), "a reload keeps the cache")
	g.Set(settings(hashOf(t, "new")))
	require.Equal(t, 1, checks("a", "old", "401"))
	require.Equal(t, 1, checks("a", "new", "a{}"))
}

// Many wrong passwords get their share of the CPU and no more. Meanwhile tokens and cached passwords do not wait.
func TestWrongPasswordsAreBounded(t *testing.T) {
	users := mustLoad(t, listOf(user("a", "roles: [read], password: '"+hashOf(t, "right")+"'")))
	bubble.Test(t, func(t *testing.T) {
		g := newGuard(users)
		require.Equal(t, "a{}", outcome(g, basic("a", "right")))
		const cost, extra = time.Second, 10
		var checked atomic.Int64
		g.passwords.compare = func(_, _ []byte) error {
			checked.Add(1)
			time.Sleep(cost)
			return errors.New("wrong")
		}
		refused := func(why reason) int { return int(testutil.ToFloat64(g.metrics.refused[why])) }
		start := time.Now()
		var clients sync.WaitGroup
		for i := range maxPendingChecks + extra {
			clients.Go(func() { outcome(g, basic("a", fmt.Sprint("wrong", i))) })
		}
		synctest.Wait()
		require.Equal(t, extra, refused(busy))
		require.Equal(t, "a{}", outcome(g, basic("a", "right")))
		require.Equal(t, "a{}", outcome(g, basic("a", "a-token")))
		require.Equal(t, "a{}", outcome(g, as("a")))
		require.Zero(t, time.Since(start))

		clients.Wait()
		require.LessOrEqual(t, time.Since(start), maxCheckWait+cost)
		require.Equal(t, maxPendingChecks+extra, refused(busy)+refused(wrongCredentials))
		const window = maxCheckWait + cpuShare*cost // The last check is followed by its rest.
		require.LessOrEqual(t, time.Duration(checked.Load())*cost, window*time.Duration(runtime.GOMAXPROCS(0))/cpuShare)
		time.Sleep(cpuShare * cost)
		require.Empty(t, g.passwords.pending)
		require.Empty(t, g.passwords.slots)
	})
}

func TestEqualCredentialsShareACheck(t *testing.T) {
	users := mustLoad(t, listOf(user("a", "roles: [read], password: '"+hashOf(t, "right")+"'")))
	bubble.Test(t, func(t *testing.T) {
		g := newGuard(users)
		const cost, requests = 100 * time.Millisecond, 2 * maxPendingChecks
		compare := g.passwords.compare
		g.passwords.compare = func(hash, password []byte) error {
			time.Sleep(cost)
			return compare(hash, password)
		}
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()

		var clients sync.WaitGroup
		var asExpected atomic.Int64
		cases := []struct{ name, password, want string }{{"a", "wrong", "401"}, {"unknown", "right", "401"}, {"a", "right", "a{}"}}
		for _, c := range cases {
			clients.Go(func() { _, _ = g.passwords.check(cancelled, users, c.name, c.password) }) // The first client has left.
			synctest.Wait()
			for range requests {
				clients.Go(func() {
					if outcome(g, basic(c.name, c.password)) == c.want {
						asExpected.Add(1)
					}
				})
			}
		}
		clients.Wait()
		require.EqualValues(t, len(cases)*requests, asExpected.Load())
		require.EqualValues(t, len(cases), testutil.ToFloat64(g.metrics.passwordChecks))
	})
}
