package changes

import "github.com/barograph-db/barograph/storage/series"

// Survey is what the logs of all nodes of a cluster have since some stamps. ID identifies a node.
type Survey[ID comparable] struct {
	// Stamps are the present ones. A node that did not answer keeps its old one, so that it is asked for the same again.
	Stamps map[ID]Stamp
	// Spans are the times in which samples were added, in any order.
	Spans []series.Span
	// Rewritten are the times in which samples were removed or downsampled, in any order.
	Rewritten []series.Span
	// Complete says that every sample acknowledged since lies in Spans, or will do so once a node answers again.
	Complete bool
	// Restarted says that a node no longer knows its changes: it has restarted with a volatile journal, or lost data.
	Restarted bool
	// Postponed says that some shard has too few replicas that responded, so that its changes may be reported later.
	Postponed bool
	// Unanswered are the nodes that did not respond, including those that are known to be dead and were not asked.
	Unanswered []ID
}
