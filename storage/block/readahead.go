package block

import (
	"cmp"
	"sync"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/series"
)

// A query that reads a year in batches of fingerprints needs almost every block of symbols of every part for each batch, and no
// cache holds them all. With series.ReadAhead, a batch also extracts the symbols of the following batches from the blocks that it
// decompresses, as far as the memory allows.

// aheadKey identifies the selections that differ only in their shards.
type aheadKey struct {
	part    *Part
	request string
}

// symbolsAhead has the symbols of the series that the next batches will select from a part.
type symbolsAhead struct {
	sync.Mutex
	ordinals   *roaring.Bitmap // the series whose symbols it has
	symbols    []*symbolBlock  // read-only
	maxSymbols int             // as the last preloader has estimated it
	taken      int64
	// reach is the number of prefixes of fingerprints that it loads at most.
	reach int
	// tooSmall is set once the memory has not even sufficed for one batch.
	tooSmall bool
}

// symbolsAhead returns the symbols of all picks, or nil if the selection has to read them itself.
func (s *selection) symbolsAhead(picks []pick) ([]*symbolBlock, error) {
	if s.sel.ReadAhead == nil || s.isBulk() {
		return nil, nil
	}
	key := aheadKey{part: s.part, request: string(s.request())}
	state, _ := s.sel.ReadAhead.State.LoadOrStore(key, &symbolsAhead{ordinals: roaring.New(), reach: series.Prefixes})
	a := state.(*symbolsAhead)

	// Only a selection that needs the same symbols waits for this lock.
	a.Lock()
	defer a.Unlock()
	if a.tooSmall || a.has(picks) {
		return a.symbols, nil
	}
	for {
		if err := a.load(s); err != nil {
			return nil, err
		}
		if a.has(picks) {
			return a.symbols, nil
		}

		// With several metrics, the series of a batch lie all over their band, among those of later batches. If the symbols of
		// the whole band don't fit, those of fewer shards may.
		h := s.header
		a.reach = min(a.reach, series.Prefixes>>(h.ShardBits-h.BandBits)) / 2
		if a.reach < series.Prefixes>>h.ShardBits {
			a.symbols, a.tooSmall = nil, true
			return nil, nil
		}
	}
}

func (a *symbolsAhead) has(picks []pick) bool {
	for _, p := range picks {
		if !a.ordinals.Contains(p.ordinal) {
			return false
		}
	}
	return true
}

// load replaces the symbols by those of the series from a batch on.
func (a *symbolsAhead) load(s *selection) error {
	a.ordinals, a.symbols = roaring.New(), nil
	ahead, from := s.sel.ReadAhead, firstPrefix(cmp.Or(s.sel.ReadAhead.Current, s.sel.Shards))
	upcoming, err := s.part.within(s.reader, s.header, ahead.Shards.Between(from, min(from+a.reach, series.Prefixes)))
	if err != nil {
		return err
	}
	upcoming, err = s.liveWithin(upcoming)
	if err != nil {
		return err
	}

	loader := newPreloader(newLabelReader(s.part, s.reader, s.header), ahead.Bytes)
	if a.maxSymbols > 0 {
		loader.maxSymbols = a.maxSymbols
	}
	n, err := loader.load(upcoming.Iterate)
	if err != nil {
		return err
	}
	if firstLeftOut, err := upcoming.Select(uint32(n)); err == nil {
		upcoming.RemoveRange(uint64(firstLeftOut), uint64(s.header.count()))
	}

	symbols := loader.text.symbols
	bytes := loader.bytes + bitmapSize(upcoming) + int64(len(symbols))*int64(unsafe.Sizeof(symbols[0])+unsafe.Sizeof(symbolMask{}))
	if err := ahead.Take(max(bytes-a.taken, 0)); err != nil {
		return err
	}
	a.ordinals, a.symbols, a.maxSymbols, a.taken = upcoming, symbols, loader.maxSymbols, max(a.taken, bytes)
	return nil
}

// firstPrefix returns the lowest prefix of a set's fingerprints. A nil set has all.
func firstPrefix(set *series.ShardSet) int {
	if set != nil {
		for shard := range set.All() {
			return int(shard) << (series.PrefixBits - set.Bits)
		}
	}
	return 0
}
