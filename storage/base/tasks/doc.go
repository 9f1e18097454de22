// Package tasks divides the work of a query among the idle workers of a node, which the querier owns.
//
// A task that runs beside others has the label "task" in CPU profiles. Its value is the path from the query's own goroutine:
//
//	/slice 2/share 0/piece 1
//
// Each element has a kind of task and a lane. The lanes of one kind run concurrently, and lane 0 is the caller's goroutine. From
// these labels, "bench cores" computes the longest chain of a query's tasks.
package tasks
