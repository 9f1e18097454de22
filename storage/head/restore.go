package head

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A reader that can't read a sheet restores it from the log, and reads again:
//
//  1. It verifies all sheets, since reading the log takes long and a fault rarely hits only one.
//  2. It replays the log into a temporary head that takes only the series of the damaged sheets.
//  3. It replaces each damaged sheet by the chunks of that head that overlap it. They may repeat samples of other chunks, which
//     readers merge.
//
// No flush may start or end meanwhile, since that changes which samples of the log belong to the head: samples that were flushed
// and then deleted would come back.
const (
	// restoreBytes is about the memory of a temporary head. If more is damaged, the log is read several times.
	restoreBytes = 64 << 20
	// restoredPageBytes is the memory of a page of that head, without closed chunks.
	restoredPageBytes = pageSeries * 450
	// restorePause is the time after a failure in which readers get its error without another attempt.
	restorePause = 10 * time.Second
)

// restorer allows one restoration at a time.
type restorer struct {
	sync.Mutex
	failed time.Time
	err    error
}

// sheetError is a failed read of a sheet.
type sheetError struct {
	sheet *sheet
	where string
	err   error
}

func (e *sheetError) Error() string {
	return fmt.Sprintf("read closed chunks from %s: %s", e.where, e.err)
}

func (e *sheetError) Unwrap() error { return e.err }

// damage is the damaged sheets of a page.
type damage struct {
	page   *page
	first  uint32 // index of the page's first series
	sheets []*sheet
	bytes  int64 // estimated memory of the page in a temporary head
}

// restore replaces the damaged sheets, after a read of one of p has failed. The flush in progress restores only its own sheets;
// other callers wait for its end. The caller holds no other lock.
func (h *Head) restore(p *page, cause *sheetError, byFlush bool) error {
	if !byFlush {
		h.flushing.Lock()
		defer h.flushing.Unlock()
	}
	r := &h.restorer
	r.Lock()
	defer r.Unlock()
	p.mu.Lock()
	gone := cause.sheet.dropped()
	p.mu.Unlock()
	if gone {
		return nil
	}
	if r.err == nil || time.Since(r.failed).Abs() >= restorePause {
		r.err = h.restoreAll(cause, byFlush)
		r.failed = time.Now()
	}
	return r.err
}

func (h *Head) restoreAll(cause error, flushing bool) error {
	h.spiller.endFile() // It may be the damaged one.
	rest, err := h.findDamage(flushing)
	if err != nil {
		return err
	}
	for len(rest) > 0 {
		n, bytes := 1, rest[0].bytes
		for ; n < len(rest) && bytes+rest[n].bytes <= restoreBytes; n++ {
			bytes += rest[n].bytes
		}
		if err := h.restoreSome(rest[:n]); err != nil {
			return fmt.Errorf("restore them from the log: %w", err)
		}
		if f := h.opts.Spill.Restored; f != nil {
			f(cause)
		}
		if rest = rest[n:]; h.SpillIsLate() {
			_ = h.Spill() // The next regular call reports it.
		}
	}
	return nil
}

// findDamage reads all sheets that are being flushed, or all others, and returns those that fail.
func (h *Head) findDamage(flushing bool) (all []damage, _ error) {
	var buf []byte
	for number, p := range *h.pages.Load() {
		if err := h.opts.Interrupted(); err != nil {
			return nil, err
		}
		if p == nil {
			continue
		}
		var reads []sheetRead
		p.mu.Lock()
		d := damage{page: p, first: uint32(number) * pageSeries, bytes: restoredPageBytes + int64(p.mu.slabs.live)}
		for _, s := range p.mu.sheets {
			if d.bytes += s.bytes; s.file != nil && s.flushing == flushing {
				s.file.hold()
				reads = append(reads, sheetRead{sheet: s, file: s.file, offset: s.offset})
			}
		}
		p.mu.Unlock()
		for i := range reads {
			if !reads[i].intact(&buf) {
				d.sheets = append(d.sheets, reads[i].sheet)
			}
			reads[i].file.release()
		}
		if len(d.sheets) > 0 {
			all = append(all, d)
		}
	}
	return all, nil
}

