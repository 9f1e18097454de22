package block

import (
	"math/rand/v2"
	"testing"

	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// A rowDecoder keeps the shapes of earlier blocks in a free list, also those of a block that turned out to be corrupt.
func TestReusedRowCoders(t *testing.T) {
	reuse.Test(t, func() reuse.Subject {
		var (
			enc rowEncoder
			dec rowDecoder
		)
		return func(r *rand.Rand) any {
			rows := randomRows(r)
			enc.reset()
			for _, row := range rows {
				enc.add(row.names, row.values)
			}

			var decoded []string
			dec.reset(reuse.Damage(r, enc.buf))
			for range rows {
				if err := dec.next(); err != nil {
					return []any{decoded, err}
				}
				decoded = append(decoded, reuse.Text([]any{dec.names(), dec.values, dec.same}))
				dec.mark()
			}
			return decoded
		}
	})
}
