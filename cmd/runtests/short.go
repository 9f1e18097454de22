package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// quick selects the tests of a package that are not slow and need no other program, flag or build tag.
const quick = ""

// shortSuite has the tests of `make test`: those of a sample's way from a request through the cluster to the disk, and back to a
// query or a rule. Each package costs a few seconds for linking alone, and the whole has to end within five minutes on two cores.
var shortSuite = map[string]string{
	"cluster":           quick,
	"cluster/placement": quick,
	"cluster/repair":    quick,

	"ingest":             quick,
	"ingest/admission":   quick,
	"ingest/forward":     quick,
	"ingest/outbox":      quick,
	"ingest/quorum":      quick,
	"ingest/remotewrite": quick,
	"ingest/router":      quick,
	"ingest/scrape":      quick,

	"storage":       quick,
	"storage/block": quick,
	"storage/chunk": quick,
	"storage/head":  quick,
	"storage/index": quick,
	"storage/wal":   quick,

	"querier":        quick,
	"querier/api":    quick,
	"querier/eval":   quick,
	"querier/fanout": quick,
	"querier/plan":   quick,

	"ruler":       quick,
	"ruler/alert": quick,

	"cmd/barograph/node": "^TestSimulation$",
	"cmd/barograph/e2e":  "^TestReadme$",
}

// split divides the tests of a directory into those of the short suite and the rest. Checked tests are in neither. A package that
// is named on the command line has its quick tests in the short suite.
func (sel selection) split(dir string, tests []test) (short, rest []test, err error) {
	pattern, member := sel.members[dir]
	named, err := regexp.Compile(pattern)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range tests {
		switch {
		case sel.checked != nil && sel.checked.MatchString(t.name):
		case pattern != quick && named.MatchString(t.name), t.isQuick() && (member && pattern == quick || len(sel.patterns) > 0):
			short = append(short, t)
		default:
			rest = append(rest, t)
		}
	}
	if member && len(short) == 0 {
		return nil, nil, fmt.Errorf("the short suite lists %s, but selects none of its tests", dir)
	}
	return short, rest, nil
}

// printOmitted says what the short suite has left out.
func (p *plan) printOmitted(out io.Writer) {
	total, byFolder := 0, map[string]int{}
	for dir, n := range p.omitted {
		folder, _, _ := strings.Cut(dir, "/")
		total, byFolder[folder] = total+n, byFolder[folder]+n
	}
	var counts []string
	for _, folder := range slices.Sorted(maps.Keys(byFolder)) {
		counts = append(counts, fmt.Sprint(byFolder[folder], " in ", folder))
	}
	fmt.Fprint(out, "\nLeft out: the race detector")
	if total > 0 {
		fmt.Fprintf(out, ", and %d tests (%s).\n", total, strings.Join(counts, ", "))
		fmt.Fprint(out, "They are slow, need other programs such as Prometheus or a browser, or cover further features")
	}
	fmt.Fprintln(out, ".\n`make test-long` runs what was left out, and `make test PACKAGES=./ingest/otlp` the quick tests of any package.")
}
