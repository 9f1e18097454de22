package placement

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// replicaSet is a set of nodes, and the shards that have their replicas on exactly these nodes.
type replicaSet struct {
	nodes  []int // sorted indexes in board.ids
	shards []int
	// open is a number of shards. In a present set, it counts those that no new set accounts for yet. In a new set, it
	// counts those that it is still to be given.
	open int
}

// group changes the board so that every node has its share in few replica sets. It repeats until a round brings no
// improvement, so it does not change its own result. Each round after the first one reduces the number of pairs.
func (b *board) group() {
	for balanced := b.balanced(); ; balanced = true {
		present := b.replicaSets()
		b.share(b.roundingOrder(newPacker(b, present).pack()))
		next := b.withReplicas(assign(len(b.held), len(b.ids), present, newPacker(b, present).pack()))
		if balanced && pairs(next.held) >= pairs(b.held) {
			return
		}
		*b = *next
	}
}

// withReplicas returns a board with the same nodes and shares, and other replicas.
func (b *board) withReplicas(held [][]int) *board {
	next := *b
	next.held, next.on = make([][]int, len(held)), make([][]int, len(b.ids))
	for s, nodes := range held {
		for _, n := range nodes {
			next.add(s, n)
		}
	}
	return &next
}

// balanced reports whether every node has its share, and every shard the right number of replicas in each zone.
func (b *board) balanced() bool {
	for n := range b.ids {
		if b.surplus(n) != 0 {
			return false
		}
	}
	for s := range b.held {
		if len(b.held[s]) != b.replicas {
			return false
		}
		for z := range b.zones {
			if n := b.inZone(s, z); n < b.zones[z].least || n > b.zones[z].most {
				return false
			}
		}
	}
	return true
}

// replicaSets returns the replica sets of the board, those with the most shards first.
func (b *board) replicaSets() []replicaSet {
	var sets []replicaSet
	var key []byte
	index := map[string]int{}
	for s, nodes := range b.held {
		slices.Sort(nodes)
		key = key[:0]
		for _, n := range nodes {
			key = binary.AppendUvarint(key, uint64(n))
		}
		i, known := index[string(key)]
		if !known {
			i, index[string(key)] = len(sets), len(sets)
			sets = append(sets, replicaSet{nodes: nodes})
		}
		sets[i].shards = append(sets[i].shards, s)
		sets[i].open++
	}
	slices.SortStableFunc(sets, func(x, y replicaSet) int { return cmp.Compare(y.open, x.open) })
	return sets
}

// pairs counts the pairs of nodes that share a shard, given the sorted nodes of each shard.
func pairs[N comparable](shards [][]N) int {
	all := map[[2]N]bool{}
	for _, nodes := range shards {
		for i, x := range nodes {
			for _, y := range nodes[:i] {
				all[[2]N{x, y}] = true
			}
		}
	}
	return len(all)
}

// roundingOrder returns each node's priority for having its share rounded up. Nodes whose largest set is the same have
// the same priority: if their shares were rounded differently, each odd shard would need a replica set of its own. The
// sets in which rounding up saves the most moves come first.
func (b *board) roundingOrder(sets []replicaSet) []int {
	slices.SortStableFunc(sets, func(x, y replicaSet) int { return cmp.Compare(y.open, x.open) })
	priority := make([]int, len(b.ids))
	for i, set := range sets {
		saved := 0
		for _, n := range set.nodes {
			if len(b.on[n]) > b.roundedDown(n) {
				saved++
			}
		}
		for _, n := range set.nodes {
			if priority[n] == 0 {
				priority[n] = (saved+1)*len(sets) - i
			}
		}
	}
	return priority
}

// roundedDown returns the smallest share among the nodes with the same zone and weight as this one.
func (b *board) roundedDown(node int) int {
	least := b.quota[node]
	for _, n := range b.zones[b.zoneOf[node]].nodes {
		if b.weights[n] == b.weights[node] {
			least = min(least, b.quota[n])
		}
	}
	return least
}

// packer divides the shares of the nodes into few replica sets.
//
// It maintains that the remaining shares can be placed: no node has more room than there are shards left, and the room
// of each zone is within the zone's limits for that many shards. Each set gets as many shards as this allows, so it
// makes at least one more node or zone reach a limit for good. Hence there are at most as many sets as nodes and zones.
type packer struct {
	b        *board
	present  []replicaSet
	left     int            // shards without a set
	room     []int          // the rest of each node's share
	zoneRoom []int          // the sum of room by zone
	holds    []int          // by node: the open shards of its present sets
	peers    []map[int]bool // by node: the nodes that it shares a new set with
}

func newPacker(b *board, present []replicaSet) *packer {
	k := &packer{
		b: b, present: slices.Clone(present), left: len(b.held), room: slices.Clone(b.quota),
		zoneRoom: make([]int, len(b.zones)), holds: make([]int, len(b.ids)), peers: make([]map[int]bool, len(b.ids)),
	}
	for n := range b.ids {
		k.zoneRoom[b.zoneOf[n]] += k.room[n]
		k.holds[n], k.peers[n] = len(b.on[n]), map[int]bool{}
	}
	return k
}

