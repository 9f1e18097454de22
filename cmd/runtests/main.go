package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// progressInterval is the longest time for which a run prints nothing.
const progressInterval = 15 * time.Second

func main() {
	count := flag.Int("count", 0, "run each test this many times, ignoring cached results")
	shuffle := flag.String("shuffle", "", "on, or a seed, to run the tests of a package in random order")
	timeout := flag.Duration("timeout", 30*time.Minute, "time limit for each package; 0 means none")
	short := flag.Bool("short", false, "run the short suite")
	long := flag.Bool("long", false, "run the long suite")
	var checked *regexp.Regexp
	flag.Func("checked", "a `pattern` of tests that have already run without the race detector", func(text string) (err error) {
		checked, err = regexp.Compile(text)
		return err
	})
	flag.Parse()
	if !*short && !*long {
		fmt.Fprintln(os.Stderr, "runtests: choose -short, -long or both")
		os.Exit(2)
	}
	flags := []string{"-timeout=" + timeout.String()}
	if *count > 0 {
		flags = append(flags, fmt.Sprint("-count=", *count))
	}
	if *shuffle != "" {
		flags = append(flags, "-shuffle="+*shuffle)
	}
	p, err := newPlan(".", selection{short: *short, long: *long, patterns: flag.Args(), checked: checked, members: shortSuite})
	if err != nil {
		fmt.Fprintln(os.Stderr, "runtests:", err)
		os.Exit(2)
	}
	if !run(p.suites, flags, os.Stdout) {
		os.Exit(1)
	}
	if !*long {
		p.printOmitted(os.Stdout)
	}
}

// run runs the suites with additional flags for `go test`, and reports whether all of them passed.
func run(suites []*suite, flags []string, out io.Writer) bool {
	r := newReport(suites, out)
	done := make(chan struct{})
	go func() {
		defer close(done)
		// There is one more slot than there are processors, because some tests mostly wait.
		schedule(suites, runtime.GOMAXPROCS(0)+1, func(s *suite) {
			if err := goTest(r, s, flags); err != nil {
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

// goTest runs one suite, and passes its events to the report.
func goTest(r *report, s *suite, flags []string) error {
	selection := "-run=^(" + strings.Join(s.tests, "|") + ")$"
	// `make check` vets. Collecting garbage less often saves the linker a sixth of its CPU time; tests keep the default.
	// The compiler and the linker have no deadlines, so they give way to tests.
	args := []string{s.pkg, "-json", "-vet=off", "-toolexec=nice env GOGC=400", selection}
	if s.runsGo {
		args = append(args, "-count=1") // A later -count overrides it.
	}
	cmd := goCommand(s.module, s.mode, "test", append(args, flags...)...)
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
	return err
}
