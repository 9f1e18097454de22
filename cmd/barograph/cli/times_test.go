package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 12, 23, 15, 4, 5, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"":                          now,
		"0":                         time.Unix(0, 0),
		"7200":                      time.Unix(7200, 0),
		"2026.0":                    time.Unix(2026, 0),
		"99999999":                  time.Unix(99_999_999, 0),
		"1766000000.5":              time.UnixMilli(1_766_000_000_500),
		"2026-12-23T01:02:03+01:00": time.Date(2026, 12, 23, 0, 2, 3, 0, time.UTC),
	} {
		got, err := ParseTime("start", text, now)
		require.NoError(t, err, text)
		require.True(t, want.Equal(got), "%s: %s", text, got)
	}
	for text, want := range map[string]string{
		"20261223":            `--start: "20261223" looks like a date but means seconds since 1970; write 2026-12-23T00:00:00Z for the date, or 20261223.0 for the seconds`,
		"2026":                "write 2026-01-01T00:00:00Z for the date, or 2026.0",
		"1766000000123":       `"1766000000123" is in milliseconds; write seconds: 1766000000.123`,
		"2026-12-20":          "neither RFC 3339 nor seconds since 1970; write it like 2026-12-20T00:00:00Z",
		"2026-12-20 12:30:00": "write it like 2026-12-20T12:30:00Z",
		"yesterday":           "write it like 2026-12-23T15:04:05Z",
		"NaN":                 "neither RFC 3339",
	} {
		_, err := ParseTime("start", text, now)
		require.ErrorContains(t, err, want, text)
	}
}

func TestParseStep(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"15": 15 * time.Second, "0.5": 500 * time.Millisecond, "15s": 15 * time.Second, "1d": 24 * time.Hour, "1.5m": 90 * time.Second, "1h30m": 90 * time.Minute,
		"1.001": 1001 * time.Millisecond,
	} {
		got, err := ParseStep(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "0", "-5", "-5m", "soon", "1us", "NaN", "1e300"} {
		_, err := ParseStep(text)
		require.ErrorContains(t, err, "is not a duration (like 15s)", text)
	}
}

func TestRelativeTimes(t *testing.T) {
	for text, ago := range map[string]time.Duration{"now": 0, "-1h": time.Hour, "now-1d12h": 36 * time.Hour} {
		before := time.Now().Truncate(time.Millisecond)
		got, err := ParseTime("start", text, time.Time{})
		require.NoError(t, err)
		require.WithinRange(t, got.Add(ago), before, time.Now(), text)
	}
}
