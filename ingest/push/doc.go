// Package push takes the place of a Pushgateway: jobs that do not live long enough to be scraped push what they would expose, and it is
// stored as if somebody had scraped it ever since.
//
//	PUT /metrics/job/backup ──► group ──► exposition ──► ingest.Appender      at once, under the time at which it came
//	                              │
//	                              └─ idle for an interval: the same values again, each interval, until it is replaced, deleted or too old
//
// # What a push makes of its group
//
//	series of the push       go on
//	series it leaves out     end one interval later, unless they are pushed until then: so several processes may share a group
//	a group that is deleted  ends at once
//
// PUT leaves out all others, POST those of the metrics that it has. A series ends with a stale marker; a value under the same timestamp beats it.
//
// # What is refused
//
// What a Pushgateway refuses (check.go asks the same libraries), but for one thing: metrics need only fit those of their own group, so that
// nobody's push can keep others from pushing. These libraries cost more than all the rest. So a text whose series are those of one that
// passed is not checked again (reading.go), and they see nothing of a new one that is certainly right (outline.go).
//
// # Pushes that are alike
//
// Most pushes differ from the one before in their values alone. Their group is packed (packed.go): no more is kept than it takes to tell that a push
// is like the last, to read its values, and to store them. All else is compressed until the group is opened, for a push that differs or for
// who asks what there is. All other pushes take turns (parsegate.go).
//
// Samples are written to storage together with those of other pushes (batcher.go): while many come, each waits up to 50 ms for others to share a
// sync of the disk.
//
// # Labels
//
// Series are stored as a Prometheus would store them that scrapes the push port. If the configuration has such a job, its target's labels and its
// relabelling apply (view). GET /metrics of the push port shows what was pushed, under the timestamps under which it is stored: who
// scrapes it and writes the same labels here changes nothing.
// PortTarget finds that job, and saves its target with the lists so that it applies on all nodes and after restarts.
//
// # A series in several groups
//
// Only the group that pushed such a series last repeats it, and it ends with its last group (overlap.go). A node knows
// this only of its own groups.
//
// # Users with a scope
//
// The forced labels of a scope join the grouping key before the owner is chosen, so equal URLs of two users name different
// groups. A user may push to, delete or list a group only if all of its series are in the scope (scope.go).
//
// A group has the scope of its last push, which is saved with its list. So after any restart or change of the view, the group
// is still repeated within that scope, without the user's configuration. quota.go keeps one scope from using up the limits.
//
// # In a cluster
//
// Cluster forwards each push to the owner of its group (package share), and has Raft replicate the lists of series.
//
// Any node may accept a push or a DELETE while owners change, so what a node has in memory may be outdated. Run repeats and
// ends nothing before Options.Confirm has confirmed the node's groups. If another node may have changed them, they are
// reloaded from storage, as after a restart. So is a group whose push has missed its quorum (unconfirmed.go).
//
// # After a restart
//
// A list of each group's series is on disk (groups.Lists), written when the set changes, before the push that changes it is answered. Their values and
// labels are read from storage (restore.go) when the group is next due or pushed.
//
// # In backups, snapshots and standbys
//
// A catalog has only the lists (catalog.go). A standby saves them, and after its promotion loads the groups as after a restart.
// An import looks up the values at the time of the backup, which may be long ago, and stores them again under this view.
//
// Repeats lie on a grid of timestamps that pushes avoid. Package merge relies on that when two sites have both repeated a group,
// and pauses the repeats while it corrects them (pause.go).
//
// # Who holds what
//
// Gateway.mu guards which groups there are, due.mu when they are looked at; both are held for moments. group.turn is held while samples of
// the group are stored, so that these come in the order of their timestamps; Run holds it of many groups at one time, and takes
// none that is held. Order: group.turn, then the parseGate, then Gateway.mu, then due.mu or overlaps.mu.
package push
