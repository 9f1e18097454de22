package yamlfile

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// ParseDuration parses a duration in the notation of Prometheus' configuration. If the intended duration is clear, the
// error says how to write it.
func ParseDuration(s string) (time.Duration, error) {
	d, err := model.ParseDuration(s)
	if err == nil {
		return time.Duration(d), nil
	}
	const like = "(like 15s, 5m or 30d)"
	switch meant := meantDuration(s); {
	case strings.Contains(err.Error(), "out of range"):
		return 0, fmt.Errorf("%q is too long: the maximum is 292y", s)
	case onlyDigits.MatchString(s):
		return 0, fmt.Errorf("%q is not a duration: a unit is missing %s", s, like)
	case month.MatchString(s): // Never read as minutes: a retention of minutes would delete everything.
		return 0, fmt.Errorf("%q is not a duration: m is a minute, and a month is 30d", s)
	case meant != "":
		return 0, fmt.Errorf("%q is not a duration: write %s", s, meant)
	case s == "":
		return 0, errors.New("a duration is missing " + like)
	}
	return 0, fmt.Errorf("%q is not a duration %s", s, like)
}

var (
	onlyDigits = regexp.MustCompile(`^\d+$`)
	month      = regexp.MustCompile(`\d\s*(M|(?i:mo|mon|months?))(?:[^a-zA-Z]|$)`)
	amount     = regexp.MustCompile(`^([\d.]+)\s*([a-z]+)[\s,]*`)
)

// unitNamed returns the unit with this name or abbreviation; 0 if there is none.
func unitNamed(name string) time.Duration {
	const day = 24 * time.Hour
	switch name {
	case "ms", "msec", "msecs", "millis", "millisecond", "milliseconds":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hr", "hrs", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return day
	case "w", "wk", "wks", "week", "weeks":
		return 7 * day
	case "y", "yr", "yrs", "year", "years":
		return 365 * day
	}
	return 0
}

// meantDuration returns the intended duration in Prometheus' notation; "" if it is unclear.
func meantDuration(s string) string {
	total := time.Duration(0)
	for s = strings.ToLower(strings.TrimSpace(s)); s != ""; {
		m := amount.FindStringSubmatch(s)
		if m == nil {
			return ""
		}
		n, err := strconv.ParseFloat(m[1], 64)
		n *= float64(unitNamed(m[2]))
		if err != nil || n <= 0 || n > 1<<60 || total > 1<<60 {
			return ""
		}
		total += time.Duration(n)
		s = s[len(m[0]):]
	}
	if total < time.Millisecond {
		return ""
	}
	return model.Duration(total).String()
}
