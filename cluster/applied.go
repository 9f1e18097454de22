package cluster

// Applied returns the index of the last Raft entry that this node has applied to its states.
func (c *Cluster) Applied() uint64 { return c.group.Applied() }
