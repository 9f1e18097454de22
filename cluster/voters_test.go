package cluster_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// New nodes are ready only when all voters have been appointed, so the cluster survives the loss of any one from then on.
func TestReadyOnlyWithAllVoters(t *testing.T) {
	for _, c := range []struct{ nodes, voters, victim int }{{3, 3, 1}, {3, 3, 2}, {3, 3, 3}, {4, 3, 1}, {6, 5, 1}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.edit = func(o *cluster.Options) { o.BootstrapExpect = c.nodes }
				for i := 1; i <= c.nodes; i++ {
					f.start(i, 1, 2, 3)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				var ready sync.WaitGroup
				for i, n := range f.nodes {
					ready.Go(func() {
						assert.NoError(t, n.Wait(ctx))
						assert.Equal(t, c.voters, f.voters(i), "node %d", i)
						assert.Empty(t, n.Waits())
					})
				}
				ready.Wait()
				f.kill(c.victim)
				f.eventually(30*time.Second, "the others have a leader", func() bool {
					leader, ok := f.nodes[c.victim%3+1].Leader()
					return ok && leader != nodeID(c.victim)
				})
			})
		})
	}
}

// Writes and queries need no leader, so a node that restarts does not wait for voters.
func TestRestartDoesNotWaitForVoters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.edit = func(o *cluster.Options) { o.BootstrapExpect = 3 }
		for i := 1; i <= 3; i++ {
			f.start(i, 1, 2, 3)
		}
		require.NoError(t, f.nodes[1].Wait(t.Context()))
		for i := 1; i <= 3; i++ {
			f.kill(i)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		require.NoError(t, f.start(1, 1, 2, 3).Wait(ctx))
	})
}
