package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/storage/base/excerpt"
)

// The limits of a reason.
const (
	reasonLines = 12
	reasonWidth = 300 // characters
)

// failureStart matches the first line of a failure: of testify, a simulation, the runtime, the race detector, or a wait
// that timed out.
var failureStart = regexp.MustCompile(`Error Trace:|WRONG: |^\s*(panic|fatal error): |WARNING: DATA RACE|not within |found unexpected goroutines`)

// reason returns the first lines of the failure in a test's output, each indented and after a line break. The summary repeats
// them, because often only the end of a long log is kept. A failure of t.Error looks like any message of t.Log, so
// without a known start the reason is the beginning of the output.
func reason(output []string) string {
	lines := strings.Split(strings.Join(output, ""), "\n")
	lines = lines[max(0, slices.IndexFunc(lines, failureStart.MatchString)):]
	lines = slices.DeleteFunc(lines, func(line string) bool {
		line = strings.TrimSpace(line)
		return line == "" || strings.HasPrefix(line, "--- ") || strings.HasPrefix(line, "FAIL")
	})
	var b strings.Builder
	for _, line := range lines[:min(len(lines), reasonLines)] {
		b.WriteString("\n    " + excerpt.HeadRunes(strings.TrimSpace(line), reasonWidth, ""))
	}
	return b.String()
}
