// Package share distributes work that only one node of a cluster should do: scraping a target, or storing a group of pushed
// metrics. There is no coordinator. Every node computes the owner with the same pure function of shared data:
//
//	public labels ── hash ──> key ─┐
//	living nodes, weights ─────────┴─ Owner: the node with the least  -log2(hash(key, node)) / weight
//
// This is weighted rendezvous hashing. Each node gets a share of the keys according to its weight. A new node takes over
// keys and moves none between others; the keys of a removed node are distributed over all. The function must be the same in
// all versions.
//
// # Handover without gaps
//
// Nodes learn of a change at different times, so for a moment they disagree. Scraping a target twice does no harm, since its
// samples have the same timestamps on every node; not scraping it would leave a gap. So the old owner of a key continues for
// Keep:
//
//	new node   ──────────┤ ready, told by gossip: scrapes
//	                     ├── heard ──┐
//	old owner  ──────────┴───────────┴── Keep ──┤ stops
//
// A node that shuts down announces it first, and continues until the others know (Sharing.UntilHandover). When a node dies,
// other nodes take over only after gossip has detected it, which takes up to 4 s. A node that can't store samples announces
// the same as one that shuts down, for as long as a fit node takes its work (unfit.go).
//
// Groups of pushed metrics are different: only the owner assigns timestamps, so that they never go back. Pushes are
// forwarded to the node that Owner returns. So each node publishes which nodes it sees, and a new node leaves groups to the
// others until each of them sees it (Keepers). Repeated samples wait until all nodes have agreed for Pause, and are then
// stored with the timestamps at which they were due. Gossip may be late, so before each round of repeats a node also asks
// the others directly (Fence).
//
// # Readiness for a job
//
// A node must not take a share of targets that it does not know, so each job has its own set of nodes (Targets). Each node
// publishes the state of all its service discoveries. If any node has found targets of a job, a node is ready for that job
// when it has found some too, and has an answer from every discovery in which any node has. So a node that restarts while a
// discovery is down leaves that job to the others, however long it takes, and scrapes its share of the other jobs. A
// discovery that has found nothing on any node delays nobody. If no node is ready, each scrapes all the targets of the job
// that it knows.
//
// # Zones
//
// For a target with the label __zone__, the job's scrapers in that zone outrank all others. The hash decides among them or,
// if there are none, among the rest. Since that is still one order of the nodes for each target, handovers work as above.
//
// # Limiting the nodes that scrape
//
// Service discovery may be expensive for others, such as the Kubernetes API. Scrapers selects the nodes that run it for a job if their
// number is limited: the first ones when sorted by the same hash. A node that is not ready yet does not replace another.
//
// # Concurrency
//
// Sharing connects these functions to the cluster, and is safe for concurrent use. Everything but Sharing, Fence and Pauses is
// pure. Shares and Targets are immutable and safe for concurrent use.
package share
