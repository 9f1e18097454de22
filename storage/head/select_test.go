package head_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/series"
)

func TestSelectLatest(t *testing.T) {
	h := head.New(options())
	ref := mustRefs(t, h, set(0))[0]
	for i, at := range []int{100, 113, 121, 139} {
		require.Empty(t, h.Append(floats(ref, at, i)))
	}

	found := selected(t, h, series.Selector{Maxt: 139, Latest: true, Raw: true})
	require.Equal(t, []series.Sample{{T: 139, V: 3}}, samples(t, found[0].Chunks))

	found = selected(t, h, series.Selector{Maxt: 138, Latest: true, Raw: true})
	require.Contains(t, samples(t, found[0].Chunks), series.Sample{T: 121, V: 2}, "the last sample in the range")
}

// Labels are read after chunks. If a series' index is reused in between, its samples must not get the new labels.
func TestSeriesReplacedDuringSelect(t *testing.T) {
	const seriesCount = 100 // on one page, but more than one batch of labels
	h := head.New(options())
	for i := range seriesCount {
		require.Empty(t, h.Append(floats(mustRefs(t, h, set(i))[0], 100, i)))
	}

	sel, pageRead, replaced := everything(), false, false
	sel.Take = func(bytes int64) error {
		pageRead = pageRead || bytes > 0
		if bytes == 0 && pageRead && !replaced { // No lock is held.
			replaced = true
			h.StartFlush(1000).Done()
			require.Equal(t, seriesCount, h.GC()+h.GC())
			for i := range seriesCount {
				mustRefs(t, h, set(seriesCount+i))
			}
		}
		return nil
	}

	found, err := h.Select(sel)
	require.NoError(t, err)
	require.NotEmpty(t, found)
	require.Less(t, len(found), seriesCount)
	for _, s := range found {
		require.Equal(t, set(int(samples(t, s.Chunks)[0].V)), s.Labels)
	}
}
