package head

import (
	"math"

	"github.com/barograph-db/barograph/storage/series"
)

// DrawLine records which series have no sample at or after a time: once everything before that time was flushed, all their
// samples are newer than the line. The caller must cut the log first, so that the log has all later samples from the cut on.
// There is only one line at a time.
func (h *Head) DrawLine(before int64) {
	for _, p := range *h.pages.Load() {
		if p == nil {
			continue
		}
		p.mu.Lock()
		for j := range uint32(pageSeries) {
			p.mu.behind.set(j, p.mu.cells[j].gen != 0 && p.nothingFrom(j, before))
		}
		p.mu.Unlock()
	}
}

// nothingFrom reports whether the series has no sample at or after a time.
func (p *page) nothingFrom(j uint32, t int64) bool {
	if _, last, ok := p.openRange(j); ok && last >= t {
		return false
	}
	if p.hasLate(j, t, math.MaxInt64) {
		return false
	}
	for c := range p.closed(j) {
		if c.maxT() >= t {
			return false
		}
	}
	return !p.spilled(j, t, math.MaxInt64)
}

// notBehind appends the series whose samples a checkpoint from the line has.
func (p *page) notBehind(dst []uint32) []uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	for j := range uint32(pageSeries) {
		if !p.mu.behind.has(j) {
			dst = append(dst, j)
		}
	}
	return dst
}

// CheckpointFromLine is Checkpoint after the flush of everything before the line, for a log that is kept from the line on.
// It leaves out what that log has.
func (h *Head) CheckpointFromLine(emit func(record []byte) error) error {
	return h.checkpoint(emit, true)
}

// entryAtLine returns the entry of a series that has no sample from before the line. Its last timestamp is before everything
// that the log will restore, so that those samples are in order.
func (p *page) entryAtLine(ref series.Ref) entry {
	j := ref.Index() % pageSeries
	oldest := int64(math.MaxInt64)
	if first, _, ok := p.openRange(j); ok {
		oldest = first
	}
	for c := range p.closed(j) {
		oldest = min(oldest, c.minT())
	}
	for _, s := range p.mu.sheets {
		if s.members.has(j) {
			oldest = min(oldest, s.span.Mint)
		}
	}
	e := entry{ref: ref, lastT: p.lastT(j)}
	if e.lastT >= oldest {
		e.lastT = max(oldest, noTime+1) - 1
	}
	return e
}
