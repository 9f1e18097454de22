package head

import "github.com/barograph-db/barograph/storage/chunk"

// The memory of some structures, as the allocator rounds it.
const (
	pageBytes  = 21760
	sheetBytes = 288 + 8 // with its pointer
	sideBytes  = 32 + 12 // with its place in sides
)

// Memory has the bytes that a head takes, by their use.
type Memory struct {
	// Index is the memory of the series' labels and postings.
	Index int64
	// Series is that of their pages, of the directory, and of what locates spilled chunks.
	Series int64
	// Open chunks, buffers for Late samples, and Exemplars.
	Open, Late, Exemplars int64

	// Costs is the sum of chunk.ShortCost over all series: what shortening chunks can't free for long, beyond plain floats.
	Costs int64
	// Unspilled is about the size of the closed chunks that exceed SpillOptions.Bytes.
	Unspilled int64
}

// Total returns what counts against Options.Bytes. Closed chunks have their own limit.
func (m Memory) Total() int64 { return m.Index + m.Series + m.Open + m.Late + m.Exemplars }

// Memory returns what the head takes now. It does not visit the series.
func (h *Head) Memory() Memory {
	pages := int64(len(*h.pages.Load())) * pageBytes
	sheets := h.metrics.sheets.Load() * sheetBytes
	return Memory{
		Index:     h.index.Bytes(),
		Series:    pages + h.directory.bytes() + sheets,
		Open:      h.metrics.openBytes.Load(),
		Late:      h.metrics.lateBytes.Load(),
		Exemplars: h.exemplars.bytes.Load(),
		Costs:     h.metrics.costs.Load(),
		Unspilled: max(-h.spiller.room.Load(), 0),
	}
}

// openBytes returns the memory of a series' open chunks of both kinds. An empty one may have memory too.
func (p *page) openBytes(j uint32) int64 {
	n := p.mu.cells[j].open.Allocated()
	if sd := p.side(j); sd != nil && sd.builder != nil {
		n += sideBytes + chunk.BuilderBytes + sd.builder.Allocated()
	}
	return int64(n)
}

// cost returns the highest chunk.ShortCost that a series has had since the last flush.
func (p *page) cost(j uint32) int32 {
	if p.mu.sides == nil {
		return 0
	}
	return p.mu.sides.costs[j]
}

func (p *page) setCost(j uint32, cost int32) {
	if p.mu.sides == nil && cost != 0 {
		p.mu.sides = &sides{}
	}
	if p.mu.sides != nil {
		p.mu.sides.costs[j] = cost
	}
}

// raiseCost makes the cost of a series cover its open chunk. It falls only at a flush, since a histogram that has lost buckets at
// a counter reset soon has them again.
func (b *batch) raiseCost(p *page, j uint32) {
	if builder := p.builder(j); builder != nil && int32(builder.ShortCost()) > p.cost(j) {
		b.renewCost(p, j)
	}
}

// renewCost makes the cost of a series that of its open chunk, if it has one.
func (b *batch) renewCost(p *page, j uint32) {
	cost := int32(0)
	if builder := p.builder(j); builder != nil {
		cost = int32(builder.ShortCost())
	} else if p.mu.cells[j].open.Len() == 0 {
		return
	}
	b.tally.costs += int64(cost - p.cost(j))
	p.setCost(j, cost)
}
