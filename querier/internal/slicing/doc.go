// Package slicing decides how a long range query is divided into slices of time. Package querier evaluates one slice after the
// other, so that the memory of a query does not depend on its range.
//
//	UTC days  |       |       |       |       |       |       |       |       |
//	steps         · · · · · · · · · · · · · · · · · · · · · · · · · · · · · ·
//	slices        └─────────────────┘ └─────────────────────┘ └─────────────┘
//
// Analyse finds out whether an expression can be sliced, and a Cutter chooses the slices. Neither reads any data.
//
// # The size of a slice
//
// A slice ends before a midnight, where parts end too. It has at least two steps, since PromQL treats a single one as an instant
// query. It is several times as long as the longest range that one step reads, since neighbouring slices both read that range.
//
// Within these bounds, a slice grows until the estimate of its series, labels and chunks reaches Sizes.Bytes. An estimate can
// be too low, so a slice that exceeds a limit is tried again with half its length.
package slicing
