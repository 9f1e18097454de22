package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"
)

// progressInterval is the longest time for which a run prints nothing.
const progressInterval = 15 * time.Second

func main() {
	count := flag.Int("count", 0, "run each test this many times, ignoring cached results")
	shuffle := flag.String("shuffle", "", "on, or a seed, to run the tests of a package in random order")
	timeout := flag.Duration("timeout", 30*time.Minute, "time limit for each package; 0 means none")
	flag.Parse()
	flags := []string{"-timeout=" + timeout.String()}
	if *count > 0 {
		flags = append(flags, fmt.Sprint("-count=", *count))
	}
	if *shuffle != "" {
		flags = append(flags, "-shuffle="+*shuffle)
	}
	suites, err := plan(".", flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "runtests:", err)
		os.Exit(2)
	}
	if !run(suites, flags, os.Stdout) {
		os.Exit(1)
	}
}

// run runs the suites with additional flags for `go test`, and reports whether all of them passed.
func run(suites []*suite, flags []string, out io.Writer) bool {
	r := newReport(suites, out)
	queue := make(chan *suite, len(suites))
	for _, s := range suites {
		queue <- s
	}
	close(queue)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) + 1 { // One more than there are processors, because some tests mostly wait.
		workers.Go(func() {
			for s := range queue {
				if err := goTest(r, s, flags); err != nil {
					r.commandFailed(s, err)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() {
		workers.Wait()
		close(done)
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
	args := append([]string{s.pkg, "-json", "-vet=off", "-toolexec=env GOGC=400", selection}, flags...)
	cmd := goCommand(s.module, s.race, "test", args...)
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
	return cmd.Wait()
}
