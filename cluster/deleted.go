package cluster

import (
	"encoding/binary"

	"github.com/barograph-db/barograph/cluster/placement"
)

const (
	deletedKey = "deleted"
	cleanedKey = "cleaned"
)

// PublishDeleted publishes up to which number this node has carried out deletions.
func (c *Cluster) PublishDeleted(number uint64) error {
	var value []byte
	if number > 0 {
		value = binary.AppendUvarint(nil, number)
	}
	return c.pool.Publish(deletedKey, value)
}

// Deleted returns up to which number each node has carried out deletions, and 0 if that is unknown.
func (c *Cluster) Deleted() map[placement.NodeID]uint64 { return c.numbers(deletedKey) }

// PublishCleaned publishes up to which deletion this node has finished the requests to clean tombstones.
func (c *Cluster) PublishCleaned(number uint64) error {
	return c.pool.Publish(cleanedKey, binary.AppendUvarint(nil, number))
}

// Cleaned returns what nodes have passed to PublishCleaned.
func (c *Cluster) Cleaned() map[placement.NodeID]uint64 { return c.numbers(cleanedKey) }

// numbers returns the number that each node has published under a key.
func (c *Cluster) numbers(key string) map[placement.NodeID]uint64 {
	all := map[placement.NodeID]uint64{}
	for _, f := range c.pool.Entries(key) {
		if n, size := binary.Uvarint(f.Value); size > 0 && size == len(f.Value) {
			all[f.Node] = n
		}
	}
	return all
}
