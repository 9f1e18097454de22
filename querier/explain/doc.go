// Package explain says how a query was answered: what evaluated each part of its expression, which node read which
// shards, and how much work that was. All figures are measured while the query runs. A Plan says the same of a query
// that does not run, as far as that is known beforehand.
//
//	sum(rate(requests_total[5m])) / scalar(sort(up)) at 2026-01-02T03:00:00Z
//	answered by a in 2.31ms, of which 4µs in the queue
//
//	engine  sum(rate(requests_total[5m])) / scalar(sort(up))
//	nodes     sum(rate(requests_total[5m]))                   select | rate | sum, read 1, 1.69ms
//	engine    scalar(sort(up))
//	engine      sort(up)
//	engine        up                                          read 2
//
//	read 1: partial results of {__name__="requests_total"} from 2026-01-02T02:55:00.001Z to 2026-01-02T03:00:00Z at epoch 7
//	  a             shards 0-7 of 16
//	    a           answered after 598µs: 20 series, 400 samples, 1.08 KiB read, 0 B sent; waited 0s, worked 598µs
//	  b             shards 8-15 of 16
//	    b           failed after 63µs: connection refused
//	    c, instead  answered after 1.4ms: 21 series, 420 samples, 1.13 KiB read, 87 B sent; waited 4µs, worked 292µs
//	...
//	node  zone  asked  hedges  instead  failed  series  samples  read      sent   took    waited  worked
//	a           2      0       0        0       41      440      1.66 KiB  0 B    1.17ms  0s      864µs
//	...
//
// The first column says what evaluated an expression: Prometheus' engine; columns, which is package eval on the node
// that received the query; or nodes, which is package eval on each node over its own series. A read is a plan of
// package plan that was run. Below each of its parts are the nodes that were asked for it. The last table has the sums
// of all reads.
//
// A Trace collects this while the query runs. It is in the query's context. Trace.Read adds a read and returns a
// context for it, in which package fanout records its requests and their results. Nodes report their own work
// (leaf.Reading). Without a trace, all this costs only a look into the context.
//
// An explanation lists a limited number of reads and requests. The others are only in the sums.
//
// A Trace and everything that it returns may be used concurrently, and may be nil.
package explain
