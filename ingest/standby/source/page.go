package source

import (
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
)

// pageSet ends a set between two prefixes, once the response is full. It must not be full before the first series.
type pageSet struct {
	chunk.SeriesSet
	full func() bool
	// last is the prefix of the current series. next is that of the first one that was left out, or 0 if none was.
	last, next feed.Prefix
}

func (s *pageSet) Next() bool {
	if s.next > 0 || !s.SeriesSet.Next() {
		return false
	}

	at := feed.PrefixOf(s.At().Fingerprint)
	if at > s.last && s.full() {
		s.next = at
		return false
	}
	s.last = at
	return true
}
