package head

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// errRecord marks errors about invalid checkpoint records.
var (
	errRecord = errors.New("checkpoint record is corrupt")
	errShort  = fmt.Errorf("%w: entry cut short", errRecord)
)

// LoadCheckpoint loads a record. keep reports whether the samples at a timestamp are wanted; if so, all later ones must be
// too. nil selects all. A chunk is kept whole if its last sample is wanted. record may be reused. After an error the head has
// all of the record that could be read: a bad chunk costs no other.
func (h *Head) LoadCheckpoint(record []byte, keep func(t int64) bool) error {
	if len(record) < recordHeader || record[0] != recordVersion {
		return fmt.Errorf("%w: %d bytes of unknown version", errRecord, len(record))
	}
	body := record[recordHeader:]
	switch record[1] {
	case recordGeneration:
		gen, ok := cutUvarint(&body)
		if !ok || gen == 0 || gen > math.MaxUint32 || len(body) > 0 {
			return fmt.Errorf("%w: generation %d", errRecord, gen)
		}
		h.creation.Lock()
		h.generation.Store(max(h.generation.Load(), uint32(gen)))
		h.creation.Unlock()
		return nil
	case recordSeries:
		return h.loadSeries(body, keep)
	case recordFrame:
		var f frame.Frame
		if err := frame.Decode(&f, body); err != nil {
			return fmt.Errorf("%w: %w", errRecord, err)
		}
		if len(f.Series)+f.Samples() > 0 {
			return fmt.Errorf("%w: frame with samples", errRecord)
		}
		b := h.newBatch(&f)
		b.exemplars(func(series.Ref) bool { return true }) // Their series may be loaded later.
		b.finish()
		h.metadata.put(f.Metadata)
		return nil
	}
	return fmt.Errorf("%w: kind %d", errRecord, record[1])
}

// load is scratch space for one record. It refers to the record's bytes.
type load struct {
	entries []entry
	chunks  []chunk.Chunk // of all entries
	defs    []frame.SeriesDef
}

var loads = sync.Pool{New: func() any { return &load{} }}

func (l *load) release() {
	clear(l.entries)
	clear(l.chunks)
	clear(l.defs)
	l.entries, l.chunks, l.defs = l.entries[:0], l.chunks[:0], l.defs[:0]
	loads.Put(l)
}

func (h *Head) loadSeries(body []byte, keep func(t int64) bool) error {
	l := loads.Get().(*load)
	defer l.release()
	var errs []error
	for len(body) > 0 {
		e, rest, err := cutEntry(&l.chunks, body)
		if err != nil {
			errs = append(errs, err)
		}
		if errors.Is(err, errShort) { // Nothing tells where the next entry begins.
			break
		}
		l.entries = append(l.entries, e)
		l.defs = append(l.defs, frame.SeriesDef{Ref: e.ref, Labels: e.labels})
		body = rest
	}
	if err := h.define(l.defs, func() {}); err != nil {
		return err
	}
	b := h.newBatch(&frame.Frame{})
	b.keep = keep
	defer b.finish()
	for _, e := range l.entries {
		p, j := h.page(e.ref.Index()), e.ref.Index()%pageSeries
		if p == nil {
			continue
		}
		p.mu.Lock()
		var err error
		if p.mu.cells[j].gen == e.ref.Generation() {
			had := p.openBytes(j)
			err = b.restore(p, j, e)
			b.tally.openBytes += p.openBytes(j) - had
		}
		p.mu.Unlock()
		b.checkGrowth()
		if err != nil {
			errs = append(errs, fmt.Errorf("%w: series %s: %w", errRecord, e.labels, err))
		}
	}
	return errors.Join(errs...)
}

