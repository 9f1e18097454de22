package block

import (
	"slices"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// found is the cached result of a search for series in a part. Parts are immutable, and dashboards select the same series
// all day: finding them takes as long as reading and evaluating an hour of their samples.
type found struct {
	request        string
	shards, hidden *series.ShardSet // of the selector, and of the part at that time
	picks          []pick
	result         []chunk.Series // without chunks
	text           int64          // memory of their labels, which they share with the results
}

func (f *found) size() int64 {
	return f.text + int64(len(f.request)) + int64(unsafe.Sizeof(found{})+unsafe.Sizeof(series.ShardSet{})) +
		int64(len(f.picks))*int64(unsafe.Sizeof(pick{})+unsafe.Sizeof(chunk.Series{}))
}

// foundSection is the section of these entries in the cache; the index has no such section. They are keyed by a hash of the
// request.
const foundSection keys.Section = 0xfe

// isCached reports whether the series and rows of the selection are cached. Those of batches would only evict each other, and the
// headers, matches and timestamps that every batch needs.
func (s *selection) isCached() bool { return !s.isBulk() && s.sel.ReadAhead == nil }

// find returns the series from the cache, or searches for them.
func (s *selection) find() error {
	if !s.isCached() {
		return s.search()
	}
	if s.sel.SkipChunks && s.sel.Limit > 0 {
		return s.search() // The search stops at the limit.
	}
	text, hidden := s.request(), s.part.hidden.Load()
	key := cacheKey{part: s.part.meta.Part, section: foundSection, block: hashSelector(text, s.sel.Shards)}
	if f, ok := s.part.cache.get(key).(*found); ok {
		if f.request == string(text) && f.hidden == hidden && sameShards(f.shards, s.sel.Shards) {
			return s.use(f)
		}
		s.part.cache.forget(key)
	}
	if err := s.search(); err != nil {
		return err
	}
	f := &found{request: string(text), shards: s.sel.Shards, hidden: hidden, picks: s.picks, result: s.result, text: s.labelBytes}
	if !s.part.cache.fits(f.size()) {
		return nil
	}
	if err := s.take(f.size() - f.text); err != nil {
		return err
	}
	f.picks, f.result = slices.Clone(s.picks), slices.Clone(s.result)
	s.part.cache.put(key, f)
	return nil
}

// use takes the series from a cached result.
func (s *selection) use(f *found) (err error) {
	if err := s.take(f.size()); err != nil {
		return err
	}
	s.picks, s.result = slices.Clone(f.picks), slices.Clone(f.result)
	s.header, err = s.part.header(s.reader)
	return err
}

func hashSelector(matchers []byte, shards *series.ShardSet) uint32 {
	hash := uint32(xxhash.Sum64(matchers))
	if shards != nil {
		for s := range shards.All() {
			hash = hash*31 + uint32(s) + 1
		}
	}
	return hash
}

func sameShards(a, b *series.ShardSet) bool {
	return a == b || a != nil && b != nil && *a == *b
}
