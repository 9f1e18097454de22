package block

import (
	"iter"
	"math"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// A copy or a comparison reads a part in many selections, each of a range of fingerprints that may be far smaller than a shard.
// Such a bulk selection is never repeated, and neither its memory nor its work should follow the size of the shard.

// bulkSymbolBytes is the memory for the symbols of a bulk selection, which it needs only while it reads labels.
const bulkSymbolBytes = 8 << 20

// pinnedSymbolBytes is the memory up to which other selections keep whole blocks of symbols, which they share with the cache. It is
// not charged, since it hardly depends on the number of series. Beyond it, they keep only the symbols of their own series.
const pinnedSymbolBytes = 8 << 20

func (s *selection) isBulk() bool { return s.sel.Bulk || len(s.sel.Matchers) == 0 }

// eachLabels calls visit with the labels of each pick until it returns false. They are valid during the call.
func (s *selection) eachLabels(picks []pick, visit func(pick, series.Labels) (more bool, err error)) error {
	rows, err := s.part.blocks(s.reader, keys.Labels)
	if err != nil {
		return err
	}
	defer rows.close()

	text := newLabelReader(s.part, s.reader, s.header)
	ahead, err := s.symbolsAhead(picks)
	if err != nil {
		return err
	}
	copy(text.symbols, ahead)

	var symbols *preloader
	unloaded := 0
	for i, p := range picks {
		if i%checkEvery == 0 {
			if err := s.take(0); err != nil {
				return err
			}
		}
		if symbols == nil && (s.isBulk() || text.pinned > pinnedSymbolBytes) {
			symbols, unloaded = s.preloader(text), i
		}
		if symbols != nil && i == unloaded {
			next := picks[i:]
			if s.sel.SkipChunks && s.sel.Limit > 0 && s.sel.Shards == nil {
				next = next[:min(len(next), s.sel.Limit)]
			}
			n, err := symbols.load(ordinalsOf(next))
			if err != nil {
				return err
			}
			unloaded += n
		}

		row, err := rows.at(p.ordinal / rowsPerBlock)
		if err != nil {
			return err
		}
		ls, err := text.labels(row, p.ordinal)
		if err != nil {
			return err
		}
		if more, err := visit(p, ls); err != nil || !more {
			return err
		}
	}
	return nil
}

// preloader returns the preloader of a selection. That of a query reads each block once, and is charged for what it keeps.
func (s *selection) preloader(text *labelReader) *preloader {
	symbols := newPreloader(text, bulkSymbolBytes)
	if !s.isBulk() {
		symbols = newPreloader(text, math.MaxInt32)
		symbols.take = s.take
	}
	symbols.useCache = s.part.cache.fits(int64(s.header.symbols) * typicalSymbolBytes)
	return symbols
}

func ordinalsOf(picks []pick) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for _, p := range picks {
			if !yield(p.ordinal) {
				return
			}
		}
	}
}

// prefixes has the highest 16 bits of the fingerprint of each series of a shard, by ordinal. A part does not store fingerprints,
// so without these every selection of a fraction of the shard would read the labels of all its series.
type prefixes []series.Shard

func (p prefixes) size() int64 { return 2 * int64(len(p)) }

// prefixSection is the section of prefixes in the cache; the index has no such section.
const prefixSection keys.Section = 0xfb

// narrow removes the ordinals that are in a requested shard of the part, but not in the requested fraction of it. It may leave some.
func (s *selection) narrow(ordinals *roaring.Bitmap) error {
	h, wanted := s.header, s.sel.Shards
	if !s.isBulk() || wanted == nil || wanted.Bits <= h.ShardBits || ordinals.IsEmpty() {
		return nil
	}

	touched, whole := wanted.Overlapping(h.ShardBits), wanted.Within(h.ShardBits)
	for i, shard := range h.shards {
		if !touched.Contains(shard) || whole.Contains(shard) {
			continue
		}
		own, err := s.part.shardOrdinals(s.reader, h, i)
		if err != nil {
			return err
		}
		if own.AndCardinality(ordinals) <= uint64(h.seriesOf(i))/4 {
			continue // Where matchers have left few series, reading their labels is cheaper.
		}

		all := own.ToArray()
		known, err := s.prefixesOf(shard, all)
		if err != nil {
			return err
		}
		unwanted := all[:0]
		for j, ordinal := range all {
			if !wanted.Contains(known[j] >> (maxShardBits - wanted.Bits)) {
				unwanted = append(unwanted, ordinal)
			}
		}
		ordinals.AndNot(roaring.BitmapOf(unwanted...))
	}
	return nil
}

// prefixesOf returns the prefixes of a shard with these ordinals, through the cache.
func (s *selection) prefixesOf(shard series.Shard, ordinals []uint32) (prefixes, error) {
	key := cacheKey{part: s.header.Part, section: prefixSection, block: uint32(shard)}
	if known, ok := s.part.cache.get(key).(prefixes); ok {
		return known, nil
	}

	all := make([]pick, len(ordinals))
	for j, ordinal := range ordinals {
		all[j].ordinal = ordinal
	}
	known := make(prefixes, 0, len(all))
	err := s.eachLabels(all, func(p pick, ls series.Labels) (bool, error) {
		fingerprint := ls.Fingerprint()
		if fingerprint.Shard(s.header.ShardBits) != shard {
			return false, s.part.wrongShard(p.ordinal)
		}
		known = append(known, fingerprint.Shard(maxShardBits))
		return true, nil
	})
	if err != nil {
		return nil, err
	}

	s.part.cache.put(key, known)
	return known, nil
}
