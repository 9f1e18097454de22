package placement

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// The versions of the encoding; docs/internals/formats/placement.md describes them. A placement without Forwarding has the first
// one, which nodes of earlier releases can read.
const (
	firstVersion      = 1
	forwardingVersion = 2
)

// MaxEncoded is the maximum size of an encoded placement in bytes.
const MaxEncoded = 64 + MaxNodes*(32+2*(maxName+4)) + (1<<MaxBits)*(18+3*(MaxFactor+2)) + maxFormerBytes + maxTargetBytes

const maxTargetBytes = (1 << MaxBits) * (4 + 2*MaxFactor)

// maxFormerBytes is enough for all nodes of a cluster with 4096 shards to be former replicas.
const maxFormerBytes = MaxNodes * (16 + 4096/8)

// Append appends the encoded placement.
func (p *Placement) Append(dst []byte) []byte {
	version := byte(firstVersion)
	if p.Forwarding {
		version = forwardingVersion
	}
	dst = append(dst, version)
	dst = binary.AppendUvarint(dst, p.Epoch)
	dst = binary.AppendUvarint(dst, p.Epoch-p.Fence)
	dst = append(dst, p.Bits)
	dst = binary.AppendUvarint(dst, uint64(p.Factor))
	dst = binary.AppendUvarint(dst, uint64(len(p.Nodes)))
	places := make(map[NodeID]uint64, len(p.Nodes))
	for i := range p.Nodes {
		n := &p.Nodes[i]
		places[n.ID] = uint64(i)
		dst = append(dst, n.ID[:]...)
		dst = binary.AppendUvarint(dst, uint64(n.Weight))
		dst = append(dst, byte(n.State))
		for _, text := range []string{n.Name, n.Zone} {
			dst = binary.AppendUvarint(dst, uint64(len(text)))
			dst = append(dst, text...)
		}
	}
	for _, replicas := range p.Shards {
		n := uint64(len(replicas))
		filling := n > 0 && replicas[n-1].Filling
		if n *= 2; filling {
			n++
		}
		dst = binary.AppendUvarint(dst, n)
		for _, r := range replicas {
			dst = binary.AppendUvarint(dst, places[r.Node])
			if !r.Filling {
				continue
			}
			takes := uint64(0)
			if r.For != (NodeID{}) {
				takes = 1 + places[r.For]
			}
			dst = binary.AppendUvarint(dst, takes)
			dst = binary.AppendUvarint(dst, p.Epoch-r.Since)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(p.Short)))
	for _, s := range slices.Sorted(maps.Keys(p.Short)) {
		dst = binary.AppendUvarint(dst, uint64(s))
		dst = append(dst, p.Short[s])
	}
	if !p.Forwarding {
		return dst
	}
	dst = append(dst, byte(p.Layout))
	dst = binary.AppendUvarint(dst, p.Removed)
	dst = binary.AppendUvarint(dst, uint64(len(p.Former)))
	for _, f := range p.Former {
		dst = binary.AppendUvarint(dst, places[f.Node])
		dst = binary.AppendUvarint(dst, p.Epoch-f.Since)
		bitmap := make([]byte, (len(p.Shards)+7)/8)
		for _, s := range f.Shards {
			bitmap[s/8] |= 1 << (s % 8)
		}
		dst = append(dst, bitmap...)
	}
	if p.Layout == Scattered {
		return dst
	}
	return p.appendTarget(dst, places)
}

// appendTarget appends the target of the shards whose complete replicas differ from it.
func (p *Placement) appendTarget(dst []byte, places map[NodeID]uint64) []byte {
	target := p.Target()
	var differ []int
	for s, ids := range target {
		if !p.isOn(series.Shard(s), ids) {
			differ = append(differ, s)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(differ)))
	for _, s := range differ {
		dst = binary.AppendUvarint(dst, uint64(s))
		dst = binary.AppendUvarint(dst, uint64(len(target[s])))
		for _, id := range target[s] {
			dst = binary.AppendUvarint(dst, places[id])
		}
	}
	return dst
}

// Decode decodes and validates what Append has appended. It keeps no reference to data. If a newer version has encoded
// it, the error is fields.ErrVersion.
func Decode(data []byte) (*Placement, error) {
	d := decoder{fields.Reader{Rest: data}}
	if len(data) > MaxEncoded {
		return nil, fmt.Errorf("decode placement: %d bytes, more than %d", len(data), MaxEncoded)
	}
	version := byte(forwardingVersion)
	if len(data) > 0 && data[0] == firstVersion {
		version = firstVersion
	}
	d.Version(version)
	p := d.placement()
	if version == forwardingVersion && d.Err() == nil {
		d.forwarding(p)
	}
	err := d.End()
	if err == nil {
		err = p.Validate()
	}
	if err != nil {
		return nil, fmt.Errorf("decode placement: %w", err)
	}
	return p, nil
}

