package cluster

// Names has the names that all nodes of a cluster share, sorted by kind. Nodes of other versions identify methods,
// states and entries only by these names.
type Names struct {
	Methods     []string // RPC methods that other nodes may call
	Connections []string // kinds of connections with another protocol than RPC
	States      []string // replicated with Raft
	GossipKeys  []string // published by this node
}

// Names returns the present names. It has all methods after Run was called, and an entry after it was first published.
func (c *Cluster) Names() Names {
	methods, connections := c.rpc.Names()
	return Names{
		Methods: methods, Connections: connections,
		States: c.group.States(), GossipKeys: c.pool.Published(),
	}
}
