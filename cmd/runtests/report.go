package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"
)

// An event is a line of `go test -json`.
type event struct {
	Action, Test, Output string
}

// A report turns the events of concurrent go commands into readable output: a line for each package and each skipped
// test, and the full output of what failed.
type report struct {
	suites []*suite
	start  time.Time
	// failSkips makes a skipped test or subtest a failure.
	failSkips bool

	mu struct {
		sync.Mutex
		out      io.Writer
		running  map[*suite]*results
		finished int            // suites
		outcomes map[string]int // top-level tests by "pass", "fail" and "skip"
		failures []string
		passed   map[*suite]bool
		reasons  map[*suite]string        // of commands that failed outside of a test
		cpu      map[*suite]time.Duration // including the compiler, the linker and the processes of tests
	}
}

// results holds what a running suite has reported.
type results struct {
	output  map[string][]string // of unfinished tests, including subtests; "" is the package itself
	ended   map[string]bool     // top-level tests
	reasons map[string]string   // of failed top-level tests, from the subtest that failed first
	// hasSubtests has the top-level tests of which a subtest has ended.
	hasSubtests map[string]bool
	// incomplete is set if a test has not run, although the go command may succeed.
	incomplete bool
}

func newReport(suites []*suite, out io.Writer) *report {
	r := &report{suites: suites, start: time.Now()}
	r.mu.out, r.mu.running, r.mu.outcomes = out, map[*suite]*results{}, map[string]int{}
	r.mu.cpu, r.mu.reasons = map[*suite]time.Duration{}, map[*suite]string{}
	r.mu.passed = map[*suite]bool{}
	return r
}

// record handles an event of a suite.
func (r *report) record(s *suite, e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if strings.HasPrefix(e.Action, "build-") {
		fmt.Fprint(r.mu.out, e.Output)
		if strings.Count(r.mu.reasons[s], "\n") < reasonLines {
			r.mu.reasons[s] += reason([]string{e.Output})
		}
		return
	}
	res := r.mu.running[s]
	if res == nil {
		res = &results{output: map[string][]string{}, ended: map[string]bool{}, reasons: map[string]string{}, hasSubtests: map[string]bool{}}
		r.mu.running[s] = res
	}
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			res.output[e.Test] = append(res.output[e.Test], e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endSuiteLocked(s, res, e.Action == "fail")
		} else {
			r.endTestLocked(s, res, e)
		}
	}
}

func (r *report) endTestLocked(s *suite, res *results, e event) {
	output := res.output[e.Test]
	delete(res.output, e.Test)
	top, _, _ := strings.Cut(e.Test, "/")
	planned := slices.Contains(s.tests, e.Test) // It is not a subtest.
	if planned {
		res.ended[e.Test] = true
		r.mu.outcomes[e.Action]++
	} else {
		res.hasSubtests[top] = true
	}
	switch {
	case e.Action == "fail":
		fmt.Fprint(r.mu.out, strings.Join(output, ""))
		if res.reasons[top] == "" {
			res.reasons[top] = reason(output)
		}
		if planned {
			r.failLocked(s, " "+e.Test+res.reasons[top])
		}
	case e.Action == "skip" && r.failSkips:
		if planned || !slices.ContainsFunc(output, sampledSeeds.MatchString) {
			res.incomplete = true
			r.failLocked(s, " "+e.Test+" was skipped"+reason(output))
		}
	case e.Action == "skip" && planned && len(output) >= 2: // The reason precedes the line "--- SKIP".
		fmt.Fprintf(r.mu.out, "skip\t%s %s: %s\n", path.Base(s.pkg.importPath), e.Test, strings.TrimSpace(output[len(output)-2]))
	}
}

func (r *report) endSuiteLocked(s *suite, res *results, failed bool) {
	delete(r.mu.running, s)
	r.mu.finished++
	if failed {
		// A panic or a timeout leaves tests unfinished. The package's own output sorts first and is printed last.
		var unfinished []string
		for _, name := range slices.Backward(slices.Sorted(maps.Keys(res.output))) {
			unfinished = append(unfinished, res.output[name]...)
		}
		fmt.Fprint(r.mu.out, strings.Join(unfinished, ""))
		if len(res.reasons) == 0 || slices.ContainsFunc(unfinished, failureStart.MatchString) {
			r.mu.reasons[s] += reason(unfinished)
		}
		return
	}
	if own := res.output[""]; len(own) > 0 {
		fmt.Fprintf(r.mu.out, "%s%s\n", strings.TrimSpace(own[len(own)-1]), s.note())
	}
	for _, name := range s.tests {
		ran := res.ended[name] && (s.subtests == "" || res.hasSubtests[name])
		if !ran && !strings.HasPrefix(name, "Example") { // An example without output is only compiled.
			r.mu.outcomes["fail"]++
			res.incomplete = true
			r.failLocked(s, " "+name+" did not run")
		}
	}
	r.mu.passed[s] = !res.incomplete
}

func (r *report) failLocked(s *suite, text string) {
	r.mu.failures = append(r.mu.failures, s.pkg.importPath+s.note()+text)
}

func (r *report) hasPassed(s *suite) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.passed[s]
}

func (r *report) commandFailed(s *suite, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failLocked(s, ": "+err.Error()+r.mu.reasons[s])
}

// used records the CPU time of a suite.
func (r *report) used(s *suite, cpu time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.cpu[s] = cpu
}

// progress prints how far the run is.
func (r *report) progress() {
	r.mu.Lock()
	defer r.mu.Unlock()
	var running []string
	for _, s := range r.suites {
		if res := r.mu.running[s]; res != nil {
			running = append(running, fmt.Sprintf("%s (%d of %d tests)", path.Base(s.pkg.importPath), len(res.ended), len(s.tests)))
		}
	}
	activity := "compiling"
	if len(running) > 0 {
		activity = "running " + strings.Join(running, ", ")
	}
	fmt.Fprintf(r.mu.out, "... %s: %d of %d suites done; %s\n", time.Since(r.start).Round(time.Second), r.mu.finished, len(r.suites), activity)
}

// summary prints the totals, and reports whether everything passed.
func (r *report) summary() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.mu.out, "\n%d of %d suites ran in %s\n", r.mu.finished, len(r.suites), time.Since(r.start).Round(time.Second))
	r.printCPULocked()
	for _, failure := range r.mu.failures {
		fmt.Fprintln(r.mu.out, "FAILED:", failure)
	}
	fmt.Fprintf(r.mu.out, "%d passed, %d failed, %d skipped\n", r.mu.outcomes["pass"], r.mu.outcomes["fail"], r.mu.outcomes["skip"])
	return len(r.mu.failures) == 0 && r.mu.finished == len(r.suites)
}

// printCPULocked prints the CPU time of the run, and that of the most expensive suites.
func (r *report) printCPULocked() {
	var total time.Duration
	var most []string
	for _, s := range slices.SortedFunc(maps.Keys(r.mu.cpu), func(a, b *suite) int { return cmp.Compare(r.mu.cpu[b], r.mu.cpu[a]) }) {
		total += r.mu.cpu[s]
		if len(most) < 10 {
			most = append(most, fmt.Sprintf("%s%s %s", path.Base(s.pkg.importPath), s.note(), r.mu.cpu[s].Round(time.Second)))
		}
	}
	fmt.Fprintf(r.mu.out, "CPU time: %s; most of it in %s\n", total.Round(time.Second), strings.Join(most, ", "))
}