// cutEntry reads an entry from the front of body, and refers to its bytes. Unless the error is errShort, it returns the entry with the
// rows that it could decode, and the rest of the body.
func cutEntry(chunks *[]chunk.Chunk, body []byte) (e entry, rest []byte, err error) {
	n, ok := cutUvarint(&body)
	gen, ok2 := cutUvarint(&body)
	ls, ok3 := cutBytes(&body)
	if !ok || !ok2 || !ok3 || n >= maxSeries || gen > math.MaxUint32 {
		return e, nil, errShort
	}
	e.ref, e.labels = series.MakeRef(uint32(n), uint32(gen)), series.Labels(ls)
	lastT, size := binary.Varint(body)
	if size <= 0 {
		return e, nil, errShort
	}
	e.lastT, body = lastT, body[size:]
	closedRow, ok := cutBytes(&body)
	openRow, ok2 := cutBytes(&body)
	if !ok || !ok2 {
		return e, nil, errShort
	}

	var open []chunk.Chunk
	var closedErr, openErr error
	e.closed, closedErr = decodeRow(chunks, closedRow)
	open, openErr = decodeRow(chunks, openRow)
	switch len(open) {
	case 0:
	case 1:
		e.open = open[0]
	default:
		openErr = fmt.Errorf("%d open chunks", len(open))
	}
	if err := errors.Join(closedErr, openErr); err != nil {
		return e, body, fmt.Errorf("%w: %w", errRecord, err)
	}
	return e, body, nil
}

// decodeRow appends the chunks of a row to all, and returns them.
func decodeRow(all *[]chunk.Chunk, row []byte) ([]chunk.Chunk, error) {
	more, err := chunk.DecodeRow(*all, row, nil)
	if err != nil {
		return nil, err
	}
	own := slices.Clip(more[len(*all):])
	*all = more
	return own, nil
}

// restore adds the chunks of an entry to a series, as far as it can. Chunks from other entries are kept.
func (b *batch) restore(p *page, j uint32, e entry) (err error) {
	for _, c := range e.closed {
		err = cmp.Or(err, b.restoreClosed(p, j, c))
	}
	return cmp.Or(err, b.restoreOpen(p, j, e))
}

// restoreOpen continues the open chunk of an entry. One that can't be continued is closed, so that it is kept even if it can't be read.
func (b *batch) restoreOpen(p *page, j uint32, e entry) error {
	if a := &p.mu.cells[j].open; a.Len() == 0 {
		a.SetLastT(max(a.LastT(), e.lastT))
	}
	b.maxTime = max(b.maxTime, e.lastT)
	if e.open.Samples == 0 || b.keep != nil && !b.keep(e.open.MaxT) {
		return nil
	}
	if _, _, busy := p.openRange(j); busy || e.open.MaxT != e.lastT || !b.oneSlot(e.open) || !p.resume(j, e.open) {
		return b.restoreClosed(p, j, e.open)
	}

	p.mu.staggered.set(j, e.open.Samples > p.full(j)) // Or else such chunks would all close at the first scrape.
	b.pushTaken(p, j)
	p.setGate(j)
	f := b.slotStats(floorSlot(e.open.MinT, b.head.opts.SlotMillis))
	f.samples += int64(e.open.Samples)
	f.minT = min(f.minT, e.open.MinT)

	b.raiseCost(p, j)
	if p.length < chunk.MaxSamples { // The chunk may be from a time with more memory.
		b.fitLength(p, j)
	}
	return nil
}

// resume makes c the open chunk of a series that has none, and reports whether it could.
func (p *page) resume(j uint32, c chunk.Chunk) bool {
	if c.Enc == chunk.XOR || c.Enc == chunk.Decimal {
		return p.mu.cells[j].open.Resume(c) == nil
	}
	if err := p.needBuilder(j).Resume(c); err != nil {
		p.side(j).builder = nil
		return false
	}
	return true
}

func (b *batch) restoreClosed(p *page, j uint32, c chunk.Chunk) error {
	if b.keep != nil && !b.keep(c.MaxT) {
		return nil
	}
	if !b.oneSlot(c) {
		return fmt.Errorf("chunk from %d to %d is not within a slot", c.MinT, c.MaxT)
	}
	p.addClosed(j, c)
	b.tally.closed++
	b.tally.stored += int64(len(c.Data)) + tailBytes
	b.count(c, 1)
	return nil
}

func (b *batch) oneSlot(c chunk.Chunk) bool {
	slot := b.head.opts.SlotMillis
	return floorSlot(c.MinT, slot) == floorSlot(c.MaxT, slot)
}

func cutUvarint(b *[]byte) (uint64, bool) {
	x, n := binary.Uvarint(*b)
	if n <= 0 {
		return 0, false
	}
	*b = (*b)[n:]
	return x, true
}

func cutBytes(b *[]byte) ([]byte, bool) {
	n, ok := cutUvarint(b)
	if !ok || n > uint64(len(*b)) {
		return nil, false
	}
	field := (*b)[:n:n]
	*b = (*b)[n:]
	return field, true
}
