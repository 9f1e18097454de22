package share

import (
	"encoding/binary"
	"errors"
)

// NodeState is the status that a node publishes by gossip while it takes part.
type NodeState struct {
	// Scrapes is set if the node can scrape the jobs for which it is ready according to Discoveries.
	Scrapes bool
	// Discoveries has a Discovery for each service discovery of the node's jobs, in the order of their names.
	Discoveries string
	// Targets is set if the node can scrape all jobs.
	Targets bool
	// Groups is set if the node can keep groups of pushed metrics.
	Groups bool
	// Discovers is set if Known is valid.
	Discovers bool
	// Jobs and Known are digests of its scrape jobs and of its known targets.
	Jobs, Known uint64
	// View is the digest of the nodes that keep groups, as seen by this node.
	View uint64
	// Zonal says that the node assigns targets by their zones. It is always set, and only release 0.8.0 reads it.
	Zonal bool
}

const nodeStateVersion = 1

// maxDiscoveries keeps a status below 1 KiB, the most that nodes accept directly. Further discoveries count as Found, so no
// node waits for them.
const maxDiscoveries = 3600

// Append appends the encoded status to b: | version u8 = 1 | flags u8 | jobs u64 | known u64 | view u64 |, little endian.
// With Scrapes, | count u16 | 2 bits for each discovery, lowest bits first | follows. Later versions may add fields.
func (w NodeState) Append(b []byte) []byte {
	flags := byte(0)
	for i, is := range []bool{w.Targets, w.Groups, w.Discovers, w.Scrapes, w.Zonal} {
		if is {
			flags |= 1 << i
		}
	}
	b = append(b, nodeStateVersion, flags)
	for _, digest := range []uint64{w.Jobs, w.Known, w.View} {
		b = binary.LittleEndian.AppendUint64(b, digest)
	}
	if !w.Scrapes {
		return b
	}
	b = binary.LittleEndian.AppendUint16(b, uint16(len(w.Discoveries)))
	for i := range len(w.Discoveries) {
		if i%4 == 0 {
			b = append(b, 0)
		}
		b[len(b)-1] |= w.Discoveries[i] << (i % 4 * 2)
	}
	return b
}

var errNodeState = errors.New("the share status of a node is corrupt")

// DecodeNodeState decodes the result of Append. It ignores fields of later versions.
func DecodeNodeState(b []byte) (w NodeState, err error) {
	if len(b) < 2+3*8 || b[0] != nodeStateVersion {
		return w, errNodeState
	}
	for i, is := range []*bool{&w.Targets, &w.Groups, &w.Discovers, &w.Scrapes, &w.Zonal} {
		*is = b[1]>>i&1 == 1
	}
	for i, digest := range []*uint64{&w.Jobs, &w.Known, &w.View} {
		*digest = binary.LittleEndian.Uint64(b[2+8*i:])
	}
	if !w.Scrapes {
		return w, nil
	}
	if b = b[2+3*8:]; len(b) < 2 {
		return NodeState{}, errNodeState
	}
	n := int(binary.LittleEndian.Uint16(b))
	if b = b[2:]; n > maxDiscoveries || 4*len(b) < n {
		return NodeState{}, errNodeState
	}
	states := make([]byte, n)
	for i := range states {
		states[i] = b[i/4] >> (i % 4 * 2) & 3
	}
	w.Discoveries = string(states)
	return w, nil
}

// SameTargets reports whether two statuses of a node give it the same share of the targets.
func (w NodeState) SameTargets(o NodeState) bool {
	return w.Scrapes == o.Scrapes && w.Targets == o.Targets && w.Jobs == o.Jobs && w.Discoveries == o.Discoveries && w.Zonal == o.Zonal
}
