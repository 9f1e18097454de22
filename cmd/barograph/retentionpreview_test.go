package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPreviewCountsMatchedSeries(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "")
	dir := t.TempDir()
	samples, config := filepath.Join(dir, "samples.prom"), filepath.Join(dir, "next.yml")
	old := time.Now().AddDate(0, 0, -20).UnixMilli()
	require.NoError(t, os.WriteFile(samples, fmt.Appendf(nil, "revenue{app=\"prod\"} 1 %[1]d\nold 1 %[1]d\nrecent 1\n", old), 0o600))
	p.mustImport(samples)

	require.NoError(t, os.WriteFile(config, []byte(`barograph: {retention: {rules: [
  {match: '{app="prod"}', keep: 30d}, {match: '{env="prod"}', keep: 30d}, {match: '{__name__=~".+"}', keep: 7d}]}}`), 0o600))
	code, out, errOut := do("check", "config", "--url="+p.url, config)
	require.Zero(t, code, errOut)
	require.Regexp(t, `1\. {app="prod"} keeps 30d: it has no series with samples before [-\d]+; it matches 1 series\n`, out)
	require.Contains(t, out, `2. {env="prod"} keeps 30d: it matches no series`+"\n")
	require.Regexp(t, `3\. .* keeps 1w: 1 series loses its samples before [-\d]+, for example of "old"; it matches 2 series\n`, out)
	require.Contains(t, out, "warning: retention rule 2 matches no series")
	require.Equal(t, 1, strings.Count(out, "warning: retention rule"))
}

func TestPreviewShowsTheRetentionOfTheFile(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "", "--storage.retention=60d")
	for setting, want := range map[string]string{"time: 2y, ": "2y", "": "60d"} {
		code, out, errOut := do("check", "config", "--url="+p.url, fileWith(t, "barograph: {retention: {"+setting+"rules: [{match: up, keep: 7d}]}}"))
		require.Zero(t, code, errOut)
		require.Contains(t, out, "Series that match no rule are kept for "+want+".")
	}
}
