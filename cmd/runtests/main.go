package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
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
	var raced []*suite
	queue := make(chan *suite, len(suites))
	for _, s := range suites {
		if s.race {
			raced = append(raced, s)
		} else {
			queue <- s
		}
	}
	close(queue)

	// One go command runs the whole race pass, with a package per processor. The second pass selects tests by name, so it
	// needs a command per package. It starts with half as many workers, and gets the others when the race pass ends.
	var workers sync.WaitGroup
	addWorkers := func(n int) {
		for range n {
			workers.Go(func() {
				for s := range queue {
					goTest(r, []*suite{s}, append(slices.Clone(flags), "-run=^("+strings.Join(s.tests, "|")+")$"))
				}
			})
		}
	}
	processors := runtime.GOMAXPROCS(0)
	addWorkers((processors + 1) / 2)
	workers.Go(func() {
		if len(raced) > 0 {
			goTest(r, raced, flags)
		}
		addWorkers(processors)
	})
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

// goTest runs suites of the same module and pass in one go command.
func goTest(r *report, suites []*suite, flags []string) {
	args := append([]string{"-json", "-vet=off"}, flags...) // `make check` vets.
	byPackage := map[string]*suite{}
	for _, s := range suites {
		args = append(args, s.pkg)
		byPackage[s.pkg] = s
	}
	cmd := goCommand(suites[0].module, suites[0].race, "test", args...)
	events, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		r.commandFailed(err)
		return
	}
	for dec := json.NewDecoder(events); dec.More(); {
		var e event
		if err := dec.Decode(&e); err != nil {
			r.commandFailed(err)
			_, _ = io.Copy(io.Discard, events) // Let the command finish.
			break
		}
		r.record(byPackage[e.Package], e)
	}
	if err := cmd.Wait(); err != nil {
		r.commandFailed(err)
	}
}
