package head_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const twoHours = 7_200_000

// kinds has a function for each kind of sample, which adds that of a round to a frame.
var kinds = map[string]func(f *frame.Frame, ref series.Ref, t, round int64){
	"floats": func(f *frame.Frame, ref series.Ref, t, round int64) {
		f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, t), append(f.Values, float64(round*round%1009))
	},
	"starts": func(f *frame.Frame, ref series.Ref, t, round int64) {
		f.Refs, f.Times, f.Values = append(f.Refs, ref), append(f.Times, t), append(f.Values, float64(round*round%1009))
		f.Starts = append(f.Starts, -5)
	},
	"histograms": func(f *frame.Frame, ref series.Ref, t, round int64) {
		f.Histograms = append(f.Histograms, frame.Histogram{Ref: ref, T: t, H: tsdbutil.GenerateTestHistogram(round)})
	},
}

// onePerPage returns a head with that many pages, and one series of each.
func onePerPage(t *testing.T, pages int) (*head.Head, []series.Ref) {
	h := head.New(head.Options{OutOfOrderWindow: -1})
	var refs []series.Ref
	for page := range pages {
		refs = append(refs, series.MakeRef(uint32(256*page), 1))
		replay(t, h, define(refs[page], set(page)))
	}
	return h, refs
}

// storedChunks returns the chunks of each series, as they are in the head.
func storedChunks(t *testing.T, h *head.Head) []chunk.Series {
	found, err := h.Select(series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64, Raw: true})
	require.NoError(t, err)
	return found
}

// No scrape encodes the chunks of more than a few series, whenever the head started.
func TestClosingIsStaggered(t *testing.T) {
	testenv.NoRace(t)
	const pages, step, rounds = 61, 15_000, 720
	for kind, add := range kinds {
		for name, c := range map[string]struct{ from, restart int64 }{
			"from the start of a slot": {0, -1}, "from within a slot": {77, -1}, "with a restart": {0, 170},
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				h, refs := onePerPage(t, pages)
				for round := c.from; round < rounds; round++ {
					if round == c.restart {
						recs := records(t, h)
						h = head.New(head.Options{OutOfOrderWindow: -1})
						for _, r := range recs {
							require.NoError(t, h.LoadCheckpoint(r, nil))
						}
					}
					f, before := &frame.Frame{}, h.Stats().Chunks
					for _, ref := range refs {
						add(f, ref, round*step, round)
					}
					require.Empty(t, h.Append(f))
					if round*step != twoHours {
						require.LessOrEqual(t, h.Stats().Chunks-before, int64(2), "chunks closed in round %d", round)
					}
				}
				for _, s := range storedChunks(t, h) {
					require.Len(t, samples(t, s.Chunks), int(rounds-c.from))
					for _, c := range s.Chunks {
						encoded := c.Enc == chunk.Decimal || c.Enc == chunk.Packed
						if end := c.MaxT + step; end == twoHours || end == rounds*step {
							require.False(t, encoded, "the start of a slot encodes nothing")
						} else {
							require.GreaterOrEqual(t, c.Samples, chunk.MaxSamples/2)
							require.True(t, encoded || kind == "starts", "a chunk of %d samples is %v", c.Samples, c.Enc)
						}
					}
				}
			})
		}
	}
}

// At an interval of a minute a slot fits into one chunk, which only the flush encodes.
func TestSlotOfOneChunkIsNotSplit(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for kind, add := range kinds {
		t.Run(kind, func(t *testing.T) {
			h, refs := onePerPage(t, 61)
			for round := range int64(2*chunk.MaxSamples + 1) {
				f := &frame.Frame{}
				for i, ref := range refs {
					add(f, ref, round*60_000+500+int64(i)*950+rng.Int64N(20), round)
				}
				require.Empty(t, h.Append(f))
			}
			for _, s := range storedChunks(t, h) {
				require.Len(t, s.Chunks, 3)
				require.False(t, slices.ContainsFunc(s.Chunks, func(c chunk.Chunk) bool {
					return c.Enc == chunk.Decimal || c.Enc == chunk.Packed
				}))
			}
		})
	}
}
