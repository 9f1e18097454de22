package config

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

func TestRetentionTimes(t *testing.T) {
	const day = Duration(24 * time.Hour)
	m5 := func(keep Duration) Tiers { return Tiers{{keep, true}} }
	for text, want := range map[string]RetentionTimes{
		"30d":          {Raw: 30 * day},
		"30d,5m:1y":    {30 * day, m5(365 * day)},
		" 5m:1y , 30d": {30 * day, m5(365 * day)},
		"5m:1y":        {0, m5(365 * day)},
		"300s:90d,7d":  {7 * day, m5(90 * day)},
		"30d,5m:0d":    {30 * day, m5(0)},

		"30d,5m:1y,1h:5y": {30 * day, Tiers{{365 * day, true}, {}, {5 * 365 * day, true}}},
	} {
		var got RetentionTimes
		require.NoError(t, got.Set(text), text)
		require.Equal(t, want, got, text)
		var again RetentionTimes
		require.NoError(t, again.Set(got.String()))
		require.Equal(t, want, again)
	}
	for text, why := range map[string]string{
		"30d,1y":          "is set twice; that of windows is written as 5m:1y",
		"30d,2h:5y":       `the resolution "2h" is not supported; use 5m, 15m or 1h`,
		"30d,5m:1y,5m:2y": "the retention of 5m is set twice",
		"30d,5m:1month":   "a month is 30d",
		"30d,":            "a duration is missing",
		"":                "a duration is missing",
	} {
		var got RetentionTimes
		require.ErrorContains(t, got.Set(text), why, text)
		require.Zero(t, got)
	}
}

func TestTiersInFile(t *testing.T) {
	var r Retention
	require.NoError(t, yaml.Unmarshal([]byte("{time: 30d, tiers: {5m: 1y}}"), &r))
	require.Equal(t, Tiers{{Duration(365 * 24 * time.Hour), true}}, r.Tiers)
	text, err := yaml.Marshal(r)
	require.NoError(t, err)
	require.Equal(t, "time: 30d\ntiers:\n    5m: 1y\n", string(text))
	text, err = yaml.Marshal(Retention{})
	require.NoError(t, err)
	require.NotContains(t, string(text), "tiers")

	for text, why := range map[string]string{
		"tiers: 1y":         "line 1: tiers are written as {5m: 1y}",
		"tiers:\n  2h: 1y":  `line 2: the resolution "2h" is not supported`,
		"tiers:\n  5m: 1yr": "line 2: ",
	} {
		require.ErrorContains(t, yaml.Unmarshal([]byte(text), &r), why)
	}
}
