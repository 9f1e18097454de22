package head

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// leastSpilled is the size of a page's closed chunks below which they stay in memory, since a sheet takes memory too.
	leastSpilled = slabBytes
	// spillWriteBytes is the size of the sheets that are written at once.
	spillWriteBytes = 256 << 10
)

// spiller moves closed chunks from memory to files.
type spiller struct {
	// room is the size of chunks that may be closed before Spill is due.
	room atomic.Int64
	due  chan struct{}

	mu struct {
		sync.Mutex
		next    int        // the page at which the next Spill begins: the one that was spilled the longest ago
		file    *spillFile // the one that sheets are added to; may be nil
		files   int        // number of those created
		sheets  uint64     // likewise
		waiting []waitingSheet
		data    []byte // of waiting
		buffer  []byte // a copy of it, which a write may modify
		chunks  []ownedChunk
	}
}

// waitingSheet is a sheet that is not written yet.
type waitingSheet struct {
	page  *page
	sheet *sheet
	size  int
}

// took counts the memory of new closed chunks.
func (s *spiller) took(bytes int64) {
	if bytes > 0 && s.room.Add(-bytes) < 0 {
		select {
		case s.due <- struct{}{}:
		default: // It is signalled already.
		}
	}
}

// SpillDue returns a channel that receives when Spill has work.
func (h *Head) SpillDue() <-chan struct{} { return h.spiller.due }

// SpillIsDue reports whether Spill has work.
func (h *Head) SpillIsDue() bool {
	o := &h.opts.Spill
	return o.FS != nil && h.spiller.room.Load() < 0 && (o.Paused == nil || !o.Paused())
}

// SpillIsLate reports whether chunks are closed faster than they are spilled, so that writers should help.
func (h *Head) SpillIsLate() bool {
	return h.spiller.room.Load() < -h.opts.Spill.Bytes/4 && h.SpillIsDue()
}

// helpSpill keeps a batch that closes chunks in all pages within the memory for them. It must be called without a page's lock. After
// a failure it does not try again, and leaves the report to the next regular call of Spill.
func (b *batch) helpSpill() {
	h := b.head
	h.spiller.took(b.tally.stored)
	b.tally.stored = 0
	if !b.spillFailed && h.SpillIsLate() {
		b.spillFailed = h.Spill() != nil
	}
}

// Spill moves closed chunks to files if they take more memory than Options.Spill allows, until they take half of that. After
// an error all chunks are still there, and the next call tries again.
func (h *Head) Spill() error {
	s, limit := &h.spiller, h.opts.Spill.Bytes
	s.mu.Lock()
	defer s.mu.Unlock()
	if !h.SpillIsDue() {
		return nil
	}
	if err := h.writeSheetsLocked(); err != nil {
		return err
	}
	// Flushes don't give room back, so the pages tell.
	room, used := s.room.Load(), h.closedBytes()
	if used > limit {
		pages := *h.pages.Load()
		for range pages {
			if used <= limit/2 || h.opts.Interrupted() != nil {
				break
			}
			if p := pages[s.mu.next%len(pages)]; p != nil {
				used -= h.cutSheetsLocked(p, min(leastSpilled, limit))
			}
			s.mu.next = s.mu.next%len(pages) + 1
			if len(s.mu.data) >= spillWriteBytes {
				if err := h.writeSheetsLocked(); err != nil {
					return err
				}
			}
		}
	}
	if err := h.writeSheetsLocked(); err != nil {
		return err
	}
	// Pages with few chunks may exceed the limit together. They are not searched again for each new chunk.
	s.room.Add(max(limit-used, limit/4) - room)
	return nil
}

// closedBytes returns the memory of closed chunks.
func (h *Head) closedBytes() (n int64) {
	for _, p := range *h.pages.Load() {
		if p != nil {
			p.mu.Lock()
			n += int64(p.mu.slabs.live + p.mu.slabs.dead)
			p.mu.Unlock()
		}
	}
	return n
}

// cutSheetsLocked replaces the slabs of a page by sheets, unless they have fewer bytes than least, and returns their size.
// Readers use the sheets' memory until it is written.
func (h *Head) cutSheetsLocked(p *page, least int64) (freed int64) {
	s := &h.spiller
	p.mu.Lock()
	defer p.mu.Unlock()
	if freed = int64(p.mu.slabs.live + p.mu.slabs.dead); freed == 0 || freed < least {
		return 0
	}
	stripe := func(j uint32) int { return stripeOf(p.mu.fps[j]) }
	slot := func(c *ownedChunk) int64 { return floorSlot(c.MinT, h.opts.SlotMillis) }
	for _, flushing := range [2]bool{false, true} {
		all := s.mu.chunks[:0]
		for _, j := range p.byStripe() {
			for c := range p.closed(uint32(j)) {
				if c.flushing() == flushing {
					all = append(all, ownedChunk{uint32(j), c.stored()})
				}
			}
		}
		if slices.ContainsFunc(all, func(c ownedChunk) bool { return slot(&c) != slot(&all[0]) }) {
			slices.SortStableFunc(all, func(a, b ownedChunk) int { return cmp.Compare(slot(&a), slot(&b)) })
		}
		for rest := all; len(rest) > 0; {
			n := 1
			for n < len(rest) && slot(&rest[n]) == slot(&rest[0]) {
				n++
			}
			var made *sheet
			made, s.mu.data = newSheet(s.mu.data, rest[:n], stripe)
			s.mu.sheets++
			made.number, made.flushing = s.mu.sheets, flushing
			p.mu.sheets = append(p.mu.sheets, made)
			h.metrics.sheets.Add(1)
			h.budget.room.Add(-sheetBytes)
			s.mu.waiting = append(s.mu.waiting, waitingSheet{p, made, len(made.data)})
			rest = rest[n:]
		}
		clear(all)
		s.mu.chunks = all
	}
	clear(p.mu.newest[:])
	p.mu.slabs.free()
	return freed
}

