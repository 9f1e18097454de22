// Package site keeps one primary among the sites of a region, and switches between them without losing writes.
//
// Every node asks the URLs of barograph.follow for the Status of their sites. The Raft leader compares these with its own
// standby.Site, and commits one step at a time (decide.go). A site learns everything by asking, so no request can change its role.
// Nodes restart when the role changes, which also stops all of their writes. Duties says what a node does in each role.
//
// # Terms
//
// Each promotion takes a higher term than any that its site has seen, and cluster IDs break ties. A primary yields only to a site
// with a higher term that is a primary or is taking over. Nobody yields to a drill. A node asks before it first accepts writes,
// but waits only for seconds, so there are two primaries for as long as the one with the lower term cannot reach the other.
//
// # A planned switch
//
//	standby                                          primary
//	catching up: polls every second
//	taking over, with the next term ───────────────► handing over: restarts read-only
//	polls for the last time         ◄─────────────── all nodes are read-only
//	primary: restarts               ───────────────► standby
//
// The standby gives up if the primary vanishes while it catches up, or does not hand over. The primary resumes with its old term
// if the standby gives up or vanishes. A standby that loses the primary while it is taking over goes on, as in a failover.
//
// # Two histories
//
// A site keeps its cursor on the other one whatever its role. A promotion records a standby.Fork, from which the other site takes
// its cursor, so that neither has to compare its whole history. When a former primary has become a standby:
//
//	the primary   applies its deletions, merges its groups and silences, and reads what it lacks (fetch.go)
//	the standby   removes its samples that conflict with the primary's, and then follows (reconcile.go)
//
// Package merge decides which samples survive, with the same result at both sites, so neither waits for the other. The standby
// keeps its own groups until the primary has them. Afterwards all standbys reconcile once more, since they may have copied samples
// that the primary has replaced. Every step can be repeated after a crash.
//
// # Two active sites
//
// With mode: active, both sites work all the time, and their roles change without a restart (active.go). The primary has the rule API,
// backups and outgoing remote write, and notifies first. The leader of each site runs two loops:
//
//	share.go   every ten seconds: the other site's silences and deletions, and on the secondary its rule groups
//	fill.go    after an outage: the samples of that time (holes.go), beginning with the values of pushed groups (prime.go);
//	           at a new site: the history, of which downsampled months come in pages (month.go); after a time without the
//	           link, or with refused writes: the gaps of its series (gaps.go, refusals.go)
//
// Nothing else crosses the link, and no write or query waits for it. Rules that read a hole are left to the other site only while
// that has their time, evaluates rules and notifies (coverage.go).
//
// A primary that has resigned keeps its rule groups until
// its successor has taken over their changes, as above, but no samples are merged.
package site
