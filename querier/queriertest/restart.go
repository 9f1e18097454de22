package queriertest

import (
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// Restart makes the history of a node unconfirmed in the views of some nodes. No query may be running.
func (c *Cluster) Restart(node int, viewers ...int) {
	for _, viewer := range viewers {
		c.private[viewer] = append(c.private[viewer], placement.Gap{Node: nodeID(node), Span: series.Always(), Kind: placement.Unconfirmed})
	}
}