type decoder struct{ fields.Reader }

func (d *decoder) placement() *Placement {
	p := &Placement{Epoch: d.Uvarint()}
	p.Fence = p.Epoch - d.UpTo(p.Epoch)
	p.Bits, p.Factor = d.Byte(), int(d.UpTo(MaxFactor))
	if p.Bits > MaxBits {
		d.Failf("%d bits of shards", p.Bits)
	}
	nodes := d.UpTo(MaxNodes)
	for range nodes {
		if d.Err() != nil {
			return nil
		}
		var n Node
		copy(n.ID[:], d.Bytes(16))
		n.Weight = uint32(d.UpTo(maxWeight))
		n.State = State(d.Byte())
		n.Name = string(d.Bytes(d.UpTo(maxName)))
		n.Zone = string(d.Bytes(d.UpTo(maxName)))
		p.Nodes = append(p.Nodes, n)
	}
	if d.Err() != nil {
		return nil
	}
	p.Shards = make([][]Replica, 1<<p.Bits)
	for s := range p.Shards {
		p.Shards[s] = d.replicas(p.Epoch, p.Nodes)
		if d.Err() != nil {
			return nil
		}
	}
	d.short(p)
	return p
}

// forwarding decodes the fields that exist only with Forwarding.
func (d *decoder) forwarding(p *Placement) {
	p.Forwarding, p.Layout, p.Removed = true, Layout(d.Byte()), d.Uvarint()
	for n := d.UpTo(uint64(len(p.Nodes))); n > 0 && d.Err() == nil; n-- {
		f := Former{Node: d.node(p.Nodes, d.UpTo(MaxNodes)), Since: p.Epoch - d.UpTo(p.Epoch)}
		for i, b := range d.Bytes(uint64(len(p.Shards)+7) / 8) {
			for ; b != 0; b &= b - 1 {
				f.Shards = append(f.Shards, series.Shard(8*i+bits.TrailingZeros8(b)))
			}
		}
		p.Former = append(p.Former, f)
	}
	if p.Layout != Scattered && d.Err() == nil {
		d.target(p)
	}
}

// target decodes what appendTarget has appended.
func (d *decoder) target(p *Placement) {
	p.target = make([][]NodeID, len(p.Shards))
	for s := range p.target {
		p.target[s] = p.wholeIDs(series.Shard(s), NodeID{})
	}
	for n, last := d.UpTo(uint64(len(p.Shards))), -1; n > 0 && d.Err() == nil; n-- {
		s := int(d.UpTo(uint64(len(p.Shards)) - 1))
		if s <= last {
			d.Failf("shards of the target out of order")
		}
		p.target[s], last = nil, s
		for range d.UpTo(MaxFactor) {
			p.target[s] = append(p.target[s], d.node(p.Nodes, d.UpTo(MaxNodes)))
		}
	}
}

// short decodes Placement.Short, sorted by shard.
func (d *decoder) short(p *Placement) {
	n, last := d.UpTo(uint64(len(p.Shards))), -1
	if n > 0 && d.Err() == nil {
		p.Short = map[series.Shard]uint8{}
	}
	for ; n > 0 && d.Err() == nil; n-- {
		s := int(d.UpTo(uint64(len(p.Shards)) - 1))
		if s <= last {
			d.Failf("shards out of order")
		}
		p.Short[series.Shard(s)] = d.Byte()
		last = s
	}
}

func (d *decoder) replicas(epoch uint64, nodes []Node) []Replica {
	n := d.UpTo(2*(MaxFactor+1) + 1)
	if d.Err() != nil {
		return nil
	}
	filling := n%2 == 1
	all := make([]Replica, n/2)
	for i := range all {
		all[i].Node = d.node(nodes, d.UpTo(MaxNodes))
	}
	if filling && len(all) > 0 {
		last := &all[len(all)-1]
		last.Filling = true
		if place := d.UpTo(MaxNodes); place > 0 {
			last.For = d.node(nodes, place-1)
		}
		last.Since = epoch - d.UpTo(epoch)
	}
	return all
}

func (d *decoder) node(nodes []Node, place uint64) NodeID {
	if place >= uint64(len(nodes)) {
		d.Failf("node %d of %d", place, len(nodes))
	}
	if d.Err() != nil {
		return NodeID{}
	}
	return nodes[place].ID
}
