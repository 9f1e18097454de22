package coverage

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// Clients of releases before 0.6.0 search warnings for these phrases, so they must not change.
const (
	notComplete     = "the answer is not complete"
	maybeIncomplete = "the answer may be incomplete"
	isolatedWarning = "this node can't reach most voters: the answer may lack samples that they have stored since"
)

// maxPrintedRuns is the most runs of shards in a warning.
const maxPrintedRuns = 32

// Warnings returns the distinct texts of the entries.
func (c Coverage) Warnings() []string {
	var texts []string
	for _, m := range c.Missing {
		if text := m.String(); !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return texts
}

// Annotations returns the warnings in the form that Prometheus' annotations take.
func (c Coverage) Annotations() []error {
	var all []error
	for _, text := range c.Warnings() {
		all = append(all, errors.New(text))
	}
	return all
}

// String joins the warnings. It is empty if nothing is missing.
func (c Coverage) String() string { return strings.Join(c.Warnings(), "; ") }

// String returns the warning for the missing samples.
func (m Missing) String() string {
	switch {
	case m.Warning != "":
		return m.Warning
	case m.Region != "":
		return "region " + m.Region + ": " + m.describe()
	}
	return m.describe()
}

func (m Missing) describe() string {
	switch {
	case m.Cause == Isolated:
		return isolatedWarning
	case m.Cause == ClockDisputed:
		return maybeIncomplete + ": the clocks of the nodes differ, and too few agree to tell which is right"
	case m.Cause == Copying:
		return maybeIncomplete + ": " + describeCopying(m.Span)
	case m.Reason == "":
		return notComplete + ": " + briefReason(m.Cause)
	}

	const layout = "2006-01-02T15:04:05.999Z"
	times := "from " + formatTime(m.Mint, layout) + " to "
	if m.Cause != Unreachable && m.Mint < 0 { // The request has no start.
		times = "until "
	}
	return fmt.Sprintf("%s: missing shards %s %s%s: %s", notComplete, FormatShards(m.Shards), times, formatTime(m.Maxt, layout), m.Reason)
}

func briefReason(c Cause) string {
	switch c {
	case Lost, Dropped:
		return "some samples of that time have been deleted or lost"
	case OnDownNode:
		return "some samples of that time may be only on a node that is down"
	case RegionDown:
		return "a region is unavailable"
	}
	return "some of the nodes that have the series are unavailable"
}

func describeCopying(span series.Span) string {
	if span == series.Always() {
		return "this site does not know yet which samples it has to copy from the other site"
	}

	times := "before "
	if span.Mint != math.MinInt64 {
		times = "between " + formatTime(span.Mint, time.RFC3339) + " and "
	}
	return "this site has yet to copy the other site's samples " + times + formatTime(span.Maxt, time.RFC3339)
}

func formatTime(t int64, layout string) string { return time.UnixMilli(t).UTC().Format(layout) }

// FormatShards prints a set of shards for people, as in "0-3,7 of 16". It shortens long lists.
func FormatShards(s *series.ShardSet) string {
	if s == nil {
		return "all"
	}

	var texts []string
	for i, r := range runsOf(s) {
		if i == maxPrintedRuns {
			texts = append(texts, "...")
			break
		}
		if r[0] == r[1] {
			texts = append(texts, fmt.Sprint(r[0]))
		} else {
			texts = append(texts, fmt.Sprintf("%d-%d", r[0], r[1]))
		}
	}
	if len(texts) == 0 {
		texts = append(texts, "none")
	}
	return fmt.Sprintf("%s of %d", strings.Join(texts, ","), 1<<s.Bits)
}

// run is the first and the last of some consecutive shards.
type run [2]int

func runsOf(s *series.ShardSet) []run {
	var runs []run
	for shard := range s.All() {
		n, last := int(shard), len(runs)-1
		if last >= 0 && runs[last][1] == n-1 {
			runs[last][1] = n
		} else {
			runs = append(runs, run{n, n})
		}
	}
	return runs
}
