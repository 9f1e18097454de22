package textimport

import (
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// longLabelBytes is the length above which a label is long.
const longLabelBytes = 256

// longLabels limits the size of the distinct long labels in an import. They stay in the index of the head, and the limit of
// active series assumes that labels are short. Other requests are limited by their size, but an import has no such limit.
type longLabels struct {
	limit int64 // bytes; negative: none
	bytes int64
	seen  map[uint64]struct{}
}

// add counts the labels of a series, and returns an error if they exceed the limit.
func (l *longLabels) add(h *ingest.Hasher, pairs []series.Pair) error {
	for _, p := range pairs {
		n := int64(len(p.Name) + len(p.Value))
		if n <= longLabelBytes || l.limit < 0 {
			continue
		}
		key := h.Sum(p.Name).Lo ^ h.Sum(p.Value).Hi
		if _, ok := l.seen[key]; ok {
			continue
		}
		if l.bytes += n; l.bytes > l.limit {
			return l.err()
		}
		if l.seen == nil {
			l.seen = map[uint64]struct{}{}
		}
		l.seen[key] = struct{}{}
	}
	return nil
}

// err returns an error once the limit is exceeded.
func (l *longLabels) err() error {
	if l.limit < 0 || l.bytes <= l.limit {
		return nil
	}
	return ingest.Errorf(ingest.DecodedTooLarge, "its distinct labels of more than %d bytes take more than in_flight_bytes allows one request, which is %d; split the import",
		longLabelBytes, l.limit)
}
