package explain

// Names that replace those of nodes.
const (
	thisNode = "this node"
	allNodes = "all nodes"
)

// HideNodes removes everything about the cluster's nodes, except the sums of their work. x may be nil.
func (x *Explanation) HideNodes() {
	if x == nil {
		return
	}
	all := &Node{Name: allNodes}
	for _, n := range x.Nodes {
		all.addRequests(n)
	}
	x.Node, x.Nodes, x.Reads, x.MoreAsks = thisNode, []*Node{all}, withoutNodes(x.Reads), 0
}

// HideNodes removes everything about the cluster's nodes.
func (x *Plan) HideNodes() { x.Node, x.Reads = thisNode, withoutNodes(x.Reads) }

// withoutNodes returns copies of the reads that say what was read, but not from where.
func withoutNodes(reads []*Read) []*Read {
	out := make([]*Read, len(reads))
	for i, r := range reads {
		out[i] = &Read{Number: r.Number, What: r.What, Selector: r.Selector, Start: r.Start, End: r.End, Unused: r.Unused, Parts: []*Part{}}
	}
	return out
}
