package router

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// A write is reused with its targets, also after replicas have rejected samples or answered late, and after it has missed its quorum.
func TestReusedWrite(t *testing.T) {
	const nodes = 4
	rejectSome := func(_ string, t int64) frame.Reason {
		if t%7 == 0 {
			return frame.TooOld
		}
		return 0
	}

	bubble.Test(t, func(t *testing.T) {
		reuse.TestSequence(t, func() reuse.Subject {
			g := newRegion(t, nil, nil)
			placements := []*placement.Placement{found(t, 1, nodes, 1), found(t, 3, nodes, 1), found(t, 3, 3, 1)}
			g.SetPlacement(placements[0])
			refs := g.refs(t, sets(50)...)

			return func(r *rand.Rand) any {
				p := *placements[r.IntN(len(placements))]
				p.Epoch = g.routes.Load().table.Placement().Epoch + 1
				g.SetPlacement(&p)

				g.own.held, g.own.reject = held{}, nil
				if r.IntN(2) == 0 {
					g.own.reject = rejectSome
				}
				for i := 1; i < nodes; i++ {
					g.peers[id(i)].set(func(p *peer) {
						p.held, p.reject, p.err, p.later = held{}, g.own.reject, nil, nil
						if r.IntN(3) == 0 {
							p.later = func(answer func()) { time.AfterFunc(time.Duration(i)*time.Second, answer) }
						}
						if r.IntN(5) == 0 {
							p.err = errFake
						}
					})
				}
				clear(g.missed.held)

				rejected, err := g.write(t, randomFrame(r, r.Int64N(1e6), refs))
				synctest.Sleep(nodes * time.Second)
				results := []any{rejected, err, g.missed.held}
				for i := range nodes {
					results = append(results, g.has(id(i)))
				}
				return results
			}
		})
	})
}
