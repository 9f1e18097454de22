package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRetentionFromPrometheusKey(t *testing.T) {
	week := StorageFlags{Retention: RetentionTimes{Raw: Duration(7 * 24 * time.Hour)}}
	for name, tc := range map[string]struct {
		tsdb, own        string
		flags            StorageFlags
		newData, oldData string
	}{
		"none":               {"", "", StorageFlags{}, "30d", "30d"},
		"longer":             {"time: 1y", "", StorageFlags{}, "1y", "1y"},
		"shorter":            {"time: 10d", "", StorageFlags{}, "10d", "30d"},
		"zero":               {"time: 0s, size: 0", "", StorageFlags{}, "30d", "30d"},
		"both":               {"time: 1y, size: 1GB", "", StorageFlags{}, "1y or 1GiB", "1y"},
		"size alone":         {"size: 1GB", "", StorageFlags{}, "100y or 1GiB", "30d"},
		"confirmed size":     {"size: 1GB", "", StorageFlags{RetentionSize: 2 << 30}, "100y or 2GiB", "100y or 2GiB"},
		"flag":               {"time: 1y", "", week, "1w", "1w"},
		"flag for time only": {"time: 1y, size: 1GB", "", week, "1w or 1GiB", "1w"},
		"our key":            {"time: 1y, size: 1GB", "time: 30d, size: 2GB", StorageFlags{}, "30d or 2GiB", "30d or 2GiB"},
		"our tiers":          {"time: 2y", "tiers: {5m: 1y}", StorageFlags{}, "30d,5m:1y", "30d,5m:1y"},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := checkTwo(t, "storage: {tsdb: {retention: {"+tc.tsdb+"}}}", "barograph: {retention: {"+tc.own+"}}")
			require.NoError(t, err)
			require.Empty(t, f.Unused())
			flags := Flags{Storage: tc.flags}
			require.Equal(t, tc.newData, flags.Retention(f, true).String())
			require.Equal(t, tc.oldData, flags.Retention(f, false).String())
		})
	}
}

func TestStorageSection(t *testing.T) {
	f, err := parseFile("a.yml", []byte("storage: {exemplars: {max_exemplars: 1}, tsdb: {retention: {percentage: 80}}}"))
	require.NoError(t, err)
	require.Equal(t, []string{"storage.exemplars", "storage.tsdb.retention.percentage"}, f.Unused())
	for text, want := range map[string]string{
		"storage:\n  tsdb:\n    retention: {time: soon}": "a.yml:3: storage.tsdb.retention.time: ",
		"storage:\n  tsdb:\n    retention: {size: -1GB}": "a.yml:3: storage.tsdb.retention.size: ",
		"storage:\n  tsdb:\n    retention: 15d":          "a.yml:3: storage.tsdb.retention must be a mapping",
	} {
		_, err := parseFile("a.yml", []byte(text))
		require.ErrorContains(t, err, want)
	}
}
