package cli

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Counted returns a number with its noun: "1 sample", "12,000 samples".
func Counted[N int | int64](n N, noun string) string {
	digits := strconv.FormatInt(int64(n), 10)
	for i := len(digits) - 3; i > 0 && n > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	if n != 1 && !strings.HasSuffix(noun, "series") {
		noun += "s"
	}
	return digits + " " + noun
}

// SizeText prints a number of bytes in powers of 1000.
func SizeText(n int64) string {
	v := float64(n)
	for _, unit := range []string{"B", "kB", "MB", "GB"} {
		if v < 1000 {
			if unit == "B" {
				return fmt.Sprintf("%.0f %s", v, unit)
			}
			return fmt.Sprintf("%.1f %s", v, unit)
		}
		v /= 1000
	}
	return fmt.Sprintf("%.1f TB", v)
}

// BacklogText prints the length of a backlog.
func BacklogText(seconds float64) string {
	const day = 24 * 60 * 60
	if seconds >= 2*day {
		return fmt.Sprint(int64(seconds/day), " days")
	}
	return (time.Duration(seconds) * time.Second).String()
}

// CausesText lists the distinct causes of a coverage.
func CausesText(covered coverage.Coverage) string {
	var causes []string
	for _, m := range covered.Missing {
		causes = append(causes, string(m.Cause))
	}
	slices.Sort(causes)
	return Escape(strings.Join(slices.Compact(causes), ", "))
}

// PrintRetentionRules lists retention rules, and the retention of all other series.
func PrintRetentionRules(w io.Writer, rules []retentionrules.Rule, others model.Duration) {
	for i, r := range rules {
		fmt.Fprintf(w, "  %d. %s\n", i+1, Escape(r.String()))
	}
	fmt.Fprintf(w, "  Series that match no rule are kept for %s.\n", others)
}
