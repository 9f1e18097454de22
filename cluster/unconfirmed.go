package cluster

import (
	"bytes"

	"github.com/barograph-db/barograph/cluster/placement"
)

// unconfirmedKey has the format of gapsKey.
const unconfirmedKey = "unconfirmed"

// PublishUnconfirmed publishes this node's gaps of the kind placement.Unconfirmed, and replaces those published before. Calls must
// not overlap.
func (c *Cluster) PublishUnconfirmed(gaps []placement.Gap) error {
	var value []byte
	if len(gaps) > 0 {
		value = appendGaps(nil, gaps)
	}

	// These gaps change far less often than the others, and each publication is broadcast.
	if last := c.lastUnconfirmed.Load(); last != nil && bytes.Equal(*last, value) {
		return nil
	}
	if err := c.pool.Publish(unconfirmedKey, value); err != nil {
		return err
	}
	c.lastUnconfirmed.Store(&value)
	return nil
}

// Unconfirmed returns what the other nodes have published with PublishUnconfirmed.
func (c *Cluster) Unconfirmed() []placement.Gap {
	var all []placement.Gap
	for _, entry := range c.pool.Entries(unconfirmedKey) {
		if entry.Node == c.Self() {
			continue
		}

		gaps, _ := decodeGaps(entry.Value) // A node refuses the queries that were planned without its gaps.
		for _, g := range gaps {
			g.Kind = placement.Unconfirmed
			all = append(all, g)
		}
	}
	return all
}
