package plan

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Stamp identifies what plans of the view look like: views with the same stamp read the same samples from the same
// nodes.
func (v View) Stamp() uint64 { return v.stamp }

// OwnStamp identifies the shards and times for which this node has all samples: it changes with the placement and with
// this node's gaps.
func (v View) OwnStamp() uint64 { return v.own }

func ownStampOf(epoch uint64, l *layout) uint64 {
	sum := xxhash.Sum64(binary.LittleEndian.AppendUint64(nil, epoch))
	if l.self >= 0 {
		sum += hashGaps(l.gaps[l.self])
	}
	return sum
}

// stampOf returns a hash of everything that plans depend on. The epoch stands for the placement. The order of gaps does
// not matter.
func stampOf(epoch uint64, l *layout) uint64 {
	b := binary.LittleEndian.AppendUint64(nil, epoch)
	b = binary.AppendVarint(b, int64(l.self))
	b = binary.AppendVarint(b, l.lost.Before)
	for _, alive := range l.alive {
		if alive {
			b = append(b, 1)
		} else {
			b = append(b, 0)
		}
	}
	sum := xxhash.Sum64(b)
	for _, gaps := range l.gaps {
		sum += hashGaps(gaps)
	}
	return sum
}

func hashGaps(gaps []placement.Gap) (sum uint64) {
	var b []byte
	for i := range gaps {
		b = appendGap(b[:0], &gaps[i])
		sum += xxhash.Sum64(b)
	}
	return sum
}

func appendGap(dst []byte, g *placement.Gap) []byte {
	dst = append(dst, g.Node[:]...)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(g.Mint))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(g.Maxt))
	dst = append(dst, byte(g.Kind))
	if g.Shards == nil {
		return dst
	}
	dst = append(dst, g.Shards.Bits)
	for s := range g.Shards.All() {
		dst = binary.AppendUvarint(dst, uint64(s))
	}
	return dst
}
