// Package push takes the place of a Pushgateway: jobs that do not live long enough to be scraped push what they would expose, and it is
// stored as if somebody had scraped it ever since.
//
//	PUT /metrics/job/backup ──► group ──► ingest.Appender      at once, under the time at which it came
//	                              │
//	                              └─ idle for an interval: the same values again, each interval, until it is replaced, deleted or too old
//
// This package does the I/O and the waiting. The decisions are in its internal packages, which import each other only in this order:
//
//	check    whether a body is acceptable
//	group    the states of a group, its members, shapes and overlaps, and what is stored for it
//	expose   responses that show snapshots of groups
//	forward  how a push reaches the owner of its group; it imports none of the others
//
// # What a push makes of its group
//
//	series of the push                    continue
//	those it leaves out of its process    end at once
//	those it leaves out of other pushes   end one interval later, unless they are pushed until then
//	... once one is back                  several processes share the group, and such series end after two intervals
//	a group that is deleted               ends at once
//
// Pushes are of one process if they have a series in common. A push is refused if it would add a series of another group.
//
// PUT leaves out all others, POST those of the metrics that it has. A series ends with a stale marker; a value under the same timestamp beats it.
//
// # The path of a push
//
//	scan ──► queue of the group ──► admission gate ──► stage ──► store ──► commit ──► save the list ──► respond
//	                                └ only with an unknown pattern
//
// The queue (queue.go) has the pushes and deletions of a group in the order of their arrival, in which they take effect. A push that
// waits at the gate does not hold its group, and is admitted at once if a request behind it need not wait. Whichever goroutine holds
// the group stores all pushes that are ready (push.go), with one write of the list. The list is saved after the samples, so it never
// describes a push that has failed. The samples of different groups share a write too (batcher.go).
//
// # After a restart
//
// A list of each group's series is on disk (package grouping), written when the set changes, before the push that changes it is answered.
// Their labels and values are read from storage (load.go) only when they are needed. A push that has all listed series needs none of
// them, and Run gives each group an interval to get such a push.
//
// # In a cluster
//
// Cluster forwards each push to the owner of its group (package share), and has Raft replicate the lists of series.
//
// Any node may accept a push or a DELETE while owners change, so what a node has in memory may be outdated. Run repeats and
// ends nothing before Options.Confirm has confirmed the node's groups. If another node may have changed them, a new epoch begins, in
// which all groups are outdated until they are loaded or covered, as after a restart. So is a group whose push has missed its quorum.
// A node replaces only a list that it has read (save.go). Groups of different owners that have the same series agree on which of
// them repeats it (contests.go). If relabeling has merged it, each takes over its newest value before a repeat instead (merged.go).
//
// # Labels
//
// Series are stored as a Prometheus would store them that scrapes the push port. If the configuration has such a job, its target's labels and its
// relabeling apply (group.View). PortTarget finds that job, and saves its target with the lists so that it applies on all nodes and after restarts.
//
// GET /metrics of the push port shows the timestamps under which samples are stored only on request. A Prometheus that asks for them,
// and writes the same labels back here, changes nothing.
//
// # Users with a scope
//
// The forced labels of a scope join the grouping key before the owner is chosen, so equal URLs of two users name different
// groups. A user may push to, delete or list a group only if all of its series are in the scope.
//
// A group has the scope of its last push, which is saved with its list. So after any restart or change of the view, the group
// is still repeated within that scope, without the user's configuration. quota.go keeps one scope from using up the limits.
//
// # In backups, snapshots and standbys
//
// A catalog has only the lists (catalog.go). A standby saves them, and after its promotion loads the groups as after a restart.
// An import looks up the values at the time of the backup, which may be long ago, and stores them again under this view.
//
// Repeats lie on a grid of timestamps that pushes avoid. Package merge relies on that when two sites have both repeated a group,
// and pauses the repeats while it corrects them (pause.go).
//
// # Locks
//
// entry.turn is held while a group is used, also while its samples are stored, so that these come in the order of their timestamps.
// Run holds it for many groups at a time, and waits for none. failureTimes.turn is held while storage is read. All other locks are held
// only for moments. The order is:
//
//	entry.turn or Gateway.revision, then failureTimes.turn or quotas.mu, then Gateway.mu, then any one of the others
//
// The lock of groups.Merged is held while lists are read and Options.Mine is called.
package push
