package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
)

// A mode is a way of building tests.
type mode uint8

const (
	// plain is how `make build` compiles, so these tests share its packages.
	plain mode = iota
	// invariants adds Pebble's checks of itself.
	invariants
	// race adds the race detector to those.
	race
	// kubernetes adds Kubernetes' service discovery to plain.
	kubernetes
	// clouds adds the service discovery and the authentication of all clouds.
	clouds
	// dist adds the tests that need the output of `make dist` to plain.
	dist
	// fuzz instruments the code, and searches for inputs on which a fuzz target fails.
	fuzz
)

func (m mode) String() string {
	return [...]string{"plain", "invariants", "race", "kubernetes", "clouds", "dist", "fuzz"}[m]
}

// buildFlags has the flags of the go command for each mode.
var buildFlags = map[mode][]string{
	// Only test files have this constraint.
	plain: {"-tags=short"},
	// Package bubble says why simulations of stalled disks need a tag and a flag.
	invariants: {"-tags=invariants,stalls", "-ldflags=-checklinkname=0"},
	// With pebblegozstd, Pebble uses the same zstd as in releases even with cgo, and no test binary needs the C linker.
	race:       {"-tags=invariants,pebblegozstd", "-race"},
	kubernetes: {"-tags=enable_kubernetes_sd"},
	clouds:     {"-tags=all_sd"},
	dist:       {"-tags=dist"},
}

// goCommand returns a go command with the build settings of a mode.
func goCommand(dir string, m mode, verb string, args ...string) *exec.Cmd {
	cmd := exec.Command("go", slices.Concat([]string{verb}, buildFlags[m], args)...)
	cmd.Dir = dir
	cmd.Stderr = os.Stderr

	cgo := "CGO_ENABLED=0"
	if m == race {
		cgo = "CGO_ENABLED=1"
	}
	// By default, every process under the race detector sleeps for a second before it exits.
	cmd.Env = append(cmd.Environ(), cgo, "BAROGRAPH_TEST_RACE=", strings.TrimSpace("GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE")))
	cmd.Env = append(cmd.Env, "BAROGRAPH_TEST_LONG=1") // see testenv.Long
	// With -trimpath, all checkouts share Go's build cache. As a variable it also applies to the programs that tests build.
	cmd.Env = append(cmd.Env, strings.TrimSpace("GOFLAGS=-trimpath "+os.Getenv("GOFLAGS")))
	return cmd
}
