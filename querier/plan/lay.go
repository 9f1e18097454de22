package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// maxCuts is the most gaps of a replica at which one query's times are cut. If it has more, they count as one gap from
// the first to the last.
const maxCuts = 8

// alignMillis is the unit to which merged stretches are widened. Replicas notice a crash at slightly different times, and
// each distinct time in a plan costs more calls.
const alignMillis = 60_000

// layer lays shards, one after the other, over nodes.
type layer struct {
	*layout
	mint, maxt int64
	out        []bool            // By node: it is unreachable or excluded.
	gaps       [][]placement.Gap // By node: its gaps within the times.
	all        []replica

	parts   []Part
	simple  []int // By node: 1 + the index of its part that has all times and is not merged.
	byPart  map[partKey]int
	missing []Missing
	byMiss  map[missKey]int
}

type partKey struct {
	node       int
	mint, maxt int64
	merged     bool
	gaps       bool
}

type missKey struct {
	mint, maxt int64
	why        string
}

// replica is a reachable replica with its gaps in the times, in order and without overlap.
type replica struct {
	node int
	gaps []timeRange
	// forgot are the gaps in which it may also lack samples that it acknowledged. There it does not count towards a
	// quorum.
	forgot []timeRange
	// stale are the gaps in which it still has deleted samples.
	stale []timeRange
	// expired are the gaps that its retention has caused. They are among forgot too.
	expired []timeRange
}

type timeRange struct{ mint, maxt int64 }

func (l *layout) newLayer(mint, maxt int64) *layer {
	y := &layer{
		layout: l, mint: mint, maxt: maxt,
		out: make([]bool, len(l.alive)), gaps: make([][]placement.Gap, len(l.alive)),
		simple: make([]int, len(l.alive)),
		byPart: map[partKey]int{}, byMiss: map[missKey]int{},
	}
	for i := range l.alive {
		y.out[i] = !l.alive[i]
		for _, g := range l.gaps[i] {
			if g.Mint <= maxt && mint <= g.Maxt {
				y.gaps[i] = append(y.gaps[i], g)
			}
		}
	}
	return y
}

// lay assigns shards to nodes for some times, without the excluded nodes. nil is all shards.
func (l *layout) lay(mint, maxt int64, shards *series.ShardSet, without []Node) ([]Part, []Missing) {
	y := l.newLayer(mint, maxt)
	for _, n := range without {
		if i, ok := l.place[n.ID]; ok {
			y.out[i] = true
		}
	}
	for s := range l.placement.Shards {
		if first, _ := series.Shard(s).Fingerprints(l.placement.Bits); shards.Has(first) {
			y.shard(series.Shard(s))
		}
	}
	return y.parts, y.missing
}

// preferred returns the shard's reachable replica with the best rank if it is neither silent nor has a gap, else -1.
// That decides most shards, even while some nodes have gaps.
func (y *layer) preferred(s series.Shard) int {
	best := -1
	for _, i := range y.whole[s] {
		if !y.out[i] && (best < 0 || y.rank[i] < y.rank[best]) {
			best = int(i)
		}
	}
	if best < 0 || y.silent[best] || y.hasGap(best, s) {
		return -1
	}
	return best
}

func (y *layer) hasGap(node int, s series.Shard) bool {
	first, _ := s.Fingerprints(y.placement.Bits)
	for i := range y.gaps[node] {
		if y.gaps[node][i].Shards.Has(first) {
			return true
		}
	}
	return false
}

