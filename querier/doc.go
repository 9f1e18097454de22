// Package querier evaluates PromQL. It reads each series once, from the node that has it. Packages eval and partial
// evaluate what they support over columns of samples, and Prometheus' own engine evaluates the rest. Both use the same
// plans, limits and merging, and a test checks that their results are equal.
//
//	Engine.Instant, Engine.Range     text, times and limits of a query
//	  │  scan                        rejects text that is too expensive to parse
//	  │  scheduler                   limits running and waiting queries
//	  ▼
//	promql.Engine                    parses
//	  │  narrow                      copies matchers across joins
//	  │  eval                        evaluates the parts that it supports, over columns and on all cores
//	  ▼
//	promql.Engine                    evaluates the rest, if any; reads series through Queryable, with estimates
//	  │                              of the samples that downsampling has dropped (promql_downsampled.go)
//	  │
//	  ▼
//	plan ─► fanout ─► leaf           choose a node for each shard; ask the nodes; read this node's part
//	            │  └─► wire ─► leaf  read another node's part
//	            ▼
//	          merge                  one set of series for promql, or for Engine.Select
//
// A query that is only a range selector needs neither engine (raw_range.go).
//
// If possible, other nodes aggregate their own series: the request also goes through plan, fanout and leaf, and eval on
// the other node computes its part. Engine.decide chooses which nodes evaluate an expression, both for running queries and
// for plans that are only shown (query_plan.go). If gaps leave no single replica with all samples of a shard, one replica
// reads the others, merges their series and computes that part (peer_replica.go). Operands that need other nodes are
// evaluated concurrently (columns_operands.go), and long ranges in batches of series (package leaf).
//
// # Slices
//
// A large range query runs in slices of time, with one slot and one timeout (range_slices.go). Each slice is an
// ordinary range query, so other nodes and regions know nothing of slices. Package slicing chooses them from an estimate.
// Their results are joined like those of the cache, under the same conditions (range_steps.go). The result so far counts
// towards the limits on bytes and samples.
//
// # Coverage
//
// A reader names its policy (package storage/coverage): in QueryOptions for Instant and Range, which return Result.Coverage, and
// with coverage.Read around any other method. Without a policy, a read fails if any samples may be missing.
//
// # Limits
//
// Limits prevent a query from crashing the node. They are checked in this order:
//
//   - The text: its length, the depth of its syntax tree, and the size of its regular expressions. A linear scan checks them before
//     the parser, which is recursive, gets the text.
//   - The steps: points of a range query, and evaluation steps of its subqueries. They are computed from the parsed expression.
//   - The queue: a limited number of queries run, and a limited number wait.
//   - Series, bytes and samples while the query runs. Bytes are taken from the account of the query and from that of the node before
//     they are allocated, and released when the query ends. promql does not take its own memory from the account. So each series
//     also takes the memory that promql will need for it: the weight of its selector.
//     A query that lacks only memory that other requests hold releases everything, waits, and starts again (package scheduler).
//   - The memory of the process. If it runs short, the query that holds most is cancelled.
//   - The time, including the queue. The context is checked while series are selected, merged and read.
//
// Requests of other nodes (Engine.Server) have the same limits, but their own queue. Requests to merge replicas have
// another one, since they wait for requests in the first queue of other nodes, which never wait for any node.
//
// If a limit is exceeded, the error is a LimitError, with the limit and its configuration key.
//
// # Interruptions
//
// An evaluation whose context has ended fails, even if it has produced a result: in package eval for each operator, in query.exec for
// a query or one of its slices, and in package wire for a partial result. So only complete results are merged, joined or cached. A query
// that has outlasted the slot for small queries then starts again (execution.go).
//
// No loop may run for long without checking the context. promql does not check it between the steps of a range function, or while it
// sorts by labels, so these functions do that themselves (promql_interrupt.go).
//
// # Panics
//
// A panic fails only its query (package storage/base/panics). Each goroutine of a query recovers, and so does a function whose caller must
// still close a selection or wait for a goroutine. The execution then closes all its accounts. The error is final: no other replica is
// asked, no region is left out, and Passes is false.
//
// # Users
//
// The user of a request is in its context (package scope). A scope's matchers are added where series are read, and never to
// the expression, so that the parser, absent and info see the query as it was written:
//
//	labelQuerier.restrict      selections of promql, including those of info; series, label names and values, Newest
//	eval.Expr.Matchers         selections over columns, on this node and on those to which a part is pushed down
//	Exemplars, Cardinality     add them themselves; Metadata keeps the families that have series in the scope
//
// Other nodes and regions receive ordinary matchers, and know nothing of users. The result cache has the scope in its key.
// Errors, warnings and explanations name no nodes if the user has a scope (Conceal).
//
// Package scheduler divides the slots, the queues and the memory between users, and between the readers that share one. It has separate
// queues for rules, and lets equal range queries wait for each other, after which they use the cache.
//
// An operator sees what runs (Engine.Running), what was expensive (Engine.Expensive) and who fills the node (Engine.Congestion), and
// can stop it (Engine.End, Engine.SetBlocks).
//
// # Concurrency
//
// All exported methods of Engine may be called concurrently.
package querier
