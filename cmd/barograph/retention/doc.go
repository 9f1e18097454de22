// Package retention decides which general retention is in force on a node: the times and the size that apply to all series. Its
// rule is that leaving a setting out deletes nothing.
//
//	flags and file ───────┐
//	the record on disk ───┤
//	the age of the data ──┼─► decide ─► the next record ─► the storage, and all that calls Keeper.InForce
//	gossip, when joining ─┘        └──► Status ─► problems
//
// decide first finds the baseline, which is the retention that the data has been kept by. That is the record, or what release 0.4.0
// would apply, or the cluster's times. It then compares the settings with the baseline:
//
//	missing              the baseline stays
//	longer or larger     at once, also at a reload
//	a shorter time       at a start; after Delay if data would go, unless it is confirmed
//	a smaller size       at a start; if it lacks a unit or is drastically small, only when it is confirmed
//	overridden before    only when it is confirmed, since the setting that overrode it may just be missing
//
// The wait counts the time that the node runs, on the monotonic clock. So a crash or a wrong date can only make it longer.
//
// Nothing here is replicated, and release 0.4.0 ignores the files. docs/internals/formats/settings.md describes them.
//
// A node calls New, Configure, Open, Announce, Join, Run and Close in this order. Configure and the methods that read may be
// called at any time.
package retention
