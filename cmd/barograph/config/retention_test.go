package config

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The order of precedence in this release is tested in package retention.
func TestRetentionIn040(t *testing.T) {
	week := StorageFlags{Retention: RetentionTimes{Raw: Duration(7 * 24 * time.Hour)}}
	for name, tc := range map[string]struct {
		tsdb, own        string
		flags            StorageFlags
		newData, oldData string // without the default time
	}{
		"none":               {"", "", StorageFlags{}, "", ""},
		"longer":             {"time: 1y", "", StorageFlags{}, "1y", "1y"},
		"shorter":            {"time: 10d", "", StorageFlags{}, "10d", ""},
		"zero":               {"time: 0s, size: 0", "", StorageFlags{}, "", ""},
		"both":               {"time: 1y, size: 1GB", "", StorageFlags{}, "1y or 1GiB", "1y"},
		"size alone":         {"size: 1GB", "", StorageFlags{}, "100y or 1GiB", ""},
		"confirmed size":     {"size: 1GB", "", StorageFlags{RetentionSize: 2 << 30}, "100y or 2GiB", "100y or 2GiB"},
		"flag":               {"time: 1y", "", week, "1w", "1w"},
		"flag for time only": {"time: 1y, size: 1GB", "", week, "1w or 1GiB", "1w"},
		"our key":            {"time: 1y, size: 1GB", "time: 30d, size: 2GB", StorageFlags{}, "30d or 2GiB", "30d or 2GiB"},
		"our tiers":          {"time: 2y", "tiers: {5m: 1y}", StorageFlags{}, "5m:1y", "5m:1y"},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := checkTwo(t, "storage: {tsdb: {retention: {"+tc.tsdb+"}}}", "barograph: {retention: {"+tc.own+"}}")
			require.NoError(t, err)
			require.Empty(t, f.Unused())
			flags := Flags{Storage: tc.flags}
			require.Equal(t, tc.newData, flags.RetentionSettings(f).OnNewData.String())
			require.Equal(t, tc.oldData, flags.RetentionSettings(f).OnOldData.String())
		})
	}
}

func TestStorageSection(t *testing.T) {
	f, err := parseFile("a.yml", []byte("storage: {exemplars: {max_exemplars: 1}, tsdb: {retention: {percentage: 80}}}"))
	require.NoError(t, err)
	require.Equal(t, []string{"storage.exemplars"}, f.Unused())
	require.Empty(t, f.warnings())

	for text, want := range map[string]string{
		"retention: {time: 15}":        "line 3: storage.tsdb.retention.time: ",
		`retention: {time: "${RET}"}`:  "line 3: storage.tsdb.retention.time: ",
		"retention: {time: [1y]}":      "line 3: storage.tsdb.retention.time: ",
		"retention: {size: -1GB}":      "line 3: storage.tsdb.retention.size: ",
		"retention: {percentage: 101}": "line 3: storage.tsdb.retention.percentage: ",
		"retention: {percentage: NaN}": "line 3: storage.tsdb.retention.percentage: ",
		"retention: 15d":               "line 3: storage.tsdb.retention: it must be a mapping",
		"retension: {time: 1y}":        "storage.tsdb.retension is not a key that Prometheus has",
	} {
		f, err := parseFile("a.yml", []byte("storage:\n  tsdb:\n    "+text))
		require.NoError(t, err)
		require.Contains(t, strings.Join(f.warnings(), "\n"), want)
		require.False(t, new(Flags).RetentionSettings(f).Time.Given(), text)
	}
}

func TestShownRetentionLoads(t *testing.T) {
	f, err := parseFile("a.yml", nil)
	require.NoError(t, err)
	inForce := Retention{Time: UnlimitedRetention, Size: 1536 << 20}
	f, err = parseFile("shown.yml", []byte(f.WithRetention(inForce).String()))
	require.NoError(t, err)
	require.Equal(t, inForce, new(Flags).RetentionSettings(f).WithDefaults())
}

func TestRetentionConfirmation(t *testing.T) {
	var c RetentionConfirmation
	for text, want := range map[string]string{"": "", "6m": "6m", "6M": "6MiB", "80%, 30d, 5m:1y": "30d,5m:1y,80%"} {
		require.NoError(t, c.Set(text))
		require.Equal(t, want, c.String())
	}
	for _, text := range []string{"true", "30d,60d", "101%"} {
		require.Error(t, c.Set(text), text)
	}
}
