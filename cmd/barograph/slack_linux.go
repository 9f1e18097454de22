package main

import (
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// usualSlack is the kernel's default. Another value was set by the user.
	usualSlack = 50 * time.Microsecond
	// nodeSlack is that of a node.
	nodeSlack = 5 * time.Millisecond
	// slackened is set in the environment once the process has executed itself again, so that it does so only once.
	slackened = "BAROGRAPH_SLACKENED"
)

// slacken lets the kernel wake the node's threads up to 5 ms late, so that one wake-up can serve several timers. The Go
// runtime's monitor sleeps for 20 µs at a time while a node is neither idle nor busy. With the default slack that takes
// a sixth of the CPU time of a cluster's write path (docs/internals/decisions/0015).
//
// A thread inherits the slack of the thread that created it, and the monitor starts before any code of this program. So
// the program executes itself again in the same process, which keeps its slack. If that fails, the node runs with the
// default.
func slacken() {
	if _, done := os.LookupEnv(slackened); done {
		_ = os.Unsetenv(slackened)
		return
	}
	runtime.LockOSThread() // This thread's slack is inherited.
	defer runtime.UnlockOSThread()
	if slack() != usualSlack || unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(nodeSlack), 0, 0, 0) != nil || slack() != nodeSlack {
		return
	}
	if path, err := os.Executable(); err == nil {
		_ = syscall.Exec(path, os.Args, slices.Concat(os.Environ(), []string{slackened + "=1"}))
	}
}

// slack returns the slack of the calling thread, 0 if it is unknown.
func slack() time.Duration {
	ns, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil {
		return 0
	}
	return time.Duration(ns)
}
