package cli

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// ParseTime parses a time by RFC 3339, in seconds since 1970, or relative to now. If it is empty, it returns the default.
func ParseTime(flag, s string, def time.Time) (time.Time, error) {
	if s == "" {
		return def, nil
	}
	if ago, ok := asRelative(s); ok {
		return time.Now().Add(-ago).Truncate(time.Millisecond).UTC(), nil
	}
	if meant, ok := asDate(s); ok {
		return def, fmt.Errorf("--%s: %q looks like a date but means seconds since 1970; write %s for the date, or %s.0 for the seconds",
			flag, s, meant.Format(time.RFC3339), s)
	}
	f, err := strconv.ParseFloat(s, 64)
	switch {
	case err == nil && math.Abs(f) < maxSeconds:
		return time.UnixMilli(int64(math.Round(f * 1000))).UTC(), nil
	case err == nil && f < 1000*maxSeconds:
		return def, fmt.Errorf("--%s: %q is in milliseconds; write seconds: %s", flag, s, strconv.FormatFloat(f/1000, 'f', -1, 64))
	}
	t, err := time.Parse(time.RFC3339Nano, s)
	if err != nil {
		meant := def
		for _, layout := range []string{time.DateOnly, time.DateTime, "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04"} {
			if t, err := time.Parse(layout, s); err == nil {
				meant = t
			}
		}
		return def, fmt.Errorf("--%s: %q is neither RFC 3339 nor seconds since 1970; write it like %s, or -1h for an hour ago", flag, s, meant.UTC().Format(time.RFC3339))
	}
	return t, nil
}

// maxSeconds rejects milliseconds: as seconds it lies beyond the year 30,000, as milliseconds in 2001.
const maxSeconds = 1e12

// asRelative parses now, -1h and now-1h.
func asRelative(s string) (ago time.Duration, ok bool) {
	if s == "now" {
		return 0, true
	}
	text, isPast := strings.CutPrefix(strings.TrimPrefix(s, "now"), "-")
	d, err := model.ParseDuration(text)
	return time.Duration(d), isPast && err == nil && text != "0"
}

// asDate parses a year or a day without separators: 2026, 20261223.
func asDate(s string) (time.Time, bool) {
	for _, layout := range []string{"2006", "20060102"} {
		if t, err := time.Parse(layout, s); err == nil && t.Year() >= 1970 && t.Year() < 2100 {
			return t, true
		}
	}
	return time.Time{}, false
}

// ParseMillis parses the time in a flag as Unix milliseconds, or returns unset if it is empty.
func ParseMillis(flag, s string, unset int64) (int64, error) {
	if s == "" {
		return unset, nil
	}
	t, err := ParseTime(flag, s, time.Now())
	return t.UnixMilli(), err
}

// ParseStep parses seconds, or a duration in the notation of Prometheus or Go.
func ParseStep(s string) (time.Duration, error) {
	var step time.Duration
	if f, err := strconv.ParseFloat(s, 64); err == nil && math.Abs(f) < math.MaxInt64/float64(time.Second) {
		step = time.Duration(math.Round(f * float64(time.Second)))
	} else if d, err := model.ParseDuration(s); err == nil {
		step = time.Duration(d)
	} else if d, err := time.ParseDuration(s); err == nil {
		step = d
	}
	if step < time.Millisecond {
		return 0, fmt.Errorf("--step: %q is not a duration (like 15s)", s)
	}
	return step, nil
}

// ExactTime formats Unix milliseconds without rounding, so that the text can be the value of a flag.
func ExactTime(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339Nano) }
