package querier

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// maxPages is the number of pages that a node reads or sends at a time. Each gets an equal share of Options.CopyBytes.
const maxPages = 4

// pager is the leaf.Pager of this node's store. Pages wait for the budget in the order of their arrival. No page holds it while
// it waits for another, so nodes that copy from each other can't deadlock.
type pager struct {
	store     *leaf.Leaf
	holds     leaf.Holds
	pageBytes int64
	turns     chan struct{}

	waited, bytes prometheus.Counter
}

func newPager(store *leaf.Leaf, opts *Options) *pager {
	p := &pager{
		store:     store,
		holds:     func(context.Context, leaf.Planned, *series.Selector) error { return nil },
		pageBytes: opts.CopyBytes / maxPages,
		turns:     make(chan struct{}, maxPages),
	}
	if opts.Cluster.Placement != nil {
		p.holds = opts.Cluster.holds
	}

	f := promauto.With(opts.Registerer)
	p.waited = f.NewCounter(prometheus.CounterOpts{
		Name: "barograph_querier_copy_wait_seconds_total",
		Help: "Time that moves, repair and the change feed have waited for this node's memory for copies.",
	})
	p.bytes = f.NewCounter(prometheus.CounterOpts{
		Name: "barograph_querier_copied_chunk_bytes_total",
		Help: "Bytes of chunks that this node has read for moves, repair and the change feed.",
	})
	return p
}

// Page reads a page of the store within the budget.
func (p *pager) Page(ctx context.Context, sel series.Selector, maxBytes int64, use func(chunk.Page) error) error {
	sel = series.Selector{Mint: sel.Mint, Maxt: sel.Maxt, Shards: sel.Shards, Bulk: true}
	if err := p.holds(ctx, leaf.PlannedOf(ctx), &sel); err != nil {
		return err
	}

	begin := time.Now()
	select {
	case p.turns <- struct{}{}:
		defer func() { <-p.turns }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	p.waited.Add(time.Since(begin).Seconds())

	page, err := p.store.SelectPage(ctx, sel, min(maxBytes, p.pageBytes))
	if err != nil {
		return err
	}

	// The node may have given up a shard, or quarantined a part, while the page was waiting.
	if err := p.holds(ctx, leaf.PlannedOf(ctx), &sel); err != nil {
		return err
	}
	p.bytes.Add(float64(chunkBytesOf(page)))
	return use(page)
}

func chunkBytesOf(page chunk.Page) (bytes int) {
	for _, s := range page.Series {
		for i := range s.Chunks {
			bytes += len(s.Chunks[i].Data)
		}
	}
	return bytes
}

// Extents returns those of the store.
func (p *pager) Extents(ctx context.Context, sel series.Selector) ([]series.Extent, error) {
	return p.store.Extents(ctx, sel)
}
