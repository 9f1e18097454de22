package share

import (
	"encoding/binary"
	"errors"
)

// Word is the status that a node publishes by gossip while it takes part.
type Word struct {
	// Targets is set if the node can scrape: its service discovery has sent results, or Patience is over.
	Targets bool
	// Groups is set if the node can keep groups of pushed metrics.
	Groups bool
	// Discovers is set if Known is valid.
	Discovers bool
	// Jobs and Known are digests of its scrape jobs and of its known targets.
	Jobs, Known uint64
	// View is the digest of the nodes that keep groups, as seen by this node.
	View uint64
}

const wordVersion = 1

// Append appends the encoded status to b: | version u8 = 1 | flags u8 | jobs u64 | known u64 | view u64 | fields of later
// versions |, little endian.
func (w Word) Append(b []byte) []byte {
	flags := byte(0)
	for i, is := range []bool{w.Targets, w.Groups, w.Discovers} {
		if is {
			flags |= 1 << i
		}
	}
	b = append(b, wordVersion, flags)
	for _, digest := range []uint64{w.Jobs, w.Known, w.View} {
		b = binary.LittleEndian.AppendUint64(b, digest)
	}
	return b
}

var errWord = errors.New("the share status of a node is corrupt")

// DecodeWord decodes the result of Append. It ignores fields of later versions.
func DecodeWord(b []byte) (w Word, err error) {
	if len(b) < 2+3*8 || b[0] != wordVersion {
		return w, errWord
	}
	for i, is := range []*bool{&w.Targets, &w.Groups, &w.Discovers} {
		*is = b[1]>>i&1 == 1
	}
	for i, digest := range []*uint64{&w.Jobs, &w.Known, &w.View} {
		*digest = binary.LittleEndian.Uint64(b[2+8*i:])
	}
	return w, nil
}

// SameTargets reports whether two statuses of a node give it the same share of the targets.
func (w Word) SameTargets(o Word) bool { return w.Targets == o.Targets && w.Jobs == o.Jobs }