// byStripe returns the positions of the page's series, sorted by stripe.
func (p *page) byStripe() (order [pageSeries]uint8) {
	var at [stripes + 1]int
	for j := range pageSeries {
		at[stripeOf(p.mu.fps[j])+1]++
	}
	for n := range stripes {
		at[n+1] += at[n]
	}
	for j := range pageSeries {
		next := &at[stripeOf(p.mu.fps[j])]
		order[*next] = uint8(j)
		*next++
	}
	return order
}

// writeSheetsLocked writes the waiting sheets, and frees their memory.
func (h *Head) writeSheetsLocked() (err error) {
	s := &h.spiller
	if len(s.mu.waiting) == 0 {
		return nil
	}
	if s.mu.file == nil {
		s.mu.files++
		if s.mu.file, err = h.createSpillFile(s.mu.files); err != nil {
			return fmt.Errorf("create a file for closed chunks: %w", err)
		}
	}
	file := s.mu.file
	s.mu.buffer = append(s.mu.buffer[:0], s.mu.data...)
	offset, err := file.write(s.mu.buffer)
	if err != nil {
		s.endFileLocked()
		return fmt.Errorf("write closed chunks to %s: %w", file.path, err)
	}
	for _, w := range s.mu.waiting {
		w.page.mu.Lock()
		if !w.sheet.dropped() {
			file.hold()
			w.sheet.data, w.sheet.file, w.sheet.offset = nil, file, offset
		}
		w.page.mu.Unlock()
		offset += int64(w.size)
	}
	clear(s.mu.waiting)
	s.mu.waiting, s.mu.data = s.mu.waiting[:0], s.mu.data[:0]
	if cap(s.mu.data) > 4*spillWriteBytes {
		s.mu.data, s.mu.buffer = nil, nil
	}
	if offset >= spillFileBytes {
		s.endFileLocked()
	}
	return nil
}

// endFile makes later sheets go to a new file.
func (s *spiller) endFile() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endFileLocked()
}

func (s *spiller) endFileLocked() {
	s.mu.file.release()
	s.mu.file = nil
}

// dropSheets removes the sheets for which gone returns true. It appends their files to a list, for the caller to release.
func (p *page) dropSheets(files []*spillFile, gone func(*sheet) bool) []*spillFile {
	p.mu.sheets = slices.DeleteFunc(p.mu.sheets, func(s *sheet) bool {
		if !gone(s) {
			return false
		}
		files = append(files, s.file)
		s.data, s.file = nil, nil
		return true
	})
	return files
}

// Close removes the files of spilled chunks. The head must not be used afterwards.
func (h *Head) Close() {
	h.spiller.endFile()
	h.eachPage(func(p *page) []*spillFile { return p.dropSheets(nil, func(*sheet) bool { return true }) })
}

// eachPage calls fn with each page locked, and then releases the files that it returns.
func (h *Head) eachPage(fn func(*page) []*spillFile) {
	for _, p := range *h.pages.Load() {
		if p == nil {
			continue
		}
		p.mu.Lock()
		had := len(p.mu.sheets)
		files := fn(p)
		h.metrics.sheets.Add(int64(len(p.mu.sheets) - had))
		p.mu.Unlock()
		for _, f := range files {
			f.release()
		}
	}
}

// spilled reports whether the series has chunks in a sheet that overlaps a time range.
func (p *page) spilled(j uint32, mint, maxt int64) bool {
	for _, s := range p.mu.sheets {
		if s.members.has(j) && s.overlaps(mint, maxt) {
			return true
		}
	}
	return false
}

// unspillLocked moves the chunks of a series from sheets back to memory. Nothing else may run in the head.
func (h *Head) unspillLocked(p *page, j uint32) error {
	g := h.newGather(everything)
	g.replaying = true
	labels, err := g.lock(p, []uint32{j})
	if err != nil {
		return err
	}
	defer labels.Close()
	defer p.mu.Unlock()
	for s, c := range g.spilled(j) {
		p.addClosed(j, c)
		s.count(c, -1)
	}
	for _, s := range p.mu.sheets {
		s.members.set(j, false)
	}
	return nil
}
