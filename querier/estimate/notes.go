package estimate

import (
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/util/annotations"
)

// subject is in each note about downsampled data. Notes cross nodes and regions as text.
const subject = "old samples are downsampled"

// IsNote reports whether an annotation is one of those below.
func IsNote(err error) bool { return strings.Contains(err.Error(), subject) }

// ParseNote reports whether the text of an annotation is one of those below. It also returns the width of the windows in
// milliseconds, or 0 for a warning, which names none.
func ParseNote(text string) (width int64, ok bool) {
	_, rest, ok := strings.Cut(text, subject)
	rest = strings.TrimPrefix(rest, " to windows of ")
	rest, _, _ = strings.Cut(rest, ",")
	if window, err := model.ParseDuration(rest); err == nil {
		width = time.Duration(window).Milliseconds()
	}
	return width, ok
}

func info(width int64, format string, args ...any) error {
	window := model.Duration(time.Duration(width) * time.Millisecond)
	return fmt.Errorf("%w: %s to windows of %s, %s", annotations.PromQLInfo, subject, window, fmt.Sprintf(format, args...))
}

// SelectorInfo is the info for an instant selector that is evaluated inside windows of a width, in milliseconds.
func SelectorInfo(width int64) error {
	return info(width, "so a selector's values are estimates except at the end of a window. "+
		"For exact aggregates over time, apply avg_over_time, min_over_time or max_over_time to the selector itself, not to a subquery")
}

// RangeInfo is the info for a range that begins or ends inside a window.
func RangeInfo(width int64) error {
	return info(width, "so values are estimates where a range does not consist of whole windows. "+
		"For exact values, make the range, the step and the start multiples of that width")
}

// FunctionInfo is the info for a function that is an estimate for another reason than its range.
func FunctionInfo(width int64, function string) error {
	return info(width, "so the values of %s are estimates there", function)
}

// SamplesInfo is the info for a query that returns the samples of a range.
func SamplesInfo(width int64) error {
	return info(width, "of which only the first and the last sample are returned")
}

// Warning is the warning for a function that needs more than windows have. Clients look for the words "values are missing".
func Warning(function string) error {
	return fmt.Errorf("%w: %s, and %s cannot be computed from them for all series: values are missing there", annotations.PromQLWarning, subject, function)
}
