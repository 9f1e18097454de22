package move

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// DropHold is how long a shard that has moved away must not have been needed before it is dropped.
const DropHold = 10 * time.Minute

// Dropper decides when shards that have moved to other nodes are dropped from this node's disk. Nobody reads them here, but
// they are kept until it is certain that nobody needs them:
//
//	epoch 57   this node has no replica of the shard     the parts on disk that have samples of it are noted, and the
//	           any more, and all living nodes know it    hold time begins
//	           the hold time is over                     the noted samples are dropped, later ones are not
//
// A shard is not needed while it has as many whole replicas as it should have, all on living nodes without gaps, none is
// filling, and no loss is recorded for it. Otherwise the hold time begins again. It also does when a living node knows only an older
// epoch: it may have come back with an old placement, and write with it. Nothing is dropped while another node knows a newer
// epoch than this one.
//
// Samples that arrived after the note are kept: if the shard has come back in the meantime, others may have written them here
// before this node learned of it.
//
// The zero value is ready to use. It must not be used concurrently.
type Dropper struct {
	notes map[series.Shard]note // by shard of the storage
}

// note is for a shard that is on disk although this node has no replica of it.
type note struct {
	before uint32 // see Holdings
	epoch  uint64 // in which the node had no replica
	since  time.Time
}

// Situation is what the decision depends on.
type Situation struct {
	Now time.Time
	// Hold is the hold time, usually DropHold.
	Hold      time.Duration
	Self      placement.NodeID
	Placement *placement.Placement
	// Known is the latest epoch that all living nodes know; Newest is the latest that any node knows.
	Known, Newest uint64
	// Sound reports whether a node is alive and no gap of it is known.
	Sound func(placement.NodeID) bool
	// Lost has the shards whose replicas may all lack samples. It may be nil.
	Lost *series.ShardSet
	// Held is all that is on disk.
	Held series.Holdings
}

// Waiting returns how many shards are on disk although this node has no replica of them.
func (d *Dropper) Waiting() int { return len(d.notes) }

// Next returns what must be dropped now; false if there is nothing. Shards that were noted at different times are returned one
// after the other.
func (d *Dropper) Next(s Situation) (drop series.Holdings, ok bool) {
	notes := map[series.Shard]note{}
	for shard := range s.Held.Shards.All() {
		if s.needs(shard) {
			continue
		}
		n, known := d.notes[shard]
		if !known || s.Known < n.epoch {
			n = note{before: s.Held.Before, epoch: s.Placement.Epoch, since: s.Now}
		}
		notes[shard] = n
		if s.Known < n.epoch || s.Now.Sub(n.since) < s.Hold {
			continue
		}
		if !ok || n.before < drop.Before {
			drop, ok = series.Holdings{Shards: &series.ShardSet{Bits: s.Held.Shards.Bits}, Before: n.before}, true
		}
		if n.before == drop.Before {
			drop.Shards.Add(shard)
		}
	}
	if d.notes = notes; ok {
		for shard := range drop.Shards.All() { // Samples that arrived later need a new note.
			delete(notes, shard)
		}
	}
	return drop, ok
}

// needs reports whether the node must keep a shard of its storage: it has a replica, or other nodes may not have all samples.
func (s *Situation) needs(shard series.Shard) bool {
	p := s.Placement
	return p.Epoch < s.Newest || slices.ContainsFunc(p.Overlapping(shard, s.Held.Shards.Bits), func(n series.Shard) bool {
		whole, filling := p.Replicas(n)
		isLost := s.Lost != nil && s.Lost.Contains(n)
		return filling != nil || len(whole) < p.Factor || p.Holds(n, s.Self) || isLost ||
			slices.ContainsFunc(whole, func(r placement.Replica) bool { return !s.Sound(r.Node) })
	})
}