func (y *layer) shard(s series.Shard) {
	times := timeRange{y.mint, y.maxt}
	if node := y.preferred(s); node >= 0 {
		y.add(s, node, times, false, false)
		return
	}
	all := y.all[:0]
	for _, i := range y.whole[s] {
		if !y.out[i] {
			all = append(all, replica{
				node: int(i), gaps: y.gapsOf(int(i), s, func(*placement.Gap) bool { return true }),
				forgot: y.gapsOf(int(i), s, func(g *placement.Gap) bool {
					return g.Kind == placement.LostAcknowledged || g.Kind == placement.Expired
				}),
				expired: y.gapsOf(int(i), s, isExpired),
				stale:   y.gapsOf(int(i), s, func(g *placement.Gap) bool { return g.Kind == placement.HasDeleted }),
			})
		}
	}
	// A replica with deleted samples is also avoided for the times around them, since it returns whole chunks.
	all = y.avoid(s, all, func(r replica) bool { return len(r.stale) > 0 })
	all = y.avoid(s, all, func(r replica) bool { return y.silent[r.node] })
	y.all = all
	enough := y.placement.Enough(s)
	switch {
	case len(all) == 0:
		y.miss(s, times, coverage.Unreachable, "no replica can be reached")
		return
	case enough == 1: // Each replica has all acknowledged samples, except those it had and lost.
		for i, r := range all {
			all[i].gaps = y.gapsOf(r.node, s, func(g *placement.Gap) bool { return g.Kind != placement.Missed && !isUnconfirmed(g) })
		}
	}
	if node := y.pick(all, times, -1); node >= 0 {
		y.add(s, node, times, false, false)
		return
	}
	last := -1
	for _, t := range y.align(s, all, y.cut(all)) {
		node := y.pick(all, t, last)
		switch {
		case node >= 0:
			y.add(s, node, t, false, false)
		case y.needsUnconfirmed(s, all, t):
			y.readUnconfirmed(s, all, t)
		default:
			y.merge(s, all, t)
		}
		last = node
	}
}

// merge plans a stretch in which every replica has a gap, and reports it as missing unless they suffice together.
func (y *layer) merge(s series.Shard, all []replica, t timeRange) {
	some := y.current(s, all, t)
	for _, r := range some {
		y.add(s, r.node, t, len(some) > 1, true)
	}

	enough := y.placement.Enough(s)
	switch {
	case y.suffice(s, some, t):
	case y.hasExpired(s, some, t):
		y.missExpired(s, t)
	case y.lossBesideDownNode(s, some, t):
		y.miss(s, t, coverage.OnDownNode, whyLostBesideDownNode)
	case slices.ContainsFunc(some, func(r replica) bool { return !free(r.forgot, t) }):
		y.miss(s, t, coverage.Unreachable, fmt.Sprintf("the reachable replicas have lost samples; %d without losses are needed", enough))
	default:
		y.miss(s, t, coverage.Unreachable, fmt.Sprintf("the reachable replicas have gaps, and %d replicas are needed to fill them", enough))
	}
}

const whyLostBesideDownNode = "a reachable replica has lost samples that a node which is down may still have"

// lossBesideDownNode reports whether some replicas, of which one is intact, would suffice if others had not lost samples, while a
// further one is down. A sample is then missing only if it is among the lost ones and the intact replica has missed it too.
func (y *layer) lossBesideDownNode(s series.Shard, some []replica, t timeRange) bool {
	isIntact := func(r replica) bool { return free(r.forgot, t) }
	isDown := func(node int32) bool { return !y.alive[node] }
	keepsThatTime := func(id placement.NodeID) bool {
		return slices.ContainsFunc(some, func(r replica) bool { return r.node == y.place[id] && free(r.expired, t) })
	}
	return slices.ContainsFunc(some, isIntact) && slices.ContainsFunc(y.whole[s], isDown) && y.placement.Suffice(s, keepsThatTime)
}

func isExpired(g *placement.Gap) bool { return g.Kind == placement.Expired }

// missExpired records that a stretch is missing because the reachable replicas have dropped it.
func (y *layer) missExpired(s series.Shard, t timeRange) {
	const why = "the retention or the size limit of the reachable replicas has deleted samples"

	covers := func(gap timeRange) bool { return gap.mint <= t.mint && t.maxt <= gap.maxt }
	for _, node := range y.whole[s] {
		if y.out[node] && !slices.ContainsFunc(y.gapsOf(int(node), s, isExpired), covers) {
			y.miss(s, t, coverage.OnDownNode, why+" that a node which is down may still have")
			return
		}
	}
	y.miss(s, t, coverage.Dropped, why)
}

// hasExpired reports whether retention is the reason why some replicas do not suffice: it has affected all of them, or there is no
// other replica to wait for.
func (y *layer) hasExpired(s series.Shard, some []replica, t timeRange) bool {
	expired := 0
	for _, r := range some {
		if !free(r.expired, t) {
			expired++
		}
	}
	return expired == len(some) || expired > 0 && len(some) == len(y.whole[s])
}

