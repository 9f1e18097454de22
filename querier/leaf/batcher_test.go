package leaf

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

// Each series is in one batch, and the number of selections follows the bytes, even without an estimate.
func TestBatcher(t *testing.T) {
	const seriesCount, seriesBytes, batchBytes = 2000, 100, 10_000
	const ideal = seriesCount * seriesBytes / batchBytes
	for name, tc := range map[string]struct {
		overhead int64
		shift    int // confines the series to the lowest fingerprints
	}{
		"evenly spread":                  {},
		"in a sixteenth of fingerprints": {shift: 4},
		"overhead just below the limit":  {overhead: 2*batchBytes - seriesBytes},
		"overhead beyond the limit":      {overhead: 5 * batchBytes},
	} {
		t.Run(name, func(t *testing.T) {
			rng, selected := rand.New(rand.NewPCG(1, 1)), map[series.Fingerprint]int{}
			for range seriesCount {
				selected[series.Fingerprint(rng.Uint64()>>tc.shift)] = 0
			}

			selections := 0
			for b := (batcher{maxBits: maxBatchBits, bytes: batchBytes}); !b.done(); selections++ {
				var batch []series.Fingerprint
				shards := b.shards(nil)
				for f := range selected {
					if shards.Has(f) {
						batch = append(batch, f)
					}
				}
				bytes := tc.overhead + int64(len(batch))*seriesBytes
				if bytes > b.limit() {
					b.halve()
					continue
				}

				require.Less(t, len(batch)*seriesBytes, 3*batchBytes)
				for _, f := range batch {
					selected[f]++
				}
				b.advance(len(batch), bytes)
			}

			require.Less(t, selections, 3*ideal)
			for _, times := range selected {
				require.Equal(t, 1, times)
			}
		})
	}
}
