package head

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

func createUnlogged(t *testing.T, h *Head, ls series.Labels) series.Ref {
	t.Helper()
	refs, err := h.Refs(nil, []series.Labels{ls}, func([]frame.SeriesDef) error { return nil })
	require.NoError(t, err)
	return refs[0]
}

func TestAppendLabelsChecksTheGeneration(t *testing.T) {
	h := New(Options{})
	removed := createUnlogged(t, h, series.FromStrings("pod", "old"))
	h.GC()
	require.Equal(t, 1, h.GC())

	want := series.FromStrings("pod", "new")
	successor := createUnlogged(t, h, want)
	require.Equal(t, removed.Index(), successor.Index())
	got, ok := h.AppendLabels(nil, successor)
	require.True(t, ok)
	require.Equal(t, want, got)

	for name, ref := range map[string]series.Ref{
		"removed series": removed,
		"unused cell":    series.MakeRef(1, 0),
		"missing page":   series.MakeRef(pageSeries, 1),
	} {
		got, ok := h.AppendLabels(nil, ref)
		require.False(t, ok, name)
		require.Empty(t, got, name)
	}
}

func TestRefsOfKnownSeriesDoNotWaitForTheLog(t *testing.T) {
	h := New(Options{})
	known := series.FromStrings("pod", "known")
	ref := createUnlogged(t, h, known)

	_, err := h.Refs(nil, []series.Labels{series.FromStrings("pod", "new")}, func([]frame.SeriesDef) error {
		require.Equal(t, ref, createUnlogged(t, h, known)) // This deadlocks if it takes the creation lock.
		return nil
	})
	require.NoError(t, err)
}
