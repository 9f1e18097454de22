package leaf

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Pager is a node as copies read it. Its methods use only the times and shards of a selector.
type Pager interface {
	// Page calls use with the first page of a selection, which takes at most maxBytes. The node may choose a smaller one, and
	// waits until it has the memory. That counts against its budget until use returns, but the series stay valid.
	Page(ctx context.Context, sel series.Selector, maxBytes int64, use func(chunk.Page) error) error
	// Extents returns the time ranges in which the node stores the shards together, oldest first.
	Extents(ctx context.Context, sel series.Selector) ([]series.Extent, error)
}

// pagedStore is a Store that can divide a selection into pages.
type pagedStore interface {
	SelectPage(ctx context.Context, sel series.Selector, maxBytes int64) (chunk.Page, error)
	Extents(ctx context.Context, sel series.Selector) ([]series.Extent, error)
}

// SelectPage returns the first page of a selection. If the store can't divide it, that page has all series.
func (l *Leaf) SelectPage(ctx context.Context, sel series.Selector, maxBytes int64) (chunk.Page, error) {
	if store, ok := l.store.(pagedStore); ok {
		return store.SelectPage(ctx, bounded(ctx, sel), maxBytes)
	}

	set, err := l.Select(ctx, sel)
	if err != nil {
		return chunk.Page{}, err
	}
	page := chunk.Page{End: series.Prefixes}
	for set.Next() {
		page.Series = append(page.Series, set.At())
	}
	return page, errors.Join(set.Err(), set.Close())
}

// Extents returns the store's extents, if it knows them.
func (l *Leaf) Extents(ctx context.Context, sel series.Selector) ([]series.Extent, error) {
	if store, ok := l.store.(pagedStore); ok {
		return store.Extents(ctx, sel)
	}
	return nil, nil
}
