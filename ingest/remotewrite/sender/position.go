package sender

import (
	"sync"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/series"
)

// position says how far a series has been sent to a destination. It is a lower bound that stays true, so positions from any
// node and of any age can be merged.
type position struct {
	// sample and exemplar are the last timestamps that were sent or given up.
	sample, exemplar int64
	// skipped has the times that a sample from the future has skipped, apart from those that have been counted as lost.
	skipped series.Span
	// idle is the number of sweeps since the series was last read.
	idle uint8
}

// noTimes is an empty time range.
var noTimes = series.Span{Mint: 1}

// merge returns the more advanced of two positions of a series.
func (p position) merge(other position) position {
	if other.sample > p.sample || other.sample == p.sample && other.skipped.Mint > p.skipped.Mint {
		return other
	}
	return p
}

// seriesPosition is a position as nodes exchange and save it. The second hash of an identity differs between processes, so only
// the fingerprint names the series.
type seriesPosition struct {
	fingerprint series.Fingerprint
	position
}

// inbox has the positions that came from other nodes or from the disk, until a task reads their series. It is safe for
// concurrent use, so a handover never waits for a task.
type inbox struct {
	mu struct {
		sync.Mutex
		parts [1 << feed.PartitionBits]map[series.Fingerprint]position
		// changed is set for the partitions that have received positions since the last call of update.
		changed [1 << feed.PartitionBits]bool
	}
}

// add merges positions into the inbox. It ignores those that only a wrong clock can explain, since they would block their series.
func (in *inbox) add(all []seriesPosition, now int64) {
	in.mu.Lock()
	defer in.mu.Unlock()

	for _, s := range all {
		if s.sample > now+ahead {
			continue
		}
		part := s.fingerprint.Shard(feed.PartitionBits)
		if in.mu.parts[part] == nil {
			in.mu.parts[part] = map[series.Fingerprint]position{}
		}
		if old, ok := in.mu.parts[part][s.fingerprint]; ok {
			s.position = old.merge(s.position)
		}
		in.mu.parts[part][s.fingerprint] = s.position
		in.mu.changed[part] = true
	}
}

// take moves the position of a series from the inbox to k, if there is one.
func (in *inbox) take(f series.Fingerprint, k *known) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.takeLocked(f, k)
}

func (in *inbox) takeLocked(f series.Fingerprint, k *known) {
	received := in.mu.parts[f.Shard(feed.PartitionBits)]
	if p, ok := received[f]; ok {
		k.position = k.merge(p)
		delete(received, f)
	}
}

// update calls take for the known series of a partition, if it has received positions.
func (in *inbox) update(part series.Shard, all map[identity]*known) {
	in.mu.Lock()
	defer in.mu.Unlock()

	if !in.mu.changed[part] {
		return
	}
	in.mu.changed[part] = false
	for id, k := range all {
		in.takeLocked(id.fingerprint, k)
	}
}

// appendPositions appends the positions of a partition.
func (in *inbox) appendPositions(dst []seriesPosition, part series.Shard) []seriesPosition {
	in.mu.Lock()
	defer in.mu.Unlock()

	for f, p := range in.mu.parts[part] {
		dst = append(dst, seriesPosition{f, p})
	}
	return dst
}

// sweep forgets the positions of inactive series. It builds new maps, since a map never shrinks.
func (in *inbox) sweep() {
	in.mu.Lock()
	defer in.mu.Unlock()

	for part, received := range &in.mu.parts {
		kept := map[series.Fingerprint]position{}
		for f, p := range received {
			if p.idle < forgetSweeps {
				p.idle++
				kept[f] = p
			}
		}
		in.mu.parts[part] = kept
	}
}
