// Package assign decides which node evaluates which rule group. It is pure.
//
// A node keeps its groups as long as it can evaluate them, so that groups rarely change nodes: each change sends alerts
// once more. Unassigned groups go to one node while one node can carry all, at first the leader. Beyond that they are
// spread by the cost of their evaluations. An overloaded node gives up groups to even out the load.
package assign
