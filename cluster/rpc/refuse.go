package rpc

import (
	"fmt"

	"github.com/barograph-db/barograph/cluster/placement"
)

// refusal is the reason why a connection was refused. The numbers are part of the protocol.
type refusal byte

const (
	welcome        refusal = iota
	refusedVersion         // no common version
	refusedCluster         // the nodes belong to different clusters
	refusedSelf            // both nodes have the same ID
	refusedOther           // the caller has dialled another node
	refusedKind            // unknown kind of raw connection
	refusedLimit           // too many connections
	refusedTLS             // only one side uses TLS, or one does not trust the other
	numRefusals
)

var refusalNames = [numRefusals]string{"", "version", "cluster", "self", "other", "kind", "limit", "tls"}

// String returns the name that metrics use.
func (r refusal) String() string {
	if r < numRefusals {
		return refusalNames[r]
	}
	return "unknown"
}

// code returns the code of the caller's error. It is Refused if an operator must change something. For certificates it
// is not, since the nodes may get them one after the other.
func (r refusal) code() Code {
	if r == refusedLimit || r == refusedTLS {
		return Unavailable
	}
	return Refused
}

// judgeHello decides whether self accepts a caller, and returns the reason if not.
func judgeHello(self *Identity, own Versions, h *hello) (refusal, string) {
	switch {
	case own.Common(h.speaks) == 0:
		return refusedVersion, fmt.Sprintf("it speaks %s of the protocol (software %s), and the caller %s: upgrade the older one first to a release that speaks both",
			own, self.Software, h.speaks)
	case h.from.Cluster != self.Cluster:
		return refusedCluster, fmt.Sprintf("it is of cluster %q, and not of %q", self.Cluster, h.from.Cluster)
	case h.from.Node == self.Node:
		return refusedSelf, fmt.Sprintf("it has the caller's own ID %s: it is the same node, or one of two with a copy of one data directory", self.Node)
	case h.from.Node == placement.NodeID{}:
		return refusedOther, "the caller has no ID"
	case h.to != self.Node:
		return refusedOther, fmt.Sprintf("it is node %s, and not %s", self, h.to)
	}
	return welcome, ""
}

// checkHelloResponse is the caller's check of a node that has accepted it.
func checkHelloResponse(self *Identity, to placement.NodeID, a *helloResponse) (refusal, string) {
	switch {
	case a.from.Cluster != self.Cluster:
		return refusedCluster, fmt.Sprintf("it is of cluster %q, and not of %q", a.from.Cluster, self.Cluster)
	case a.from.Node == self.Node:
		return refusedSelf, fmt.Sprintf("it has this node's own ID %s", self.Node)
	case a.from.Node != to:
		return refusedOther, fmt.Sprintf("it is node %s, and not %s", a.from, to)
	}
	return welcome, ""
}
