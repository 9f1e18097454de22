package remotewrite

import (
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedDecoder(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		n, batches := newNode(t, limit.Options{}), &ingesttest.Recorder{}
		n.handler.next = batches

		return func(r *rand.Rand) any {
			contentType, marshal := type1, request1(r).Marshal
			if r.IntN(2) == 0 {
				contentType, marshal = type2, request2(r).Marshal
			}
			body, err := marshal()
			require.NoError(t, err)

			n.handler.seen = ingest.Seen{} // Metadata that it has seen is left out on purpose.
			w := n.post(snappy.Encode(nil, reuse.Damage(r, body)), "Content-Type", contentType)
			return []any{w.Code, w.Body.String(), written(w), batches.Take()}
		}
	})
}
