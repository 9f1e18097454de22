package push

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/internal/ingesttest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

func TestReusedBatches(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reuse.Test(t, func() reuse.Subject {
			stored := &ingesttest.Recorder{}
			w := &batcher{appender: stored}

			return func(r *rand.Rand) any {
				body := ingesttest.Exposition(t, r, expfmt.TypeProtoDelim)
				samples, err := exposition.NewReader(ingest.NewHasher(), &exposition.Rules{}).Read(body, string(expfmt.NewFormat(expfmt.TypeProtoDelim)))
				require.NoError(t, err)

				// A push takes its batch from the pool if no other is being written, and otherwise from the spare ones.
				w.mu.writing = r.IntN(2)
				writes := []write{{fill: func(b *exposition.Batch) { b.AddAll(samples, 1000) }}}
				w.append(t.Context(), writes)
				return []any{writes[0].result, writes[0].err, stored.Take()}
			}
		})
	})
}
