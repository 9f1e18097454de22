// Package completeness says what each replica lacks, and which decisions that affects.
//
// Several packages detect missing samples, each for a different cause. Their findings meet in a State:
//
//	gaps, outbox, repair of all nodes ── gossip ──► Published ─┐
//	horizon, deletions, the detector of losses,                ├──► State ── table ──► queries, drops, moves, repair, probes
//	forwarding, and this node's latest gaps ──────► Sources ───┘
//
// Each gap of a State has a Cause. A Decision never inspects the fields of a gap to tell whether it counts: the table in policy.go
// says that for every pair of the two. A new cause therefore needs an entry for each decision, and a test checks that.
//
// A State is immutable, and nothing here is stored or sent to other nodes.
package completeness
