package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	if err := runCommand(); err != nil {
		if !errors.Is(err, errReported) {
			fmt.Fprintln(os.Stderr, "runtests:", err)
		}
		os.Exit(1)
	}
}

func runCommand() error {
	var sel selection
	ci := flag.Bool("ci", false, "run the tests that .ci/run adds to those of make test")
	flag.BoolVar(&sel.long, "long", false, "run the long suite")
	flag.BoolVar(&sel.fuzz, "fuzz", false, "search with each fuzz target")
	flag.StringVar(&sel.fuzzTime, "fuzztime", "", "a `duration`, or a count such as 1000x, for each search of -fuzz")
	changed := flag.String("changed", "", "test only the packages that differ from this `commit`")
	count := flag.Int("count", 0, "run each test this many times, ignoring cached results")
	shuffle := flag.String("shuffle", "", "on, or a seed, to run the tests of a package in random order")
	timeout := flag.Duration("timeout", 30*time.Minute, "time limit for each package; 0 means none")
	full := flag.Bool("full", false, "run the tests of all tiers that have yet to pass with these sources")
	status := flag.Bool("status", false, "fail unless these sources have passed -full")
	flag.Parse()
	sel.patterns = flag.Args()

	switch {
	case (*full || *status) && flag.NFlag()+flag.NArg() > 1:
		return errors.New("-full and -status take no other arguments")
	case *full || *status:
		return runFull(*status)
	case !*ci && !sel.long && !sel.fuzz:
		return errors.New("choose -ci, -long, -fuzz, -full or -status")
	}

	flags := []string{"-timeout=" + timeout.String()}
	if *count > 0 {
		flags = append(flags, fmt.Sprint("-count=", *count))
	}
	if *shuffle != "" {
		flags = append(flags, "-shuffle="+*shuffle)
	}
	if *ci {
		sel.ciChoices = ciTests
	}
	if *changed != "" {
		var err error
		if sel.dirs, err = changedPackages(".", *changed); err != nil {
			return err
		}
		if len(sel.dirs) == 0 {
			fmt.Printf("No package with tests differs from %s.\n", *changed)
			return nil
		}
		fmt.Printf("These packages differ from %s: %s\n", *changed, strings.Join(sel.dirs, " "))
	}

	p, err := newPlan(".", sel)
	if err != nil {
		return err
	}
	if !run(p.suites, flags, os.Stdout) {
		return errReported
	}
	return nil
}

func runFull(onlyStatus bool) error {
	cache, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	rec, err := openRecord(".", filepath.Join(cache, "barograph", "full"), thisToolchain)
	if err != nil {
		return err
	}
	f, err := newFullRun(rec, fullSelection, os.Stdout)
	if err != nil {
		return err
	}
	if onlyStatus {
		return f.status()
	}
	return f.run()
}
