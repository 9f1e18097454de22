// Package group has the state of one pushed group, and decides what is stored for it. It does no I/O, and reads no clock.
//
// # States
//
//	New ──► Listed ── Load, or a push that covers the list ──► Open ── Close ──► Gone
//	 │                                                         │  ▲
//	 └─ without a list: Open           pushes are alike, or end ▼  │ anything else
//	                                                           Packed
//
//	Listed  Only its saved list of series is known. Their labels and values are in storage.
//	Open    It has a member for each series.
//	Packed  It has columns instead, about 60 bytes for each series. No series has an end, and all have the same timestamp.
//	Gone    It was removed from its gateway. A new Group may have its key.
//
// Three conditions are independent of the state:
//
//	outdated     Storage or the saved list may differ from what it has. Nothing is repeated or ended until it is loaded or covered.
//	unconfirmed  A push has failed, but some replicas may have it. It is stored again before the next repeat.
//	unsaved      Its list has changed since it was saved.
//
// # Members, shapes and patterns
//
// A member is a series as it is stored. A shape says which member each sample of a text belongs to; each process that pushes
// to the group has its own. The pattern of a text is a hash of all but its values, and finds its shape without parsing:
//
//	Scan ──► Read ──► Stage ──► Claim ──► AddPush, and the caller stores ──► Commit ──► List, and the caller saves ──► Acknowledge
//	          ├─ a known pattern: its shape
//	          ├─ known series: parse, then their shape
//	          └─ otherwise: parse, check, and make a shape
//
// Several pushes may be staged, and are then committed together. A push of known series takes time in proportion to its own size.
// Only a change of the list takes time in proportion to the group.
//
// # Invariants
//
//   - Until Commit, a push changes no value, end or time. Stage only adds members without a timestamp, and learns their process.
//   - No two members, of the group or of its shapes, have the same stored labels. A shape may have members that the group lacks,
//     since its push has failed, or a load has not found them. They join again when it is next staged.
//   - Timestamps rise, unless the clock is set back by more than an interval. Only repeats lie on the grid of the Schedule.
//   - A series that continues gets a sample at least every two intervals, whatever else is pushed to its group.
//   - The series that a loaded group holds in Overlaps are those that stay in its list.
//   - All members are in the group's scope, both as they were pushed and as they are stored.
//
// # Concurrency
//
// One goroutine at a time may use a Group, except for Knows and its exported fields. A View never changes. Overlaps has a lock
// of its own, under which no other is taken.
package group
