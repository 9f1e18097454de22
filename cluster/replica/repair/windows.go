package repair

import "github.com/barograph-db/barograph/storage/series"

// windowFetches is fetches for a downsampled day or month. Its chunks span several slots, and are sent whole. So it keeps
// consecutive slots that differ together, and divides them by series instead, into fetches of about maxSamples.
func windowFetches(q DigestRequest, here, there []series.Digest, maxSamples uint64) (out []TimeRange) {
	shards, slots := list(q.Shards), q.slots()
	differs := func(cell int) bool { return there[cell].Samples > 0 && there[cell] != here[cell] }

	slotDiffers := make([]bool, slots+1)
	for cell := range there {
		slotDiffers[cell%slots] = slotDiffers[cell%slots] || differs(cell)
	}

	for first := 0; first < slots; first++ {
		if !slotDiffers[first] {
			continue
		}
		end := first
		for slotDiffers[end] {
			end++
		}

		groups := shardGroups{bits: q.Shards.Bits, maxSamples: maxSamples}
		for i, s := range shards {
			needed, samples := false, uint64(0)
			for cell := i*slots + first; cell < i*slots+end; cell++ {
				needed = needed || differs(cell)
				samples += there[cell].Samples
			}
			if needed {
				groups.add(s, samples)
			}
		}

		mint, _ := q.slot(first)
		_, maxt := q.slot(end - 1)
		for _, set := range groups.sets {
			out = append(out, TimeRange{Shards: set, Mint: mint, Maxt: maxt})
		}
		first = end
	}
	return out
}

// shardGroups divides shards into sets of at most about maxSamples.
type shardGroups struct {
	bits       uint8
	maxSamples uint64

	sets []*series.ShardSet
	room uint64 // in the last set
}

// add adds a shard that has samples.
func (g *shardGroups) add(s series.Shard, samples uint64) {
	if samples <= g.room {
		g.sets[len(g.sets)-1].Add(s)
		g.room -= samples
		return
	}

	whole := setOf(g.bits, []series.Shard{s})
	if samples <= g.maxSamples {
		g.sets = append(g.sets, whole)
		g.room = g.maxSamples - samples
		return
	}

	width := series.Prefixes >> g.bits
	start, pieces := int(s)*width, int(min(samples/g.maxSamples+1, uint64(width)))
	for n := range pieces {
		g.sets = append(g.sets, whole.Between(start+n*width/pieces, start+(n+1)*width/pieces))
	}
	g.room = 0
}
