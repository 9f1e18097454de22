package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHistoryOfCountersIsReused(t *testing.T) {
	today := time.Now().UTC().Truncate(oneDay)
	data := counters{series: 3, start: today.Add(-oneDay), today: today}
	parent := t.TempDir()
	first, err := data.history(t.Context(), parent)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(first, "mark"), nil, 0o644))

	again, err := data.history(t.Context(), parent)
	require.NoError(t, err)
	require.FileExists(t, filepath.Join(again, "mark"))

	data.series++
	larger, err := data.history(t.Context(), parent)
	require.NoError(t, err)
	require.NoFileExists(t, filepath.Join(larger, "mark"))
}
