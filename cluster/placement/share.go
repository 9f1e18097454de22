package placement

import (
	"cmp"
	"slices"
)

// zone has the active nodes of a zone, and its limits for each shard.
type zone struct {
	name        string
	nodes       []int // indexes in board.ids
	least, most int   // replicas of one shard
	weight      uint64
}

// due is a zone or a node that gets a share. The share depends on the weight, within limits; held, the replicas that it
// already has, decides ties of the rounding.
type due struct {
	weight      uint64
	least, most int
	held        int
}

// shares splits total by weight, within limits. The limits must allow it.
//
// Shares beyond a limit are set to the limit, and the rest is split among the others, until no limit is exceeded.
// Rounding favours the largest fractions, and then those that hold the most beyond their share.
func shares(total int, all []due) []int {
	out := make([]int, len(all))
	open := make([]int, len(all))
	for i := range open {
		open[i] = i
	}
	for len(open) > 0 {
		weights := uint64(0)
		for _, i := range open {
			weights += all[i].weight
		}
		// If some shares are below their minimum and others above their maximum, first fix the group with the larger
		// total difference: fixing the other group could turn out to be wrong.
		var low, high []int
		under, over := 0.0, 0.0
		for _, i := range open {
			share := float64(total) * float64(all[i].weight) / float64(weights)
			if d := float64(all[i].least) - share; d > 0 {
				low, under = append(low, i), under+d
			} else if d := share - float64(all[i].most); d > 0 {
				high, over = append(high, i), over+d
			}
		}
		bounded, bound := low, func(i int) int { return all[i].least }
		if over > under || len(low) == 0 {
			bounded, bound = high, func(i int) int { return all[i].most }
		}
		if len(bounded) == 0 {
			round(total, weights, all, open, out)
			break
		}
		for _, i := range bounded {
			out[i] = bound(i)
			total -= out[i]
		}
		open = slices.DeleteFunc(open, func(i int) bool { return slices.Contains(bounded, i) })
	}
	return out
}

// round rounds the open shares, so that their sum is total.
func round(total int, weights uint64, all []due, open, out []int) {
	rest := total
	remainder := make(map[int]uint64, len(open))
	for _, i := range open {
		product := uint64(total) * all[i].weight
		out[i] = int(product / weights)
		remainder[i] = product % weights
		rest -= out[i]
	}
	order := slices.Clone(open)
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(remainder[b], remainder[a]), cmp.Compare(all[b].held-out[b], all[a].held-out[a]))
	})
	for _, i := range order {
		if rest > 0 && out[i] < all[i].most {
			out[i]++
			rest--
		}
	}
}

// bound sets how many replicas of a shard each zone has: l or l+1, limited by its nodes.
func bound(zones []zone, replicas int) {
	least := 0
	for fits(zones, least+1) <= replicas && least < replicas {
		least++
	}
	for i := range zones {
		z := &zones[i]
		z.least, z.most = min(least, len(z.nodes)), min(least+1, len(z.nodes))
		if fits(zones, least) == replicas {
			z.most = z.least
		}
	}
}

// fits returns how many replicas a shard can have with at most each in every zone.
func fits(zones []zone, each int) int {
	n := 0
	for i := range zones {
		n += min(each, len(zones[i].nodes))
	}
	return n
}
