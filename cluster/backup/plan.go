package backup

import (
	"maps"
	"slices"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// near is the time between two changes that are copied together, since each increment repeats the labels.
	near = 10 * minute
	// incrementShare is the part of a settled period up to which a change becomes an increment.
	incrementShare = 4
	// incrementsWait is how long increments of a consolidated period are collected, since more late samples may follow.
	incrementsWait = hour
)

// job is some partitions of a time range that are copied next.
type job struct {
	feed.TimeRange
	// replace is set if the range is a period whose segments are replaced. Otherwise the job adds an increment.
	replace bool
}

// nextChange returns the job for the newest times that have changed.
func (c contents) nextChange(backlog []feed.BacklogRange, cal calendar) (job, bool) {
	var period series.Span
	var increment feed.TimeRange
	var all feed.Partitions
	settled, unverified := false, false
	for _, r := range slices.Backward(backlog) {
		if r.Changed.Empty() {
			continue
		}
		if all.Empty() {
			period, settled = c.period(r.Maxt, cal)
			increment.Span = series.Span{Mint: r.Maxt, Maxt: r.Maxt}
		}
		if r.Maxt < period.Mint {
			break
		}
		unverified = unverified || !r.Unverified.Empty()
		if all = all.With(r.Changed); increment.Mint-r.Maxt < near {
			increment.Mint, increment.Partitions = max(r.Mint, period.Mint), increment.Partitions.With(r.Changed)
		}
	}
	if all.Empty() {
		return job{}, false
	}
	if !settled && unverified { // An increment would not notice that samples are gone.
		return job{feed.TimeRange{Span: period, Partitions: all}, true}, true
	}
	if !settled {
		return job{TimeRange: increment}, true
	}
	if increment.Maxt-increment.Mint < (period.Maxt-period.Mint)/incrementShare {
		for range c.overlapping(period) {
			return job{TimeRange: increment}, true
		}
	}
	return job{feed.TimeRange{Span: period, Partitions: all}, true}, true
}

// nextDoubt returns the job for the newest period that is in doubt. If patient is set, it skips partitions whose increments
// are still being collected.
func (c contents) nextDoubt(todo feed.Cursor, cal calendar, patient bool) (job, bool) {
	for {
		var j feed.TimeRange
		for _, r := range slices.Backward(todo.Backlog) {
			if j.Partitions.Empty() && !r.Unverified.Empty() {
				j.Span, _ = c.period(r.Maxt, cal)
			}
			if r.Overlaps(j.Span) {
				j.Partitions = j.Partitions.With(r.Unverified)
			}
		}
		if j.Partitions.Empty() {
			return job{}, false
		}
		todo = todo.Done(j)
		if patient {
			j.Partitions = j.Partitions.Without(c.collecting(j.Span, cal.now))
		}
		if !j.Partitions.Empty() {
			return job{j, true}, true
		}
	}
}

// collecting returns the partitions of a period that are consolidated, and have only had increments for a short time.
func (c contents) collecting(period series.Span, now int64) feed.Partitions {
	var whole, young, old feed.Partitions
	for seg := range c.overlapping(period) {
		switch {
		case seg.Retained != 0:
		case consolidated(seg, period):
			whole = whole.With(seg.Partitions)
		case now-seg.ReadAt < incrementsWait:
			young = young.With(seg.Partitions)
		default:
			old = old.With(seg.Partitions)
		}
	}
	return whole.And(young).Without(old)
}

// workers are the nodes that may be given tasks.
type workers struct {
	placement *placement.Placement
	// usable reports whether a node is alive and has not failed. self reads the shards that no usable node holds.
	usable func(placement.NodeID) bool
	self   placement.NodeID
}

// holders returns the usable nodes that can read a partition from their own disk.
func (w workers) holders(part series.Shard) (ids []placement.NodeID) {
	whole, _ := w.placement.Replicas(w.placement.Overlapping(part, feed.PartitionBits)[0])
	for _, r := range whole {
		if w.usable(r.Node) {
			ids = append(ids, r.Node)
		}
	}
	if len(ids) == 0 {
		return []placement.NodeID{w.self}
	}
	return ids
}

// assign divides a job into at most one task for each node. The tasks may leave some partitions for the next call.
func (c contents) assign(j job, w workers) map[placement.NodeID]task {
	tasks, rest := map[placement.NodeID]task{}, j.Partitions
	base := task{Range: archive.Range(j.Span), Replace: j.replace}
	for seg := range c.overlapping(j.Span) {
		if !j.replace || !consolidated(seg, j.Span) || seg.Partitions.And(j.Partitions).Empty() {
			continue
		}
		rest = rest.Without(seg.Partitions)
		for part := range seg.Partitions.First(1).Shards().All() {
			free := slices.DeleteFunc(w.holders(part), func(id placement.NodeID) bool { return tasks[id].Have != nil })
			if len(free) > 0 {
				t := base
				t.Partitions, t.Have = seg.Partitions, seg.Digest
				tasks[free[0]] = t
			}
		}
	}
	if len(tasks) > 0 {
		return tasks
	}
	for id, parts := range w.divide(rest) {
		base.Partitions = parts
		tasks[id] = base
	}
	return tasks
}

// divide gives each partition to one of its holders. Nodes get about equal shares, in runs of adjacent partitions.
func (w workers) divide(parts feed.Partitions) map[placement.NodeID]feed.Partitions {
	holders, shares := map[series.Shard][]placement.NodeID{}, map[placement.NodeID]feed.Partitions{}
	for part := range parts.Shards().All() {
		holders[part] = w.holders(part)
		for _, id := range holders[part] {
			shares[id] = feed.Partitions{}
		}
	}
	var last placement.NodeID
	for part := range parts.Shards().All() {
		if !slices.Contains(holders[part], last) || shares[last].Len()*len(shares) >= parts.Len() {
			last = slices.MinFunc(holders[part], func(a, b placement.NodeID) int { return shares[a].Len() - shares[b].Len() })
		}
		shares[last] = shares[last].With(feed.OnePartition(part))
	}
	maps.DeleteFunc(shares, func(_ placement.NodeID, p feed.Partitions) bool { return p.Empty() })
	return shares
}