// intact reports whether all stripes of the sheet can be read from its file. buf is reused.
func (r *sheetRead) intact(buf *[]byte) bool {
	starts := &r.sheet.starts
	size := int(starts[stripes])
	b := slices.Grow((*buf)[:0], size)[:size]
	*buf = b
	if n, _ := r.file.file.ReadAt(b, r.offset); n < size {
		return false
	}
	for n := range stripes {
		if _, ok := r.sheet.decodeStripe(nil, b[starts[n]:starts[n+1]], &members{}); !ok {
			return false
		}
	}
	return true
}

// restoreSome reads the log once, and replaces some sheets.
func (h *Head) restoreSome(damaged []damage) error {
	log := New(Options{SlotMillis: h.opts.SlotMillis, MaxExemplars: -1})
	log.only = map[series.Fingerprint]bool{}
	for _, d := range damaged {
		d.page.mu.Lock()
		for j := range uint32(pageSeries) {
			if d.has(j) {
				log.only[d.page.mu.fps[j]] = true
			}
		}
		d.page.mu.Unlock()
	}
	if err := h.opts.Spill.Reread(log); err != nil {
		return err
	}
	for _, d := range damaged {
		chunks, err := h.chunksIn(log, d)
		if err != nil {
			return err
		}
		h.replaceSheets(d, chunks)
	}
	return nil
}

// has reports whether a damaged sheet has chunks of a series. The page is locked.
func (d *damage) has(j uint32) bool {
	return slices.ContainsFunc(d.sheets, func(s *sheet) bool { return s.members.has(j) })
}

var errNotLogged = errors.New("the log lacks the samples of a series")

// chunksIn returns the chunks of a temporary head that overlap the damaged sheets. Series are found by their labels, since a
// replay may give them other references.
func (h *Head) chunksIn(log *Head, d damage) (chunks []ownedChunk, err error) {
	labels := h.index.Read()
	defer labels.Close()
	d.page.mu.Lock()
	defer d.page.mu.Unlock()
	g := log.newGather(everything)
	for j := range uint32(pageSeries) {
		if !d.has(j) {
			continue
		}
		ls, before := labels.AppendLabels(nil, d.first+j), len(chunks)
		if ref := log.Find(nil, []series.Labels{ls})[0]; ref != 0 {
			e := g.entry(log.page(ref.Index()), ref) // Nothing else uses that head.
			for _, c := range append(e.closed, e.open) {
				if c.Samples > 0 && d.overlaps(j, c) {
					chunks = append(chunks, ownedChunk{j, c})
				}
			}
		}
		if len(chunks) == before {
			return nil, fmt.Errorf("%w: %s", errNotLogged, ls)
		}
	}
	return chunks, nil
}

// overlaps reports whether a damaged sheet may have samples of a chunk of a series. The page is locked.
func (d *damage) overlaps(j uint32, c chunk.Chunk) bool {
	return slices.ContainsFunc(d.sheets, func(s *sheet) bool { return s.members.has(j) && s.overlaps(c.MinT, c.MaxT) })
}

// replaceSheets drops the damaged sheets of a page, and adds chunks in their place.
func (h *Head) replaceSheets(d damage, chunks []ownedChunk) {
	b, p := h.newBatch(nil), d.page
	p.mu.Lock()
	flushing := d.sheets[0].flushing
	files := p.dropSheets(nil, func(s *sheet) bool { return slices.Contains(d.sheets, s) })
	h.metrics.sheets.Add(-int64(len(files)))
	for _, s := range d.sheets {
		if b.tally.closed -= s.chunks; !flushing {
			b.countSheet(s, -1)
		}
	}
	for _, c := range chunks {
		p.addClosed(c.j, c.Chunk)
		for newest := range p.closed(c.j) {
			newest.setFlushing(flushing)
			break
		}
		b.tally.closed++
		if b.tally.stored += int64(len(c.Data)) + tailBytes; !flushing {
			b.count(c.Chunk, 1)
		}
	}
	p.mu.Unlock()
	b.finish()
	for _, f := range files {
		f.release()
	}
}
