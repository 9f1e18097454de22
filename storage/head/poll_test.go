package head_test

import (
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestPoll compares what a Poller visits, while samples of all kinds come and are flushed, with what Select returns.
func TestPoll(t *testing.T) {
	testenv.NoRace(t)
	h := spilling(vfs.NewMem(), 10_000)
	src := newSource(t, h, 1, 270)
	p, labels := h.NewPoller(), map[series.Ref]series.Labels{}
	seen, odd := 0, &series.ShardSet{Bits: 1}
	odd.Add(1)
	for step := range 50 {
		require.Empty(t, h.Append(src.frame(1+src.rng.IntN(300), model{})))
		require.NoError(t, h.Spill())
		if step%5 == 3 {
			flushSome(t, h, src, model{}, model{})
		}
		if step == 30 { // All series are removed, and their references are used again.
			h.StartFlush(math.MaxInt64).Done()
			h.GC()
			require.NotZero(t, h.GC())
			src.refs = mustRefs(t, h, src.sets...)
		}
		sel := series.Selector{Mint: src.now[src.rng.IntN(len(src.now))] - src.rng.Int64N(slot), Maxt: 1 << 40}
		if step%3 == 0 {
			sel.Maxt, sel.Shards = sel.Mint+src.rng.Int64N(slot), odd
		}
		want, got := model{}, model{}
		for _, s := range selected(t, h, sel) {
			want.addSeries(t, s)
		}
		last := series.Ref(0)
		require.NoError(t, p.Poll(sel.Shards, sel.Mint, sel.Maxt, func(ref series.Ref) bool { return labels[ref] != nil }, func(ref series.Ref, s chunk.Series, ts []int64, vs []float64) error {
			if labels[ref] == nil {
				labels[ref] = slices.Clone(s.Labels)
			} else {
				require.Empty(t, s.Labels)
			}
			s.Labels = labels[ref]
			require.Equal(t, s.Labels.Fingerprint(), s.Fingerprint)
			require.Greater(t, ref.Index()+1, last.Index())
			last = ref + 1
			seen++
			got.addSeries(t, s)
			for i, at := range ts {
				got.add(s.Labels, series.Sample{T: at, V: vs[i]})
			}
			return nil
		}))
		for _, m := range []model{want, got} { // Either may have samples before the range.
			for _, samples := range m {
				maps.DeleteFunc(samples, func(at int64, _ series.Sample) bool { return at < sel.Mint })
			}
		}
		requireSame(t, want, got)
	}
	require.Greater(t, seen, 500)
}
