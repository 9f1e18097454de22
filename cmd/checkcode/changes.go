package main

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A lineRange includes both of its ends.
type lineRange struct{ first, last int }

// newLines has the lines of a file that were added or changed.
type newLines []lineRange

func (n newLines) contain(line int) bool {
	return slices.ContainsFunc(n, func(r lineRange) bool { return r.first <= line && line <= r.last })
}

// hunkHeader captures the first new line of a hunk, and the number of lines unless it is one.
var hunkHeader = regexp.MustCompile(`^@@ -\S+ \+(\d+)(?:,(\d+))? @@`)

// changesSince returns the new lines of the Go files in the working tree, by their paths relative to root. Renaming a file or
// indenting a line does not make it new.
func changesSince(root, commit string) (map[string]newLines, error) {
	// The options override whatever the user has configured for diffs.
	diff, err := output(root, nil, "git", "-c", "core.quotePath=false", "diff", "--no-color", "--no-ext-diff", "--no-prefix",
		"--relative", "--unified=0", "--inter-hunk-context=0", "--find-renames", "-l0", "--ignore-all-space", commit, "--", "*.go")
	if err != nil {
		return nil, fmt.Errorf("find the new code (a shallow clone needs `git fetch --unshallow`): %w", err)
	}
	changes := parseDiff(string(diff))

	untracked, err := output(root, nil, "git", "ls-files", "-z", "--others", "--exclude-standard", "--", "*.go")
	if err != nil {
		return nil, err
	}
	for path := range strings.SplitSeq(string(untracked), "\x00") {
		if path != "" {
			changes[path] = newLines{{first: 1, last: math.MaxInt}}
		}
	}
	return changes, nil
}

// parseDiff reads a unified diff that has no lines of context, and no prefixes on its paths.
func parseDiff(diff string) map[string]newLines {
	changes := map[string]newLines{}
	var path string
	// An added line can look like the name of a file, so names are only read before the first hunk.
	inHeader := false

	for line := range strings.Lines(diff) {
		hunk := hunkHeader.FindStringSubmatch(line)
		switch {
		case strings.HasPrefix(line, "diff --git "):
			inHeader = true
		case inHeader && strings.HasPrefix(line, "+++ "):
			path = strings.TrimSpace(strings.TrimPrefix(line, "+++ "))
		case hunk != nil:
			inHeader = false
			// The pattern has matched only digits.
			first, _ := strconv.Atoi(hunk[1])
			count := 1
			if hunk[2] != "" {
				count, _ = strconv.Atoi(hunk[2])
			}
			if count > 0 {
				changes[path] = append(changes[path], lineRange{first: first, last: first + count - 1})
			}
		}
	}
	return changes
}
