package deletions

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

type fakeCleanups struct {
	member
	run     func(context.Context) error
	cleaned map[placement.NodeID]uint64 // shared by all nodes
}

func (c fakeCleanups) Run(ctx context.Context) error { return c.run(ctx) }

func (c fakeCleanups) Publish(number uint64) error {
	c.change(func() { c.cleaned[c.self] = number })
	return nil
}

func (c fakeCleanups) Published() map[placement.NodeID]uint64 {
	return look(c.nodes, func() map[placement.NodeID]uint64 { return maps.Clone(c.cleaned) })
}

// slowCleanups gives the first two nodes cleanups in the background. Those of the second end when it gets a result from the returned
// channel. The third node is one of 0.5.0.
func (n *nodes) slowCleanups() chan<- error {
	results, cleaned := make(chan error), map[placement.NodeID]uint64{}
	of := func(self placement.NodeID, run func(context.Context) error) Cleanups {
		return fakeCleanups{member: member{nodes: n, self: self}, run: run, cleaned: cleaned}
	}
	n.cleanups = map[int]Cleanups{
		1: of(node(1), func(context.Context) error { return nil }),
		2: of(node(2), func(ctx context.Context) error {
			select {
			case err := <-results:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}),
	}
	return results
}

func TestCleanupHoldsUpOnlyItsRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNodes(t)
		results := n.slowCleanups()
		a, stopA := n.deleter(1)
		defer stopA()
		b, stopB := n.deleter(2)
		defer stopB()
		_, stopC := n.deleter(3)
		defer stopC()

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		answers := make(chan error, 2)
		request := func() {
			go func() { answers <- a.Delete(ctx, Deletion{}) }()
			time.Sleep(time.Minute)
		}
		endCleanup := func(err error) {
			select {
			case results <- err:
			case <-ctx.Done():
				t.Fatal("no cleanup is in progress")
			}
			time.Sleep(time.Minute)
		}

		request()
		require.NoError(t, a.Delete(ctx, some("x")))
		require.True(t, a.UpToDate(node(2)))
		require.NoError(t, b.Fetch(placement.NodeID{}, func() error { return nil }))
		require.NoError(t, b.After(ctx, a.Last(), func(uint64) error { return nil }))

		// The cleanup begins again after a restart and after a failure.
		stopB()
		_, stopB = n.deleter(2)
		defer stopB()
		endCleanup(errors.New("disk is full"))
		require.Empty(t, answers)

		// A cleanup in progress does not count for a later request.
		request()
		endCleanup(nil)
		require.Len(t, answers, 1)
		endCleanup(nil)
		require.NoError(t, errors.Join(<-answers, <-answers))

		pending, _, _ := n.state.Pending()
		require.Empty(t, pending)
	})
}
