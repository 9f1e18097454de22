// Package scheduler divides the query slots and the query memory of a node fairly between the requests that read.
//
//	Scheduler
//	  ├─ QueueSet     one for each kind of request: queries, lookups, reads and merges for other nodes
//	  │    └─ Queue   one each for clients, rules and cheap rule groups; it has a fixed number of slots
//	  │         └─ lane for each Consumer ─► reader ─► Tickets, running or waiting
//	  └─ Memory       one for the node, with a waitlist of the queries that have run out of it
//
// A Consumer is a user, or the rules of a user. A Reader is one of the people, dashboards or machines that share a user's
// credential. Resources are divided between consumers first, so more readers get their consumer no more.
//
// # Slots
//
// A request runs if its Queue has a slot for it, and otherwise waits. A free slot goes to the consumer with the fewest running
// requests, there to the reader with the fewest, and there to the oldest request. Those with equally many take turns. The last free
// slot only goes to a consumer that has no other, so that a user who floods the node delays nobody else. Clients without a user share
// one lane, to which that does not apply.
//
// Slots become free only when queries end, which can take minutes. So a Queue may set some aside for small queries. Nobody knows in
// advance which those are: any request that can start again may try. After SmallQueryTimeout it moves to a regular slot if one is free.
// Otherwise it is interrupted, and queues again for a regular slot.
//
// # Shares
//
// Waiting requests are limited in number and in the memory that they hold. Of these limits and of the Memory, a consumer may hold at
// most three times what then remains free. So there is always room for another consumer, without a fixed quota for any. If a consumer's
// share of a queue is full, the reader with the most requests loses its last one to a reader with fewer.
//
// # Equal queries
//
// A cacheable range query that finds an equal one in progress waits for that leader, and then uses the result cache. Followers count as
// waiting requests, but get no slots: they give their turns to the leader. If the leader is cancelled, one of them takes over.
//
// # Memory
//
// A request takes bytes from the Memory before it allocates them. Most requests fail if too few are free, but a Query can wait.
// Queries that waited while holding memory or a slot could block each other, so they release everything and start again.
//
// That alone would let them collide forever. So each one joins the waitlist, claims twice what it had reached, and starts when that much
// is free. A query that ranks behind it, on the list or not, cannot take what is claimed, and joins the list instead. The first query
// therefore gets about twice as far with each attempt. Cheap rule groups rank first, then other rules, and then clients, whose readers
// take turns. A claim is not held memory: it affects neither small queries nor requests that cannot wait, such as those of other nodes.
//
// Part of the memory is reserved for cheap rule groups.
//
// # Concurrency
//
// All methods may be called concurrently, except that one goroutine at a time puts a Query on the waitlist, waits with it and removes
// it. No lock of this package is taken while another is held. Taking and releasing memory needs no lock while the waitlist is empty.
// Request.Interrupt and Options.Reject are called under a lock, and must not block.
package scheduler
