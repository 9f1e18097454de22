package main

import (
	"encoding/json"
	"errors"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
)

// progressInterval is the longest time for which a run prints nothing.
const progressInterval = 15 * time.Second

// errReported is a failure that the report already has.
var errReported = errors.New("tests have failed")

// run runs the suites with additional flags for `go test`, and reports whether all of them passed.
func run(suites []*suite, flags []string, out io.Writer) bool {
	r := newReport(suites, out)
	return r.runEach(func(s *suite) error { return goTest(r, s, flags) })
}

// runEach calls do for each suite of the report, prints the summary, and reports whether all of them passed.
func (r *report) runEach(do func(*suite) error) bool {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// There is one more slot than there are processors, because some tests mostly wait.
		schedule(r.suites, runtime.GOMAXPROCS(0)+1, func(s *suite) {
			if err := do(s); err != nil && !errors.Is(err, errReported) {
				r.commandFailed(s, err)
			}
		})
	}()
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.progress()
		case <-done:
			return r.summary()
		}
	}
}

// goTest runs one suite, and passes its events to the report. It returns nil only if the suite has passed.
func goTest(r *report, s *suite, flags []string) error {
	selection := "-run=^(" + strings.Join(s.tests, "|") + ")$"
	if s.subtests != "" {
		selection += "/" + s.subtests
	}
	// `make check` vets. Collecting garbage less often saves the linker a sixth of its CPU time; tests keep the default.
	// The compiler and the linker have no deadlines, so they give way to tests.
	args := []string{".", "-json", "-vet=off", "-toolexec=nice env GOGC=400", selection}
	if s.pkg.runsGo {
		args = append(args, "-count=1") // A later -count overrides it.
	}
	if s.mode == fuzz {
		// Other suites use the other processors. The time for minimizing would count against the limit.
		args = append(args, "-parallel=1", "-fuzzminimizetime=10x")
	}
	cmd := goCommand(s.pkg.absDir, s.mode, "test", slices.Concat(args, flags, s.flags())...)
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for dec := json.NewDecoder(events); dec.More(); {
		var e event
		if err := dec.Decode(&e); err != nil {
			_, _ = io.Copy(io.Discard, events) // Let the command finish.
			return errors.Join(err, cmd.Wait())
		}
		r.record(s, e)
	}

	err = cmd.Wait()
	if state := cmd.ProcessState; state != nil {
		r.used(s, state.UserTime()+state.SystemTime())
	}
	if err == nil && !r.hasPassed(s) {
		return errReported
	}
	return err
}
