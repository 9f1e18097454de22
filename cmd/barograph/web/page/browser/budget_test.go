package browser

import (
	"flag"
	"testing"
	"time"
)

var budgets = flag.Bool("budgets", false, "fail if the page exceeds a budget of time; this needs an idle machine")

// A budget is the time that something may take. Times depend on the machine and its other load, so they are only compared with
// their budgets by `make page-bench`.
type budget struct {
	what string
	most time.Duration
}

// exceeded reports whether budgets count, and this one is exceeded.
func (b budget) exceeded(took time.Duration) bool { return *budgets && took >= b.most }

// report logs a time, and fails the test if it exceeds the budget.
func (b budget) report(t *testing.T, took time.Duration) {
	t.Helper()
	t.Logf("%s: %s of %s", b.what, took.Round(time.Millisecond), b.most)
	if b.exceeded(took) {
		t.Errorf("%s is over its budget", b.what)
	}
}

// millis converts a time that the browser has measured.
func millis(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }
