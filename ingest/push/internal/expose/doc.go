// Package expose shows snapshots of pushed groups as a Pushgateway does, in the text format and in JSON.
//
// A response may have millions of series, whose text takes far more memory than the node needs to keep them. And the text format
// wants all samples of a family together, although they are in many groups on many nodes. So a response is sorted and compressed
// in pieces, and only these are kept until it is written:
//
//	snapshots, texts of other nodes ──► Text: runs, each sorted by family, in a Spool ──► merge ──► client
//
// Nothing here refers to a live group, so a slow client holds up no push. All memory is accounted for before the first byte is
// written. No type is safe for concurrent use.
package expose
