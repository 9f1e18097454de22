package repair

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// partBits is how many more bits than a shard a part of it has.
	partBits = 8
	// fetchSamples is how many samples are fetched at once, unless a part has more in one slot. They need some tens of
	// megabytes on both nodes.
	fetchSamples = 16 << 20
	// seriesSamples is the number of samples that take as much memory as a selected series, mostly for its labels.
	seriesSamples = 128
)

// fetchLimit bounds the memory of a fetch. A short time range has few samples of very many series, so series count too.
type fetchLimit struct {
	samples uint64
	// series estimates how many series a shard of the request has. Digests only count samples.
	series uint64
}

// newFetchLimit returns the limit for shards with that many bits, on a node with that many active series. The other
// replicas of its shards have the same ones.
func newFetchLimit(p *placement.Placement, self placement.NodeID, active int, bits uint8) fetchLimit {
	shards := max(1, len(own(p, self))) << (bits - p.Bits)
	return fetchLimit{samples: fetchSamples, series: uint64(active / shards)}
}

// size returns how much a slot of a shard counts towards the limit.
func (l fetchLimit) size(d series.Digest) uint64 {
	return d.Samples + min(d.Samples, l.series)*seriesSamples
}

// own returns the shards of which a node has a complete replica.
func own(p *placement.Placement, self placement.NodeID) (shards []series.Shard) {
	for s := range p.Shards {
		if holdsWhole(p, series.Shard(s), self) {
			shards = append(shards, series.Shard(s))
		}
	}
	return shards
}

func holdsWhole(p *placement.Placement, s series.Shard, node placement.NodeID) bool {
	whole, _ := p.Replicas(s)
	return slices.ContainsFunc(whole, func(r placement.Replica) bool { return r.Node == node })
}

// shared returns those of the shards of which another node has a complete replica too.
func shared(p *placement.Placement, shards []series.Shard, other placement.NodeID) (both []series.Shard) {
	for _, s := range shards {
		if holdsWhole(p, s, other) {
			both = append(both, s)
		}
	}
	return both
}

// met has the results of comparisons with other replicas. If there is an entry, everything that the other replica has
// was fetched. The value is true if the other replica still has all samples that it has acknowledged.
type met map[meeting]bool

type meeting struct {
	shard series.Shard
	node  placement.NodeID
}

// all reports whether the shards were compared with all other replicas on nodes for which needed is true.
func (m met) all(p *placement.Placement, self placement.NodeID, needed func(placement.NodeID) bool, shards []series.Shard) bool {
	for _, s := range shards {
		whole, _ := p.Replicas(s)
		for _, r := range whole {
			if _, ok := m[meeting{s, r.Node}]; !ok && r.Node != self && needed(r.Node) {
				return false
			}
		}
	}
	return true
}

func everybody(placement.NodeID) bool { return true }

// enough reports whether each of the shards was compared with so many replicas that they must have, together with this
// one, every acknowledged sample. Replicas that have forgotten samples do not count.
func (m met) enough(p *placement.Placement, self placement.NodeID, shards []series.Shard, forgot bool) bool {
	for _, s := range shards {
		if !p.Suffice(s, func(id placement.NodeID) bool { return id == self && !forgot || id != self && m[meeting{s, id}] }) {
			return false
		}
	}
	return true
}

// fills reports whether a node is receiving copies of shards.
func fills(p *placement.Placement, node placement.NodeID) bool {
	for s := range p.Shards {
		if _, f := p.Replicas(series.Shard(s)); f != nil && f.Node == node {
			return true
		}
	}
	return false
}

// finer returns a question about the parts of some shards.
func finer(bits uint8, shards []series.Shard) DigestRequest {
	fine := min(bits+partBits, maxBits)
	set := &series.ShardSet{Bits: fine}
	for _, s := range shards {
		for n := range 1 << (fine - bits) {
			set.Add(series.Shard(int(s)<<(fine-bits) + n))
		}
	}
	return DigestRequest{Shards: set}
}

// fetches compares the answers of two nodes, and returns what to fetch: the slots of shards in which the other node has
// samples and the digests differ. It joins consecutive slots if they have the same shards, up to the limit.
func fetches(q DigestRequest, here, there []series.Digest, limit fetchLimit) (out []TimeRange) {
	shards, slots := list(q.Shards), q.slots()
	var last []series.Shard
	var sum uint64
	for n := range slots {
		mint, maxt := q.slot(n)
		var differ []series.Shard
		var samples uint64
		begun := false // out has a part of this slot.
		cut := func() {
			if len(differ) == 0 {
				return
			}
			if !begun && len(out) > 0 && slices.Equal(differ, last) && out[len(out)-1].Maxt == mint-1 && sum+samples <= limit.samples {
				out[len(out)-1].Maxt = maxt
				sum += samples
			} else {
				out = append(out, TimeRange{setOf(q.Shards.Bits, differ), mint, maxt})
				sum = samples
			}
			begun, last, differ, samples = true, differ, nil, 0
		}
		for i, s := range shards {
			at := i*slots + n
			if there[at].Samples == 0 || there[at] == here[at] {
				continue
			}
			size := limit.size(there[at])
			if samples+size > limit.samples {
				cut()
			}
			differ = append(differ, s)
			samples += size
		}
		cut()
	}
	return out
}

// differing returns the shards in which the other node has different samples: empty are those in which this node has
// none in the slots that differ, and mixed all others.
func differing(q DigestRequest, here, there []series.Digest) (empty, mixed []series.Shard) {
	slots := q.slots()
	for i, s := range list(q.Shards) {
		differs, some := false, false
		for at := i * slots; at < (i+1)*slots; at++ {
			if there[at].Samples > 0 && there[at] != here[at] {
				differs, some = true, some || here[at].Samples > 0
			}
		}
		switch {
		case differs && some:
			mixed = append(mixed, s)
		case differs:
			empty = append(empty, s)
		}
	}
	return empty, mixed
}

// only returns the digests of the shards that are in part, a question about the same time range.
func only(q DigestRequest, digests []series.Digest, part DigestRequest) []series.Digest {
	slots := q.slots()
	out := make([]series.Digest, 0, part.Shards.Len()*slots)
	for i, s := range list(q.Shards) {
		if first, _ := s.Fingerprints(q.Shards.Bits); part.Shards.Has(first) {
			out = append(out, digests[i*slots:(i+1)*slots]...)
		}
	}
	return out
}

// timeRangeOf returns the time from the first slot that differs in any shard to the last one.
func timeRangeOf(q DigestRequest, here, there []series.Digest) (mint, maxt int64) {
	slots := q.slots()
	first, last := slots, -1
	for i := range here {
		if there[i].Samples > 0 && here[i] != there[i] {
			first, last = min(first, i%slots), max(last, i%slots)
		}
	}
	mint, _ = q.slot(max(0, min(first, slots-1)))
	_, maxt = q.slot(max(last, 0))
	return mint, maxt
}