// avoid returns the replicas without the unwanted ones, if the others have all samples together.
func (y *layer) avoid(s series.Shard, all []replica, unwanted func(replica) bool) []replica {
	if !slices.ContainsFunc(all, unwanted) {
		return all
	}
	rest := slices.DeleteFunc(slices.Clone(all), unwanted)
	if len(rest) == 0 {
		return all
	}
	for _, t := range y.cut(rest) {
		if !slices.ContainsFunc(rest, func(r replica) bool { return r.has(t) }) && !y.suffice(s, fresh(rest, t), t) {
			return all
		}
	}
	return rest
}

// suffice reports whether the replicas have all acknowledged samples of a stretch together. A replica that lost samples
// there does not count.
func (y *layer) suffice(s series.Shard, all []replica, t timeRange) bool {
	return y.placement.Suffice(s, func(id placement.NodeID) bool {
		return slices.ContainsFunc(all, func(r replica) bool { return r.node == y.place[id] && free(r.forgot, t) })
	})
}

// current returns the replicas without deleted samples in a stretch. If these are not enough, it returns all: it takes
// a moment until every node has heard which replicas have carried out a deletion.
func (y *layer) current(s series.Shard, all []replica, t timeRange) []replica {
	if some := fresh(all, t); y.suffice(s, some, t) {
		return some
	}
	return all
}

// fresh returns the replicas that have no deleted samples in a stretch.
func fresh(all []replica, t timeRange) []replica {
	return slices.DeleteFunc(slices.Clone(all), func(r replica) bool { return !free(r.stale, t) })
}

// gapsOf returns a replica's gaps of a kind within the times.
func (y *layer) gapsOf(node int, s series.Shard, which func(*placement.Gap) bool) []timeRange {
	var gaps []timeRange
	first, _ := s.Fingerprints(y.placement.Bits)
	for i := range y.gaps[node] {
		g := &y.gaps[node][i]
		if g.Shards.Has(first) && which(g) {
			gaps = append(gaps, timeRange{max(g.Mint, y.mint), min(g.Maxt, y.maxt)})
		}
	}
	slices.SortFunc(gaps, func(a, b timeRange) int { return cmp.Compare(a.mint, b.mint) })
	joined := gaps[:0]
	for _, g := range gaps {
		if n := len(joined); n > 0 && g.mint <= joined[n-1].maxt {
			joined[n-1].maxt = max(joined[n-1].maxt, g.maxt)
		} else {
			joined = append(joined, g)
		}
	}
	if n := len(joined); n > maxCuts {
		joined = []timeRange{{joined[0].mint, joined[n-1].maxt}}
	}
	return joined
}

// cut divides the times so that within each stretch, a replica has a gap of a kind everywhere or nowhere. Neighbouring
// stretches that are read from the same replicas are joined.
func (y *layer) cut(all []replica) []timeRange {
	begins := []int64{y.mint}
	for _, r := range all {
		for _, gaps := range [][]timeRange{r.gaps, r.forgot, r.stale, r.expired} {
			for _, g := range gaps {
				begins = append(begins, g.mint)
				if g.maxt < y.maxt {
					begins = append(begins, g.maxt+1)
				}
			}
		}
	}
	slices.Sort(begins)
	begins = slices.Compact(begins)
	out := make([]timeRange, len(begins))
	for i, b := range begins {
		out[i] = timeRange{b, y.maxt}
		if i > 0 {
			out[i-1].maxt = b - 1
		}
	}
	return join(all, out)
}

// join joins neighbouring stretches if a replica has no gap in either, or if all have gaps in both and the same
// replicas can be merged.
func join(all []replica, cuts []timeRange) []timeRange {
	any := func(t timeRange) bool { return slices.ContainsFunc(all, func(r replica) bool { return r.has(t) }) }
	alike := func(a, b timeRange) bool {
		return !slices.ContainsFunc(all, func(r replica) bool {
			return free(r.stale, a) != free(r.stale, b) || free(r.forgot, a) != free(r.forgot, b) || free(r.expired, a) != free(r.expired, b)
		})
	}
	out := cuts[:1]
	for _, t := range cuts[1:] {
		before := &out[len(out)-1]
		if both := (timeRange{before.mint, t.maxt}); any(both) || !any(*before) && !any(t) && alike(*before, t) {
			*before = both
		} else {
			out = append(out, t)
		}
	}
	return out
}

