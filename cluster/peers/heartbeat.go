package peers

import (
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Heartbeat is the last status that another node has sent on a stream of writes.
type Heartbeat struct {
	Node placement.NodeID
	// At is when it was received or, for a response, when it was requested. Nothing is received from a stream that waits for
	// the store.
	At time.Time
	// Behind is set if the other node has hints for this one.
	Behind bool
	// Epoch is the epoch of the placement with which the other node writes.
	Epoch uint64
	// Goodbye is set if the other node has shut down cleanly with an empty outbox, and has not connected since. Such a
	// heartbeat outlasts its connection.
	Goodbye bool
	// Stopped lists the nodes whose last message to the other node was a goodbye. It is read-only.
	Stopped []placement.NodeID
}
