package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A node keeps windows as it is told.
func TestTiers(t *testing.T) {
	cfg := testConfig(t, "barograph: {retention: {tiers: {5m: 1y}}}")
	r := start(t, cfg)
	require.Equal(t, 365*24*time.Hour, r.node.retention.Longest())
	_, text := r.do("GET", "/api/v1/status/runtimeinfo", "")
	require.Contains(t, text, `"storageRetention":"30d,5m:1y"`)

	for _, c := range []struct {
		file, flag, why string
	}{
		{"barograph: {retention: {tiers: {5m: 30d}}}", "", "barograph.retention.tiers: windows of 5m are kept for 30d, which is not longer than the 30d of raw samples"},
		{"", "90d,5m:60d", "not longer than the 90d of raw samples"},
		{"", "30d,5m:1y,1h:90d", "windows of 1h are kept for 90d, which is not longer than the 1y of windows of 5m"},
	} {
		cfg := testConfig(t, c.file)
		if c.flag != "" {
			require.NoError(t, cfg.Storage.Retention.Set(c.flag))
		}
		_, err := New(cfg)
		require.ErrorContains(t, err, c.why)
	}
}