// align widens the stretches in which all replicas have gaps to whole minutes, and shortens their neighbours. It changes
// nothing unless the replicas together have all samples at all times, so it never causes missing data.
func (y *layer) align(s series.Shard, all []replica, cuts []timeRange) []timeRange {
	if slices.ContainsFunc(all, func(r replica) bool { return len(r.forgot)+len(r.stale) > 0 }) ||
		!y.suffice(s, all, timeRange{y.mint, y.maxt}) {
		return cuts
	}
	var out []timeRange
	for _, t := range cuts {
		merged := y.pick(all, t, -1) < 0
		if merged {
			t = y.widen(t)
			for len(out) > 0 && out[len(out)-1].mint >= t.mint {
				out = out[:len(out)-1]
			}
		}
		if len(out) > 0 {
			switch before := &out[len(out)-1]; {
			case before.maxt >= t.maxt:
				continue
			case merged:
				before.maxt = t.mint - 1
			default:
				t.mint = before.maxt + 1
			}
		}
		out = append(out, t)
	}
	return join(all, out)
}

// widen returns the whole minutes that contain a stretch, within the times of the plan.
func (y *layer) widen(t timeRange) timeRange {
	past := func(t int64) uint64 { return uint64((t%alignMillis + alignMillis) % alignMillis) }
	// The distances to the ends of the plan are unsigned, since they may exceed an int64.
	t.mint -= int64(min(past(t.mint), uint64(t.mint-y.mint)))
	t.maxt += int64(min(alignMillis-1-past(t.maxt), uint64(y.maxt-t.maxt)))
	return t
}

// has reports whether the replica has no gap in the stretch.
func (r *replica) has(t timeRange) bool { return free(r.gaps, t) }

// free reports whether none of the gaps reaches into the stretch.
func free(gaps []timeRange, t timeRange) bool {
	return !slices.ContainsFunc(gaps, func(g timeRange) bool { return g.mint <= t.maxt && t.mint <= g.maxt })
}

// pick returns the node that reads the stretch, or -1 if each replica has a gap there. It prefers the first of all
// nodes, which is this one, then the node that read the stretch before, then the one with the best rank.
func (y *layer) pick(all []replica, t timeRange, last int) int {
	best := -1
	for _, r := range all {
		switch {
		case !r.has(t):
		case y.rank[r.node] == 0:
			return r.node
		case best < 0 || r.node == last || best != last && y.rank[r.node] < y.rank[best]:
			best = r.node
		}
	}
	return best
}

func (y *layer) add(s series.Shard, node int, t timeRange, merged, gaps bool) {
	simple := !gaps && t.mint == y.mint && t.maxt == y.maxt
	if simple && y.simple[node] > 0 {
		y.parts[y.simple[node]-1].Shards.Add(s)
		return
	}
	key := partKey{node, t.mint, t.maxt, merged, gaps}
	i, ok := y.byPart[key]
	if !ok {
		i = len(y.parts)
		if y.byPart[key] = i; simple {
			y.simple[node] = i + 1
		}
		y.parts = append(y.parts, Part{
			Node: y.node(node), Shards: &series.ShardSet{Bits: y.placement.Bits},
			Mint: t.mint, Maxt: t.maxt, Merged: merged, Gaps: gaps,
		})
	}
	y.parts[i].Shards.Add(s)
}

func (y *layer) miss(s series.Shard, t timeRange, cause coverage.Cause, why string) {
	key := missKey{t.mint, t.maxt, why}
	i, ok := y.byMiss[key]
	if !ok {
		i = len(y.missing)
		y.byMiss[key] = i
		y.missing = append(y.missing, newMissing(&series.ShardSet{Bits: y.placement.Bits}, t, cause, why))
	}
	y.missing[i].Shards.Add(s)
}
