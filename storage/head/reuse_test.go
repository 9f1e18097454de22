package head_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/reuse"
)

// Appends, replays and the loading of checkpoints share their batches, also among heads. Flushes free the slabs that later appends
// take, and selections reuse what expands labels.
func TestReusedBatchesAndSlabs(t *testing.T) {
	const seriesCount = 20
	newHead := func() *head.Head {
		o := options()
		o.OutOfOrderWindow, o.MaxExemplars = 20*slot, 100
		return head.New(o)
	}

	reuse.TestSequence(t, func() reuse.Subject {
		h := newHead()
		src := newSource(t, h, 1, seriesCount)

		return func(r *rand.Rand) any {
			switch r.IntN(8) {
			case 0:
				return loadDamaged(t, r, records(t, h), newHead())
			case 1:
				replayed, f := newHead(), randomFrame(r, src)
				for i, ref := range src.refs {
					f.Series = append(f.Series, frame.SeriesDef{Ref: ref, Labels: src.sets[i]})
				}
				return []any{replayFrame(replayed, f, keepSome(r)), observe(t, replayed)}
			case 2:
				newest, _ := h.MaxTime()
				h.StartFlush(newest - newest%slot).Done()
				return observe(t, h)
			}
			return []any{h.Append(randomFrame(r, src)), observe(t, h)}
		}
	})
}

// randomFrame returns samples of all kinds, some of them late. Half of the frames also have exemplars and metadata, and some have a
// series that the head does not know.
func randomFrame(r *rand.Rand, src *source) *frame.Frame {
	f := src.frame(r.IntN(100), model{})
	if r.IntN(2) == 0 {
		f.Starts, f.Histograms = nil, nil
	}
	if len(f.Refs) > 0 && r.IntN(4) == 0 {
		f.Refs[r.IntN(len(f.Refs))] = series.MakeRef(1000, 1)
	}

	for range r.IntN(2) * r.IntN(5) {
		i := r.IntN(len(src.refs))
		own := series.FromStrings("trace_id", fmt.Sprint(r.Uint32()))
		f.Exemplars = append(f.Exemplars, frame.Exemplar{Ref: src.refs[i], T: src.now[i] - r.Int64N(slot), V: r.Float64(), Labels: own})
		f.Metadata = append(f.Metadata, frame.Metadata{Metric: fmt.Sprint("m", i%7), Type: "gauge", Help: "Help."})
	}
	return f
}

// keepSome returns a filter for replayed samples, or nil.
func keepSome(r *rand.Rand) func(t int64) bool {
	if r.IntN(2) == 0 {
		return nil
	}
	oldest := r.Int64N(50 * slot)
	return func(t int64) bool { return t >= oldest }
}

// loadDamaged loads the records of a checkpoint, of which some are cut short.
func loadDamaged(t *testing.T, r *rand.Rand, records [][]byte, into *head.Head) (results []any) {
	keep := keepSome(r)
	for _, record := range records {
		if r.IntN(4) == 0 {
			record = record[:r.IntN(len(record))]
		}
		results = append(results, into.LoadCheckpoint(record, keep))
	}
	return append(results, observe(t, into))
}

// observe returns the chunks, the exemplars and the counts of a head.
func observe(t *testing.T, h *head.Head) any {
	exemplars, err := h.Exemplars(math.MinInt64, math.MaxInt64, nil)
	require.NoError(t, err)
	newest, _ := h.MaxTime()
	return []any{selected(t, h, everything()), exemplars, h.SlotSamples(), h.OldestSample(), newest}
}
