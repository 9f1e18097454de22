package stream

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

const reusedIndexes = 100

func TestReusedItem(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		return func(r *rand.Rand) any {
			f := randomFrame(r, reusedIndexes, new(r.Int64N(1e6)))
			f.Hint = r.IntN(2) == 0
			var p part
			p.floats.to, p.histograms.to, p.exemplars.to, p.metadata.to = len(f.Refs), len(f.Histograms), len(f.Exemplars), len(f.Metadata)
			whole := r.IntN(2) == 0
			if !whole {
				p.floats.from = len(f.Refs) / 2
			}

			it := newItem(f, p, whole)
			defer it.recycle()
			copied := reuse.Text(it)

			// This is what the sender leaves in it.
			it.seq, it.call, it.due, it.tries, it.gone, it.again = r.Uint64(), &call{}, time.Unix(1, 0), 2, true, true
			it.frame.Sender, it.frame.Seq = r.Uint64(), it.seq
			return copied
		}
	})
}

func TestReusedScratchOfCompactFloats(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		return func(r *rand.Rand) any {
			c := newCodec(reusedIndexes)
			encoded := c.encode(compactFormat, randomFrame(r, reusedIndexes, new(r.Int64N(1e6))))
			f, err := c.decode(compactFormat, reuse.Damage(r, encoded))
			if err != nil {
				return []any{encoded, err}
			}
			return []any{encoded, f}
		}
	})
}
