// Package ruler evaluates recording and alerting rules on time, even when nodes fail, and sends alerts to Alertmanagers. The
// rule groups, the progress of their evaluation and the state of each alert are replicated by Raft (package ledger).
// Everything else may be lost at any moment.
//
//	rule files, rule API ──► ledger: groups             who evaluates what: assignments
//	                            │                                    ▲
//	                            │ this node's groups                 │ the leader: assign.Next
//	                            ▼                                    │
//	     for each timestamp:  Query ─► samples ─► Append      members, measured costs
//	                            │
//	                            └─► alert.Step ─► changes ─► Propose ─► committed ─► notify
//
// Each group on a node has a runner, which decides when to evaluate (runner.go). evaluation.go describes one evaluation and its modes,
// and commit.go how it reaches the ledger. The rest of the node is behind the interfaces Queries, Limits, Cluster and Sites.
//
// # Timestamps
//
// A group is evaluated at k × interval + offset. The offset is a hash of its key, so that groups are spread over the
// interval and all nodes compute the same timestamps. So an evaluation that is repeated by another node writes exactly the
// same samples.
//
// # No missed evaluations
//
// The leader assigns the groups of a dead node as soon as it learns of the death, or is elected (lead.go).
// The ledger has the last evaluated timestamp of each group, and its node continues from there: the next node makes up for
// the evaluations that a dead node missed, up to Options.CatchUp. A group that takes longer than its interval for some
// minutes in a row skips the timestamps that passed meanwhile, which is counted, and does not delay cheap groups (turns.go).
//
// # Owners
//
// A group that a scoped user has stored belongs to that user. Each evaluation looks up the owner's current scope, and passes
// the user in the context of its queries and writes. Results and alerts get the scope's labels, and a rule whose result is
// outside the scope fails (owner.go). If the owner may no longer run rules, the group's timestamps are committed as paused
// without being evaluated, so that they are not made up for later. Rules of different owners are never the same rule.
//
// # Global groups
//
// A global group (rules.Mode) evaluates its expressions and the queries of its templates over all regions, with
// Queries.QueryGlobal. Its results are stored in this cluster, and all reads of them, such as for stale markers and restored
// alerts, are local. Global groups have their own turns, and their alerts are repeated during a long evaluation (global.go). A
// missing region makes a rule fail, together with the global rules that read its results. A local rule that selects on
// the region label gets a warning (regionlabel.go).
//
// # Moved rules
//
// A rule that moves to another group or file or to the rule API, or whose group is renamed, is still the same rule if its
// name, labels and expression are: its alerts continue there (statetransfer.go), and a new group continues after the last timestamp.
// The series of a removed rule are marked stale by the leader two intervals after their last sample (removed.go). If a
// new rule has its name, as after a change of its labels, they end with the first evaluation of that rule (replaced.go).
// A new group with such a recording rule also continues after the last timestamp of the removed one.
//
// # Alerts of a former Prometheus
//
// A pending alert of a new group takes an earlier start from imported samples of ALERTS_FOR_STATE (forstate.go).
//
// # Promotion and restore
//
// A promoted standby (Options.Takeover) inherits the alerts of its former primary, and then proceeds as after an outage
// (takeover.go). After a split brain, it backfills the seconds that neither site has evaluated (backfill.go). In a group that is restored
// from a backup (restore.go), the first evaluation continues the alerts that it finds, from their samples of ALERTS_FOR_STATE at the
// time of the backup.
//
// # No duplicate and no false alerts
//
// A change of an alert's state is committed by Raft before it is acted on. Each assignment of a group has a lease number,
// which fences its node's proposals: the ledger rejects those of a former node, so that its alerts are not sent. A new
// node sends firing and recently resolved alerts once more, since the previous one may have died between commit and
// sending. Alertmanager deduplicates them.
//
// A failed evaluation changes nothing; an incomplete query is a failure too. An evaluation whose samples can't be written
// still changes alerts: their state is in the ledger, and ALERTS only reports it. If the ledger has no room for all changes,
// some alerts wait or are left out (commit.go), and the rest is committed. A storm leaves room for the alerts of other rules.
//
// # Dry runs
//
// A DryRun takes the results of an expression through the same templates, scope and state machine as an evaluation, without
// side effects. Package backtest uses it.
//
// # Late samples
//
// Senders buffer samples for some seconds. So the evaluation for a timestamp starts 8 s later, less the group's
// query_offset. It queries and writes at the timestamp itself, so that the result does not depend on when it runs. A local
// group does not wait if nothing has arrived from outside for ten minutes. Package arrival tracks what arrives.
//
// # After an outage
//
// While no node can ingest samples, senders buffer them. After such an outage evaluation waits until they have arrived. Then
// recording rules are evaluated for the time of the outage, and alerting rules only from its end on: see outage.go. After an
// outage of more than a minute an alert whose series is missing keeps its state for Options.Grace. So it does while, and after, its
// group can't write for that long (unwritable.go).
//
// Senders may stay behind for much longer. For as long as their backlog gains on the present, no alert resolves, and recording
// rules are deferred without losing a timestamp. Alerting rules that missing series cannot trigger are evaluated meanwhile: see
// backlog.go. The same applies once some shards have had no write quorum for 30 seconds (partialoutage.go).
//
// Alerting rules that read lost samples are held in the same way, until the loss is announced or for five minutes (results.go).
//
// An active site copies the time of a long outage from the other site, including the results of rules. Meanwhile it leaves the
// rules that read this time to that site (othersite.go), and afterwards it backfills what is still missing (backfill.go).
package ruler
