package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// PublishedGap is a gap that a node has published.
type PublishedGap struct {
	placement.Gap
	By placement.NodeID
}

// decodedGaps caches the gaps in one node's entry. An overloaded cluster has many, and reads them after each change.
type decodedGaps struct {
	value []byte
	gaps  []placement.Gap
}

const (
	gapsKey     = "gaps"
	gapsVersion = 2
	// shardsVersion has gaps of some shards. These exist only once all nodes can read them.
	shardsVersion = 3
	// maxGaps is how many gaps a node may publish. Each has up to 37 bytes, only one has a set of shards, and gossip allows 64 KiB.
	maxGaps = 1500
	// The flags of a gap.
	gapForgot = 1 << 0
	gapShards = 1 << 1

	silentKey = "silent"
)

// PublishGaps publishes which nodes lack samples that this node has acknowledged. It replaces the gaps that were
// published before.
func (c *Cluster) PublishGaps(gaps []placement.Gap) error {
	if len(gaps) > maxGaps {
		return fmt.Errorf("%d gaps are too many to publish", len(gaps))
	}
	var value []byte
	if len(gaps) > 0 {
		value = appendGaps(nil, gaps)
	}
	return c.pool.Publish(gapsKey, value)
}

// Gaps returns the published gaps, except those of lost nodes: samples that a lost node has buffered will not be
// delivered, and the nodes that lack them publish that themselves. Callers must not change the sets of shards.
func (c *Cluster) Gaps() []PublishedGap {
	var all []PublishedGap
	p := c.Placement()
	c.decoded.Lock()
	defer c.decoded.Unlock()
	before := c.decoded.byNode
	c.decoded.byNode = make(map[placement.NodeID]decodedGaps, len(before))
	for _, f := range c.pool.Entries(gapsKey) {
		if len(f.Value) == 0 || p == nil {
			continue
		}
		if n, ok := p.Node(f.Node); !ok || n.State == placement.Lost {
			continue
		}
		d := before[f.Node]
		if !bytes.Equal(d.value, f.Value) {
			gaps, err := decodeGaps(f.Value)
			if err != nil {
				c.opts.Logger.Error("Could not decode the gaps of another node; does it run a newer release?", "node", f.Node, "err", err)
			}
			d = decodedGaps{bytes.Clone(f.Value), gaps}
		}
		c.decoded.byNode[f.Node] = d
		for _, g := range d.gaps {
			all = append(all, PublishedGap{g, f.Node})
		}
	}
	return all
}

func appendGaps(b []byte, gaps []placement.Gap) []byte {
	version := byte(gapsVersion)
	if slices.ContainsFunc(gaps, func(g placement.Gap) bool { return g.Shards != nil }) {
		version = shardsVersion
	}
	b = append(b, version)
	for _, g := range gaps {
		b = append(b, g.Node[:]...)
		flags := byte(0)
		if g.Kind == placement.LostAcknowledged {
			flags = gapForgot
		}
		if g.Shards != nil {
			flags |= gapShards
		}
		b = append(b, flags)
		b = binary.AppendVarint(b, g.Mint)
		b = binary.AppendUvarint(b, uint64(g.Maxt)-uint64(g.Mint))
		if g.Shards != nil {
			bitmap := make([]byte, (1<<g.Shards.Bits+7)/8)
			for s := range g.Shards.All() {
				bitmap[s/8] |= 1 << (s % 8)
			}
			b = append(append(b, g.Shards.Bits), bitmap...)
		}
	}
	return b
}

var errGaps = errors.New("decode gaps: malformed")

func decodeGaps(b []byte) ([]placement.Gap, error) {
	if len(b) == 0 || b[0] != gapsVersion && b[0] != shardsVersion {
		return nil, errGaps
	}
	known := byte(gapForgot)
	if b[0] == shardsVersion {
		known |= gapShards
	}
	var gaps []placement.Gap
	for b = b[1:]; len(b) > 0; {
		var g placement.Gap
		if len(b) <= len(g.Node) || len(gaps) == maxGaps || b[len(g.Node)]&^known != 0 {
			return nil, errGaps
		}
		b = b[copy(g.Node[:], b):]
		flags := b[0]
		if flags&gapForgot != 0 {
			g.Kind = placement.LostAcknowledged
		}
		b = b[1:]
		from, n := binary.Varint(b)
		if n <= 0 {
			return nil, errGaps
		}
		width, m := binary.Uvarint(b[n:])
		if m <= 0 || width > uint64(math.MaxInt64)-uint64(from) {
			return nil, errGaps
		}
		g.Mint, g.Maxt = from, int64(uint64(from)+width)
		if b = b[n+m:]; flags&gapShards != 0 {
			if g.Shards, b = decodeShards(b); g.Shards == nil {
				return nil, errGaps
			}
		}
		gaps = append(gaps, g)
	}
	return gaps, nil
}

// decodeShards decodes the set of shards at the start of b. It returns nil if the set is malformed.
func decodeShards(b []byte) (_ *series.ShardSet, rest []byte) {
	if len(b) == 0 || b[0] > placement.MaxBits || len(b[1:]) < (1<<b[0]+7)/8 {
		return nil, nil
	}
	set, shards := &series.ShardSet{Bits: b[0]}, 1<<b[0]
	for s := range shards {
		if b[1+s/8]>>(s%8)&1 == 1 {
			set.Add(series.Shard(s))
		}
	}
	return set, b[1+(shards+7)/8:]
}

// PublishSilent publishes the peers whose heartbeats this node is missing.
func (c *Cluster) PublishSilent(peers []placement.NodeID) error {
	const maxSilent = 256
	var value []byte
	for _, id := range peers[:min(len(peers), maxSilent)] {
		value = append(value, id[:]...)
	}
	return c.pool.Publish(silentKey, value)
}

// Silent returns what each node has published with PublishSilent.
func (c *Cluster) Silent() map[placement.NodeID][]placement.NodeID {
	reports := map[placement.NodeID][]placement.NodeID{}
	for _, f := range c.pool.Entries(silentKey) {
		for b := f.Value; len(b) >= len(f.Node); b = b[len(f.Node):] {
			reports[f.Node] = append(reports[f.Node], placement.NodeID(b))
		}
	}
	return reports
}
