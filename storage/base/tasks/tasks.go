package tasks

import (
	"context"
	"runtime/pprof"
	"strconv"
)

// Pool runs tasks concurrently, as far as it has idle workers.
type Pool interface {
	// Count returns into how many tasks of at least minItems some items should be divided now. It is at least 1.
	Count(items, minItems int) int
	// Run calls do for the tasks 0 to n-1, and returns the first error once all calls have returned.
	Run(kind string, n int, do func(task int) error) error
}

// Count is pool.Count for a pool that may be nil.
func Count(pool Pool, items, minItems int) int {
	if pool == nil {
		return 1
	}
	return pool.Count(items, minItems)
}

// Run is pool.Run for a result of Count. A single task needs no pool.
func Run(pool Pool, kind string, n int, do func(task int) error) error {
	if n == 1 {
		return do(0)
	}
	return pool.Run(kind, n, do)
}

// Share returns the items of one of n tasks. Appending to them does not overwrite those of the next task.
func Share[T any](items []T, task, n int) []T {
	from, to := task*len(items)/n, (task+1)*len(items)/n
	return items[from:to:to]
}

// ProfileLabel is the name of the label in profiles.
const ProfileLabel = "task"

// Do calls do as a task within that of the context.
func Do(ctx context.Context, kind string, lane int, do func(context.Context)) {
	parent, _ := pprof.Label(ctx, ProfileLabel)
	pprof.Do(ctx, pprof.Labels(ProfileLabel, parent+"/"+kind+" "+strconv.Itoa(lane)), do)
}
