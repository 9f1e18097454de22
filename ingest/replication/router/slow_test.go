package router

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// lag makes a peer answer after a time, and lets it be that far behind already.
func lag(d time.Duration) func(*peer) {
	return func(p *peer) { p.behind, p.later = d, func(answer func()) { time.AfterFunc(d, answer) } }
}

func TestSlowIsNotFailed(t *testing.T) {
	gone := func(p *peer) { p.gone = true }
	for name, c := range map[string]struct {
		b, c      func(*peer)
		allowance time.Duration
		took      time.Duration
		sent      [2]int // frames for b and c
		hints     [2]int
	}{
		"one slow peer is skipped":              {b: lag(0), c: lag(3 * time.Second), sent: [2]int{1, 0}, hints: [2]int{0, 1}},
		"two slow peers are awaited":            {b: lag(3 * time.Second), c: lag(3500 * time.Millisecond), took: 3500 * time.Millisecond, sent: [2]int{1, 1}},
		"a slow peer is needed beside a gone":   {b: gone, c: lag(3 * time.Second), took: 3 * time.Second, sent: [2]int{0, 1}, hints: [2]int{1, 0}},
		"patience counts from the quorum":       {b: lag(2 * time.Second), c: lag(9 * time.Second), took: 3 * time.Second, sent: [2]int{1, 1}, hints: [2]int{0, 1}},
		"a peer is only as slow as this node":   {b: lag(0), c: lag(3 * time.Second), allowance: 4 * time.Second, took: 3 * time.Second, sent: [2]int{1, 1}},
		"a much slower peer is still skipped":   {b: lag(0), c: lag(6 * time.Second), allowance: 4 * time.Second, sent: [2]int{1, 0}, hints: [2]int{0, 1}},
		"a peer within the limits gets no hint": {b: lag(0), c: lag(900 * time.Millisecond), took: 900 * time.Millisecond, sent: [2]int{1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				g := newRegion(t, found(t, 3, 3, 1), func(o *Options) {
					o.Patience, o.Allowance = time.Second, func() time.Duration { return c.allowance }
				})
				g.peers[id(1)].set(c.b)
				g.peers[id(2)].set(c.c)
				began := time.Now()
				_, err := g.write(t, floats(1, g.refs(t, sets(1)...)...))
				require.NoError(t, err)
				require.Equal(t, c.took, time.Since(began))
				require.Equal(t, c.sent, [2]int{g.peers[id(1)].frames, g.peers[id(2)].frames})
				require.Equal(t, c.hints, [2]int{g.missed.frames[id(1)], g.missed.frames[id(2)]})
			})
		})
	}
}

// After a batch has failed, only the writes that have no part in the failure are repeated.
func TestFailedBatchIsNotMultiplied(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := found(t, 3, 7, 1)
		p.Forwarding = true
		g := newRegion(t, p, nil)
		var doomed, healthy []series.Ref
		var down []placement.NodeID
		for _, ref := range g.refs(t, sets(200)...) {
			shard := g.Labels(ref).Fingerprint().Shard(p.Bits)
			if !p.Holds(shard, id(0)) {
				continue
			}
			if down == nil {
				for _, n := range p.Nodes[1:] {
					if p.Holds(shard, n.ID) {
						down = append(down, n.ID)
					}
				}
			}
			if p.Holds(shard, down[0]) && p.Holds(shard, down[1]) {
				doomed = append(doomed, ref)
			} else {
				healthy = append(healthy, ref)
			}
		}
		for _, n := range down {
			g.peers[n].set(func(p *peer) { p.err = errFake })
		}
		var mu sync.Mutex
		appends := 0
		g.own.before = func() {
			time.Sleep(time.Millisecond) // Writes overlap, so that they are batched.
			mu.Lock()
			defer mu.Unlock()
			appends++
		}
		write := func(all ...series.Ref) []error {
			errs := make([]error, len(all))
			var writes sync.WaitGroup
			for i, ref := range all {
				writes.Go(func() { _, errs[i] = g.Append(t.Context(), floats(1, ref)) })
			}
			writes.Wait()
			return errs
		}
		require.NoError(t, errors.Join(write(healthy[0], healthy[0])...))

		appends = 0
		errs := write(doomed[0], doomed[0], doomed[0], healthy[0])
		for _, err := range errs[:3] {
			require.Equal(t, ingest.StoreUnavailable, ingest.AsError(err).Reason)
		}
		require.NoError(t, errs[3])
		require.Equal(t, 2, appends, "the batch, and the healthy write")
	})
}
