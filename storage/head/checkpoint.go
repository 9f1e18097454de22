package head

import (
	"encoding/binary"
	"fmt"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// MaxRecordBytes limits the size of a checkpoint record, except for a single chunk or frame that is larger.
const MaxRecordBytes = 1 << 20

// recordBytes is the size at which a record ends. Larger ones would compress hardly better, and take more memory.
const recordBytes = MaxRecordBytes / 4

// The kinds of records.
const (
	recordVersion = 1

	recordGeneration = 1
	recordSeries     = 2
	recordFrame      = 3

	recordHeader = 2
)

// Checkpoint calls emit with the content of the head, including samples being flushed, as records. emit must not keep its
// argument.
func (h *Head) Checkpoint(emit func(record []byte) error) error { return h.checkpoint(emit, false) }

func (h *Head) checkpoint(emit func(record []byte) error, fromLine bool) error {
	w := recordWriter{emit: emit, record: make([]byte, 0, recordBytes)}
	head := binary.AppendUvarint(nil, uint64(h.generation.Load()))
	if err := w.whole(recordGeneration, head); err != nil {
		return err
	}
	g, page := h.newGather(everything), make([]entry, 0, pageSeries)
	for number, p := range *h.pages.Load() {
		if p == nil {
			continue
		}
		var err error
		if page, err = g.entries(page[:0], p, uint32(number)*pageSeries, fromLine); err != nil {
			return err
		}
		for _, s := range page {
			if err := w.series(s); err != nil {
				return err
			}
		}
	}
	if err := w.flush(); err != nil {
		return err
	}
	return h.checkpointFrames(&w)
}

// entry is a series in a checkpoint.
type entry struct {
	ref    series.Ref
	labels series.Labels
	lastT  int64
	closed []chunk.Chunk // sorted by start
	open   chunk.Chunk   // without samples if there is none
}

// entries appends copies of the series of a page or, with fromLine, only what the log lacks from the line on. Late samples
// become a closed chunk. The labels and chunks are valid until the next call.
func (g *gather) entries(out []entry, p *page, first uint32, fromLine bool) ([]entry, error) {
	g.reuse()
	ids := wholePage[:]
	if fromLine {
		ids = p.notBehind(make([]uint32, 0, pageSeries))
	}
	labels, err := g.lock(p, ids)
	if err != nil {
		return out, err
	}
	defer labels.Close()
	defer p.mu.Unlock()
	for j := range uint32(pageSeries) {
		gen := p.mu.cells[j].gen
		if gen == 0 {
			continue
		}
		ref := series.MakeRef(first+j, gen)
		var e entry
		if fromLine && p.mu.behind.has(j) {
			e = p.entryAtLine(ref)
		} else {
			e = g.entry(p, ref)
		}
		from := len(g.arena)
		g.arena = labels.AppendLabels(g.arena, first+j)
		e.labels = g.arena[from:len(g.arena):len(g.arena)]
		out = append(out, e)
	}
	return out, nil
}

// entry copies a series, except for its labels.
func (g *gather) entry(p *page, ref series.Ref) entry {
	j := ref.Index() % pageSeries
	e := entry{ref: ref, lastT: p.lastT(j)}
	e.open, g.arena = p.snapshot(j, g.arena)
	for at := range p.closed(j) {
		e.closed = append(e.closed, chunk.Finish(at.stored()))
	}
	for _, c := range g.spilled(j) {
		e.closed = append(e.closed, chunk.Finish(c))
	}
	e.closed = g.appendLate(e.closed, p, j)
	sortByMinT(e.closed)
	return e
}

// recordWriter fills records with series entries.
type recordWriter struct {
	emit   func([]byte) error
	record []byte
	row    []byte
}

// whole emits a record of its own.
func (w *recordWriter) whole(kind byte, body []byte) error {
	return w.emit(append([]byte{recordVersion, kind}, body...))
}

func (w *recordWriter) flush() error {
	if len(w.record) == 0 {
		return nil
	}
	err := w.emit(w.record)
	w.record = w.record[:0]
	return err
}

// series writes an entry, split if its chunks are too large for one record.
func (w *recordWriter) series(e entry) error {
	for {
		n, size := 0, len(e.labels)+len(e.open.Data)+128
		for n < len(e.closed) && (n == 0 || size+len(e.closed[n].Data) < MaxRecordBytes/2) {
			size += len(e.closed[n].Data) + 32
			n++
		}
		part := e
		part.closed, e.closed = e.closed[:n], e.closed[n:]
		if len(e.closed) > 0 {
			part.open = chunk.Chunk{}
		}
		if err := w.entry(part, size); err != nil {
			return err
		}
		if len(e.closed) == 0 {
			return nil
		}
	}
}

// entry writes an entry of about this size.
func (w *recordWriter) entry(e entry, size int) error {
	if len(w.record)+size > recordBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	if len(w.record) == 0 {
		w.record = append(w.record, recordVersion, recordSeries)
	}
	w.record = binary.AppendUvarint(w.record, uint64(e.ref.Index()))
	w.record = binary.AppendUvarint(w.record, uint64(e.ref.Generation()))
	w.record = binary.AppendUvarint(w.record, uint64(len(e.labels)))
	w.record = append(w.record, e.labels...)
	w.record = binary.AppendVarint(w.record, e.lastT)
	var open []chunk.Chunk
	if e.open.Samples > 0 {
		open = []chunk.Chunk{e.open}
	}
	for _, chunks := range [2][]chunk.Chunk{e.closed, open} {
		row, err := chunk.AppendRow(w.row[:0], chunks, nil)
		if err != nil {
			return fmt.Errorf("checkpoint %s: %w", e.labels, err)
		}
		w.record = binary.AppendUvarint(w.record, uint64(len(row)))
		w.record = append(w.record, row...)
		w.row = row
	}
	return nil
}

// perFrame is the number of exemplars or metadata entries in one record.
const perFrame = 1000

func (h *Head) checkpointFrames(w *recordWriter) error {
	write := func(f *frame.Frame) error { return w.whole(recordFrame, frame.AppendEncode(nil, f)) }
	for xs := h.exemplars.all(); len(xs) > 0; {
		n := min(len(xs), perFrame)
		if err := write(&frame.Frame{Exemplars: xs[:n]}); err != nil {
			return err
		}
		xs = xs[n:]
	}
	for ms := h.Metadata(); len(ms) > 0; {
		n := min(len(ms), perFrame)
		if err := write(&frame.Frame{Metadata: ms[:n]}); err != nil {
			return err
		}
		ms = ms[n:]
	}
	return nil
}
