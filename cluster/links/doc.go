// Package links finds the pairs of nodes that gossip, but can't make RPCs to each other, and decides which of them should leave their
// work to the others.
//
//	a dial fails, or a link is lost ──► probes ──► fail for brokenAfter ──► the link is broken: gossip
//	another node reports a link     ──► probes of both its ends                      │
//	                                    succeed for healTime ──► it is forgotten     ▼
//	                                                        each node: Yielding, from all reports
//
// A healthy cluster sends no probes. A probe is a new connection with large packets in both directions (rpc.Transport.Probe). It
// fails only if the network is to blame: neither a refusal counts, nor a timeout while gossip is delayed too, as under overload.
//
// # Who yields
//
// The nodes that remain must all reach each other, and be able to run the cluster. So the node with the most broken links yields,
// and then the next, until no link is left. If too few nodes would remain, none yields. Of the two ends of a single link, only one
// does. That takes a little longer, since it may be the first report about a node that nobody reaches.
//
// Each node decides for itself, from gossip, so no RPC to it is needed.
//
// docs/internals/formats/gossip.md has the encoding of a report. All methods but Run may be called concurrently.
package links
