package move

import (
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// requestBytes is the estimated size of what is copied between two saves of the progress. A deletion waits for that long.
const requestBytes = 64 << 20

// position is the progress within the time range that ends at state.Before.
type position struct {
	Mint int64 `json:"mint"`
	// Prefix is the first of the prefixes (see series.PrefixBits) that are still to be copied.
	Prefix int `json:"prefix"`
}

// request is what is copied at once: the series of a time range whose prefixes are at least from and less than end.
type request struct {
	series.Span
	from, end int
}

// remaining returns the times that the next request is chosen from.
func (s *state) remaining(oldest int64) series.Span {
	span := series.Span{Mint: oldest, Maxt: s.Before - 1}
	if s.Before == everything {
		span.Maxt = everything
	}
	if s.Within != nil {
		span.Mint = s.Within.Mint
	}
	return span
}

// advance records that a request has been copied.
func (s *state) advance(r request) {
	if r.end < series.Prefixes {
		s.Within = &position{Mint: r.Mint, Prefix: r.end}
		return
	}
	s.Before, s.Within = r.Mint, nil
}

// nextRequest returns the next request for some shards, given the senders' extents in the remaining time.
func (s *state) nextRequest(shards *series.ShardSet, remaining series.Span, extents []series.Extent) request {
	r := request{Span: remaining}
	if s.Within != nil {
		r.from = s.Within.Prefix
	} else {
		r.Mint = newestRange(remaining, extents)
	}

	var bytes int64
	for _, e := range extents {
		if e.Overlaps(r.Span) {
			bytes += e.Bytes
		}
	}
	r.end = endOfShare(shards, r.from, int(bytes/requestBytes)+1)
	return r
}

// newestRange returns the start of the time range that has the newest extent, and as many older ones as keep it small.
func newestRange(remaining series.Span, extents []series.Extent) (mint int64) {
	var bytes int64
	for i, e := range slices.Backward(extents) {
		bytes += e.Bytes
		if isNewest := i == len(extents)-1; !isNewest && bytes > littleBytes {
			return min(max(extents[i+1].Mint, remaining.Mint), remaining.Maxt)
		}
	}
	return remaining.Mint
}

// endOfShare divides the series of some shards into at least n shares, and returns the end of the one that begins at a prefix.
func endOfShare(shards *series.ShardSet, from, n int) (end int) {
	width := series.Prefixes >> shards.Bits
	share := max(1, shards.Len()*width/n)
	if share > width { // Whole shards are cheaper to read.
		share -= share % width
	}

	for prefix := from; prefix < series.Prefixes; prefix++ {
		if !shards.Contains(series.Shard(prefix / width)) {
			continue
		}
		if share == 0 {
			return prefix
		}
		share--
	}
	return series.Prefixes
}

// reached returns how far back the copy of some shards has come. A time range of which only some series are copied counts in
// proportion, since a month can take hours.
func (s *state) reached(shards *series.ShardSet, now int64) int64 {
	if s.Within == nil || shards.Len() == 0 {
		return s.Before
	}

	prefixes := func(set *series.ShardSet) float64 { return float64(set.Len() << (series.PrefixBits - set.Bits)) }
	share := prefixes(shards.Between(0, s.Within.Prefix)) / prefixes(shards)
	end := min(s.Before, now)
	return end - int64(share*float64(max(end-s.Within.Mint, 0)))
}
