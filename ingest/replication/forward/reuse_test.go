package forward

import (
	"math/rand/v2"
	"testing"

	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// The sender reuses its items and buffers, and the coordinators their requests.
func TestReusedItemsAndRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reuse.TestSequence(t, func() reuse.Subject {
			c := newTestCluster(t, 6)
			return func(r *rand.Rand) any {
				b := randomBatch(r.Uint64())
				return []any{summary(b, c.nodes[0].mustWrite(t, b)), c.take()}
			}
		})
	})
}

func TestReusedRequestAfterMalformedOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reuse.Test(t, func() reuse.Subject {
			c, coordinated := newTestCluster(t, 6), &ingesttest.Recorder{}
			sender, coordinator := c.nodes[0], c.nodes[1]
			coordinator.server.opts.Coordinate = coordinated.Append

			return func(r *rand.Rand) any {
				b := randomBatch(r.Uint64())
				response, err := coordinator.server.Serve(t.Context(), sender.id, reuse.Damage(r, wholeRequest(b)))
				return []any{response, err, coordinated.Take()}
			}
		})
	})
}
