package head

import (
	"context"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
)

// Shrink encodes the full chunks that were left as they were: by a replay, so that the start need not wait for it, and by
// frames with many samples of each series. If the buffers for late samples exceed their budget, it also encodes and frees
// those that got no sample since the last call. Chunks that were shortened get longer again if there is memory for that. It
// ends early with ctx.
func (h *Head) Shrink(ctx context.Context) {
	b := h.newBatch(&frame.Frame{})
	defer b.finish()
	h.lengthen()
	tight := b.tight()
	for _, p := range *h.pages.Load() {
		if ctx.Err() != nil {
			return
		}
		if p != nil {
			b.shrink(p)
			b.closeIdle(p, tight)
			b.helpSpill()
		}
	}
}

func (b *batch) shrink(p *page) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.large {
		return
	}
	p.mu.large = false
	p.replaceClosed(func(c closed) (chunk.Chunk, bool) {
		was := c.stored()
		if was.Enc >= chunk.Decimal && was.Enc != chunk.Raw || was.Samples < leastFull || c.flushing() {
			return was, true
		}
		now := chunk.Shrink(was)
		b.slotStats(floorSlot(was.MinT, b.head.opts.SlotMillis)).bytes += int64(len(now.Data) - len(was.Data))
		return now, true
	})
}
