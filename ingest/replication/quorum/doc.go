// Package quorum decides when a write has enough acknowledgements. It is pure.
//
// # Groups
//
// A frame has samples of many shards, and most of them have the same replicas. So a Table groups the shards of a placement
// by their replicas, once for each epoch. With three nodes and three replicas there is one group; with more nodes there is
// one for each set of replicas, and never more than shards.
//
//	group 0 (shards 0-84)     a b c
//	group 1 (shards 85-169)   a b d
//	group 2 (shards 170-255)  b c d +e    e fills
//
// # Quorums
//
// A group needs acknowledgements from a majority of its whole replicas. If they are in several zones and the majority is
// more than one, the acknowledgements must come from at least two zones, so that acknowledged samples survive the loss of a
// zone.
//
// While a replica fills, a write also needs a quorum of the future replicas: with the one that fills, and without the one
// that it replaces. So a replica may become whole at any moment, even during a write: acknowledged samples are on a quorum
// of both the old and the new replicas. Otherwise, if a and b acknowledged a write for a, b and c while d fills for a, only
// b of b, c and d would have it, and reading c and d would miss it.
//
//	a b c  +d for a     2 of a b c   and 2 of b c d
//	a b c  +d           2 of a b c   and 3 of a b c d
//	a      +b           a            and both
//
// If this requires acknowledgements of more nodes, a filling node that dies delays writes only until its death is detected:
// then the move is cancelled (placement.Next).
//
// A write is done when all its groups have a quorum. It is impossible once a group can't reach a quorum even if all
// remaining nodes acknowledge. Until then it is pending. Once a write is done or impossible, this does not change.
//
// A State tracks one write. It is reused for further writes without allocations. For each answer it checks the groups of
// that node, not all shards.
//
// A Table is safe for concurrent use, a State is not.
package quorum