// pack returns the new replica sets with their sizes in open.
func (k *packer) pack() (sets []replicaSet) {
	for k.left > 0 {
		from := k.mostValuable()
		nodes := k.complete(from.nodes)
		size := k.capacity(nodes)
		k.left -= size
		for _, n := range nodes {
			k.room[n] -= size
			k.zoneRoom[k.b.zoneOf[n]] -= size
			for _, peer := range nodes {
				k.peers[n][peer] = true
			}
		}
		for _, n := range from.nodes {
			k.holds[n] -= min(size, from.open)
		}
		from.open -= min(size, from.open)
		sets = append(sets, replicaSet{nodes: nodes, open: size})
	}
	return sets
}

// mostValuable returns the present set of which the most replicas can stay where they are. Among equals it prefers the
// one whose nodes have the most room, which makes for large sets.
func (k *packer) mostValuable() *replicaSet {
	var best *replicaSet
	bestKept, bestRoom := -1, 0
	for i := range k.present {
		set := &k.present[i]
		if set.open == 0 {
			continue
		}
		kept, room := 0, 0
		for _, n := range set.nodes {
			kept += min(set.open, k.room[n])
			room += k.room[n]
		}
		if kept > bestKept || kept == bestKept && room > bestRoom {
			best, bestKept, bestRoom = set, kept, room
		}
	}
	return best
}

// complete returns a valid replica set with as many of the given nodes as possible.
func (k *packer) complete(keep []int) []int {
	// A zone has its average number of replicas per remaining shard, rounded down or up. extra zones round up.
	inZone, extra := make([]int, len(k.b.zones)), k.b.replicas
	for _, room := range k.zoneRoom {
		extra -= room / k.left
	}
	nodes := make([]int, 0, k.b.replicas)
	for len(nodes) < k.b.replicas {
		best, bestRank := -1, [6]int{}
		for n, room := range k.room {
			z := k.b.zoneOf[n]
			fits := inZone[z] < k.zoneRoom[z]/k.left || extra > 0 && inZone[z]*k.left < k.zoneRoom[z]
			if room == 0 || !fits || slices.Contains(nodes, n) {
				continue
			}
			if rank := k.rank(n, nodes, keep); best < 0 || slices.Compare(rank[:], bestRank[:]) > 0 {
				best, bestRank = n, rank
			}
		}
		z := k.b.zoneOf[best]
		if inZone[z]++; inZone[z] > k.zoneRoom[z]/k.left {
			extra--
		}
		nodes = append(nodes, best)
	}
	slices.Sort(nodes)
	return nodes
}

// rank says how well a node suits a set that has the chosen nodes so far. Earlier elements take precedence.
func (k *packer) rank(node int, chosen, keep []int) [6]int {
	required := k.room[node] / k.left // 1 if it needs all remaining shards to reach its share
	// Twins are peers with the same room, such as the nodes of a group. Separating them would take more sets, and more
	// moves at the next change.
	twins, kept, peers, size := 0, 0, 0, k.room[node]
	if slices.Contains(keep, node) {
		kept = 1
	}
	for _, n := range chosen {
		if k.peers[node][n] {
			peers++
			if k.room[n] == k.room[node] {
				twins++
			}
		}
		size = min(size, k.room[n])
	}
	return [6]int{required, twins, kept, peers, size, k.room[node] - k.holds[node]}
}

// capacity returns how many shards a set can take, so that the remaining shares can still be placed.
func (k *packer) capacity(nodes []int) int {
	size, inZone := k.left, make([]int, len(k.b.zones))
	for n, room := range k.room {
		if slices.Contains(nodes, n) {
			size = min(size, room)
			inZone[k.b.zoneOf[n]]++
		} else {
			size = min(size, k.left-room)
		}
	}
	for i, z := range k.b.zones {
		if inZone[i] > z.least {
			size = min(size, k.zoneRoom[i]-z.least*k.left)
		} else if inZone[i] < z.most {
			size = min(size, z.most*k.left-k.zoneRoom[i])
		}
	}
	return size
}

// assign distributes the shards of the present sets among the new ones, and returns the nodes of each shard. It matches
// sets with the most nodes in common first.
func assign(shards, nodes int, present, sets []replicaSet) [][]int {
	setsOf := make([][]int, nodes)
	for i, set := range sets {
		for _, n := range set.nodes {
			setsOf[n] = append(setsOf[n], i)
		}
	}
	type match struct{ from, to int }
	var matches [MaxFactor + 1][]match // by the number of common nodes
	common := make([]int, len(sets))
	for from, set := range present {
		for _, n := range set.nodes {
			for _, to := range setsOf[n] {
				common[to]++
			}
		}
		for _, n := range set.nodes {
			for _, to := range setsOf[n] {
				if c := common[to]; c > 0 {
					matches[c], common[to] = append(matches[c], match{from, to}), 0
				}
			}
		}
	}

	held, given := make([][]int, shards), make([]int, len(present))
	give := func(from, to int) {
		for ; given[from] < len(present[from].shards) && sets[to].open > 0; given[from]++ {
			held[present[from].shards[given[from]]] = sets[to].nodes
			sets[to].open--
		}
	}
	for _, equal := range slices.Backward(matches[:]) {
		for _, m := range equal {
			give(m.from, m.to)
		}
	}
	for from, to := 0, 0; from < len(present); {
		if give(from, to); given[from] == len(present[from].shards) {
			from++
		} else {
			to++
		}
	}
	return held
}
