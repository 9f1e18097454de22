package problems

import (
	"fmt"
	"time"
)

const samplesLost = "samples-lost"

// losses adds that samples may have been lost with removed nodes.
func (l *list) losses() {
	if l.Lost.Shards == nil {
		return
	}
	before := time.UnixMilli(l.Lost.Before).UTC()
	l.add(Problem{
		ID: samplesLost,
		Text: fmt.Sprintf("A node that was removed may have had the last copy of some samples in %s. Queries for times before %s have a warning.",
			l.some(l.Lost.Shards.Len()), timeText(before)),
		Mend:    l.throughAdmin("Restore a backup, or import the node's data directory if it still exists. Then end the warnings"),
		Command: l.clusterCommand("acknowledge-loss"),
	})
}
