package block

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// Part reads a part. It is safe for concurrent use, as long as the part exists.
type Part struct {
	meta  Meta
	cache *Cache
	// hidden are the shards that are skipped; nil means none.
	hidden atomic.Pointer[series.ShardSet]
	// trimmed is the number of bytes freed by Trim.
	trimmed atomic.Int64
	// summaryCorrupt is set once the summary or its postings could not be decoded.
	summaryCorrupt atomic.Bool
}

// Open returns the part that meta describes, which comes from List or Builder.Finish. It reads nothing.
func Open(meta Meta, cache *Cache) *Part { return &Part{meta: meta, cache: cache} }

// Meta returns the description of the part as it was written, with the current size on disk.
func (p *Part) Meta() Meta {
	m := p.meta
	m.Bytes -= p.trimmed.Load()
	return m
}

// LabelNames returns the sorted label names of the matching series; the list is read-only. The selector's shards and limit are not
// used. Its time range only selects among the days of the part, and is ignored if it has none of them.
func (p *Part) LabelNames(r pebble.Reader, sel series.Selector) ([]string, error) {
	names, err := p.remembered(r, "names\x00", sel, func(s *source) ([]string, error) {
		return index.LabelNames(s, sel.Take)
	})
	if err != nil {
		return nil, fmt.Errorf("label names of part %s: %w", p.meta.Part, err)
	}
	return names, nil
}

// LabelValues is LabelNames for the values of a label.
func (p *Part) LabelValues(r pebble.Reader, name string, sel series.Selector) ([]string, error) {
	filter, selecting := index.SplitMatchers(name, sel.Matchers)
	sel.Matchers = selecting
	about := fields.AppendText(fields.AppendText([]byte("values\x00"), name), series.AppendMatchersKey(nil, filter))

	values, err := p.remembered(r, string(about), sel, func(s *source) ([]string, error) {
		return index.LabelValues(s, sel.Take, name, filter)
	})
	if err != nil {
		return nil, fmt.Errorf("label values of part %s: %w", p.meta.Part, err)
	}
	return values, nil
}

// readError returns the error of a read of the part. Corruption is counted and marked with ErrCorrupt; Pebble's own error
// names the table and the block.
func (p *Part) readError(what string, err error) error {
	missing := errors.Is(err, pebble.ErrNotFound)
	if missing || pebble.IsCorruptionError(err) || errors.Is(err, errDecode) {
		p.cache.metrics.corruptions.Inc()
		return fmt.Errorf("part %s: %s: %w: %w", p.meta.Part, what, ErrCorrupt, err)
	}
	return fmt.Errorf("part %s: read %s: %w", p.meta.Part, what, err)
}

// header reads the header through the cache.
func (p *Part) header(r pebble.Reader) (*header, error) {
	key := cacheKey{part: p.meta.Part, section: keys.Header}
	if h, ok := p.cache.get(key).(*header); ok {
		return h, nil
	}
	h, err := readHeader(r, p.meta.Part)
	if err != nil {
		return nil, p.readError("header", err)
	}
	p.cache.put(key, h)
	return h, nil
}

func readHeader(r pebble.Reader, part keys.Part) (*header, error) {
	value, closer, err := r.Get(keys.AppendHeader(nil, part))
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	h, err := decodeHeader(value)
	if err != nil {
		return nil, err
	}
	if h.Part != part {
		return nil, decodeErrorf("header belongs to part %s", h.Part)
	}
	return h, nil
}

func (h *header) size() int64 { return int64(6*len(h.shards)) + 160 }

// symbolBlock reads a block of symbols through the cache.
func (p *Part) symbolBlock(r pebble.Reader, n uint32) (*symbolBlock, error) {
	return cachedBlock(p, r, keys.Symbols, n, "symbols", decodeSymbols)
}

// cachedBlock reads a block of a section through the cache. The result of decode must not keep its argument.
func cachedBlock[T cached](
	p *Part, r pebble.Reader, s keys.Section, n uint32, what string, decode func([]byte) (T, error),
) (T, error) {
	key := cacheKey{part: p.meta.Part, section: s, block: n}
	if b, ok := p.cache.get(key).(T); ok {
		return b, nil
	}
	b, err := readBlock(p, r, s, n, what, decode)
	if err == nil {
		p.cache.put(key, b)
	}
	return b, err
}

// readBlock is cachedBlock without the cache.
func readBlock[T any](p *Part, r pebble.Reader, s keys.Section, n uint32, what string, decode func([]byte) (T, error)) (T, error) {
	var none T
	value, closer, err := r.Get(keys.AppendBlock(nil, p.meta.Part, s, n))
	if err != nil {
		return none, p.readError(fmt.Sprintf("%s %d", what, n), err)
	}
	defer closer.Close()
	b, err := decode(value)
	if err != nil {
		return none, p.readError(fmt.Sprintf("%s %d", what, n), err)
	}
	return b, nil
}

// scan opens an iterator over the part's rows in [start, end).
func (p *Part) scan(r pebble.Reader, start, end []byte) (*pebble.Iterator, error) {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return nil, fmt.Errorf("part %s: open iterator: %w", p.meta.Part, err)
	}
	return it, nil
}
