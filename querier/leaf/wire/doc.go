// Package wire carries the requests of package leaf between nodes. Remote is the client's end, and is a leaf.Node.
// Server has the handlers of the other end. The streams themselves come from the caller, as Open and Conn.
//
//	Remote                                 Server
//	  │ request: selector, ...               │
//	  ├────────────────────────────────────► │ queues, compiles matchers, within this node's limits
//	  │                              batch   │ reads from its leaf
//	  │ ◄────────────────────────────────────┤
//	  │ Take, then keep              batch   │ waits if the client is behind: the stream has a window
//	  │ ◄────────────────────────────────────┤
//	  │                       end or failure │
//	  │ ◄────────────────────────────────────┘
//
// An answer ends with a message that has the number of its items and the node's work for it. A stream without that
// message was cut off, and the whole answer is an error. The client may close the stream at any time, which ends the
// handler's context.
//
// For a partial result, a node first computes everything within its own limits. Then it sends the groups in batches.
//
// A merge request is a request for a partial result that lists sources: replicas with shards and times. The node
// selects their series, merges them and computes the result. It is sent only when all nodes support it.
//
// A node that can't answer sends a leaf.Failure: the kind of the error, which is passed on to the user, and whether
// another replica may answer.
//
// A node answers only for shards of which it has a complete replica, by the placement that it knows. Each request has
// the epoch of the placement that it was planned by. If that is newer than the node's own, the node waits a little for
// it. If the node has no complete replica, it rejects the request with the epoch that it knows, and the client fetches
// that placement and plans again.
//
// # Messages
//
//	message   = kind u8 | body                       at most 128 KiB
//	            1 part      of a body that continues in the next message
//	            2 request   version u8 (3) | uvarint epoch | flags u8: 1 gaps, 2 of a rule, 4 cheap | selector... as the method has it
//	            3 batch     uvarint len(packed) or 0 | uvarint len(head) | head, packed by zstd or not | rows
//	            4 end       uvarint number of items in all batches | uvarint of each figure: series read, samples
//	                        and bytes of their chunks, µs in the queue, µs of work, and optionally the life and
//	                        count of the node's stamp. A node of another version may leave some out, or have more
//	            5 failure   kind u8 | flags u8: 1 ask another replica, 2 compute it yourself, 4 stale, 8 has a gap, 16 lost
//	                                acknowledged samples in it, 32 it is only unconfirmed
//	                                | [uvarint epoch of the node's placement] if stale | [varint mint | varint maxt] of the gap | text
//
// Remote.Changes and Remote.Writes are answered without queueing, since that takes less time than a turn. Requests of
// copies (Remote.Page and Remote.Extents) bypass the limits of queries too: the leaf.Pager has its own budget.
//
// # Requests
//
//	select    = selector
//	partial   = text expression | varint start | uvarint step | uvarint steps | uvarint lookback
//	          | per step u8 | selector | uvarint n | matchers...   expression: see package eval; n more selectors
//	merge     = uvarint n | (16 bytes node ID | gaps u8 | varint mint | varint maxt | shards)... | partial
//	page      = uvarint most bytes | selector, of which the times and shards are used
//	extents   = selector, of which the times and shards are used
//	names     = selector
//	values    = text name | selector
//	exemplars = varint mint | varint maxt | flags u8: 2 shards | [shards] | uvarint sets | matchers...
//	metadata  =
//	changes   = stamp                                            also the request and the answer of writes
//	stamp     = u64 life | uvarint count                         see package changes
//	cardinality = selector, of which the shards and the limit are used
//	count     = selector; if the node does not know this method, the client fetches the labels and counts them
//	selector  = varint mint | varint maxt | flags u8: 1 labels only, 2 shards, 4 bulk | uvarint limit | [shards] | matchers
//	shards    = bits u8 | a bit for each of 1<<bits shards, the lowest first
//	matchers  = uvarint n | (type u8: 0 = 1 != 2 =~ 3 !~ | text name | text value)...
//	text      = uvarint length | bytes
//
// # Batches
//
// The head is compressed by zstd. Series come in the order of their hashes: the labels of neighbours have little in
// common, but those of a whole batch have much. Chunks are compressed already, and are sent as they are stored. Series
// of one target share columns of timestamps (package chunk). A column is sent once in a stream, and later chunks refer
// to its number.
//
//	select    = head: [uvarint 0 | text widths] | uvarint rows | uvarint chunks | uvarint columns | (text column)... | labels...
//	            rows: (uvarint len(row)<<1 | more | row)...     more: the next row is of the same series
//	widths    = uvarint minutes...   of the windows of each Thinned chunk
//	labels    = text, the canonical labels of each series; a row that continues a series has none
//	partial   = head: uvarint series | uvarint samples | uvarint new samples | uvarint values
//	                | uvarint bytes of chunks | flags u8: 1 dropped labels, 2 they differ | text labels
//	                | uvarint n | (uvarint samples | uvarint new samples)... | uvarint n | (info u8 | uvarint place | text)...
//	            head: set, see package partial                       in each batch but the first
//	page      = head: uvarint prefix at which the page ends; further batches are those of select
//	extents   = head: uvarint n | (varint mint | varint maxt | uvarint bytes)...
//	strings   = head: uvarint n | (uvarint bytes shared with the one before | text of the rest)...   sorted
//	exemplars = head: uvarint n | (text labels | uvarint n | (varint t | f64 le | text labels)...)...
//	metadata  = head: uvarint n | (text metric | text type | text help | text unit)...
//	changes   = head: uvarint 1 | stamp | uvarint n | (varint mint | varint maxt)...
//	cardinality, count = head: uvarint 1 | text counts, see package cardinality
//
// Package chunk defines columns and rows; an empty row has no chunks. The receiver checks that labels are canonical and
// in the order of series.Compare. It checks the data of chunks only when it reads them.
package wire
