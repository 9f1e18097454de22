package links

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

const (
	gossipKey = "links"
	// maxReported keeps a report within a small packet, which may be all that gets through.
	maxReported = 32
	linkBytes   = len(placement.NodeID{}) + 1
)

// Link is a direction in which connections fail, or have failed within the last minute.
type Link struct {
	From, To placement.NodeID
	// Fault is rpc.NoFault while the link is healing.
	Fault rpc.Fault
}

// Has reports whether a node is one of the link's ends.
func (l Link) Has(id placement.NodeID) bool { return l.From == id || l.To == id }

// IsHealing reports whether probes succeed again.
func (l Link) IsHealing() bool { return l.Fault == rpc.NoFault }

// rank decides between nodes with equally many broken links: the higher one yields.
type rank byte

const (
	unranked rank = iota // It has published no report.
	leading
	following
	yielding
)

// report is what a node publishes while it is an end of any link.
type report struct {
	rank  rank
	links []Link
}

func (r report) encode() []byte {
	if r.rank == unranked {
		return nil
	}
	b := []byte{byte(r.rank)}
	for _, l := range r.links[:min(len(r.links), maxReported)] {
		b = append(append(b, l.To[:]...), byte(l.Fault))
	}
	return b
}

// decodeReport returns an empty report for invalid bytes.
func decodeReport(from placement.NodeID, b []byte) (r report) {
	if len(b)%linkBytes != 1 || len(b) > 1+maxReported*linkBytes {
		return r
	}
	r.rank = rank(b[0])
	for one := range slices.Chunk(b[1:], linkBytes) {
		r.links = append(r.links, Link{From: from, To: placement.NodeID(one), Fault: rpc.Fault(one[linkBytes-1])})
	}
	return r
}
