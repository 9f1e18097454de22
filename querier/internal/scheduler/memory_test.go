package scheduler

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSharesOfMemory(t *testing.T) {
	s := newTestScheduler(Options{MaxConcurrency: 1, MaxBytes: 1000, MaxQueryBytes: 1000})
	m := s.Memory()
	user := func(name string) *Consumer { return s.ConsumerOf(scope.WithUser(t.Context(), &scope.User{Name: name})) }
	take := func(c *Consumer, n int64) error {
		_, err := m.Take(c, nil, n)
		return err
	}

	require.NoError(t, take(user("a"), 750))
	require.False(t, m.IsShort())
	require.ErrorIs(t, take(user("a"), 1), ErrUserShare)
	require.ErrorIs(t, take(user("b"), 251), ErrNodeMemory)
	require.NoError(t, take(nil, 250), "clients without a user have no share")
	require.True(t, m.IsShort())

	m.Release(user("a"), nil, 750)
	require.EqualValues(t, 250, m.Used())
	require.EqualValues(t, 750, m.Released())
}

func TestClaimHoldsBackOnlyLargeQueriesBehindIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const held, need, small, large = 700, 400, 100, 200
		m := newTestScheduler(Options{MaxConcurrency: 1, MaxQueued: 1, MaxBytes: 1000, MaxQueryBytes: 1000}).Memory()
		older, waiting, newer := &Query{Number: 1}, &Query{Number: 2}, &Query{Number: 3}
		fits := func(q *Query, n int64) bool {
			_, err := m.Take(nil, q, n)
			if err == nil {
				m.Release(nil, q, n)
			}
			return err == nil
		}
		_, err := m.Take(nil, nil, held)
		require.NoError(t, err)

		require.True(t, m.JoinWaitlist(waiting, Request{}))
		require.False(t, m.JoinWaitlist(newer, Request{}), "the list is full")
		started := make(chan bool, 1)
		go func() { started <- m.Await(t.Context(), waiting, need) }()
		synctest.Wait()

		require.False(t, fits(newer, large))
		require.True(t, fits(newer, small))
		require.True(t, fits(older, large))
		require.True(t, fits(nil, large), "a request that cannot wait")
		require.Empty(t, started)

		m.Release(nil, nil, held)
		require.True(t, <-started)
		m.LeaveWaitlist(waiting)
		require.Zero(t, m.Waiting())
	})
}
