package changes

import "slices"

// Recovery rebuilds a Journal from the records of a WAL, in their order. The zero value is ready for use.
type Recovery struct {
	// journal is nil before the first snapshot, and from a malformed record until the next snapshot. Nobody else has it yet,
	// so its lock is not needed.
	journal *Journal
	entry   Entry
}

// Snapshot replaces all that has been recovered so far.
func (r *Recovery) Snapshot(record []byte) (err error) {
	r.journal, err = decodeSnapshot(record)
	return err
}

// Entry adds the entry at the end of a record, and returns the frame before it. An entry that the snapshot already has changes
// nothing.
func (r *Recovery) Entry(record []byte) (frame []byte, err error) {
	e := &r.entry
	if frame, err = CutEntry(record, e); err != nil {
		r.journal = nil
	}
	j := r.journal
	if j == nil {
		return frame, err
	}

	if e.life != 0 && !slices.ContainsFunc(j.mu.lives, func(l life) bool { return l.id == e.life }) {
		r.beginLife(e.life)
	}
	j.mu.count = max(j.mu.count, e.count)
	j.mu.times[e.Cause].add(e.Spans, e.count)
	return frame, nil
}

// Finish returns the durable journal with a new life, or nil if the WAL has none.
func (r *Recovery) Finish() *Journal {
	if r.journal != nil {
		r.beginLife(newLife())
		r.journal.Persist()
	}
	return r.journal
}

func (r *Recovery) beginLife(id uint64) {
	j := r.journal

	// No stamp names a life without entries, so a crash loop does not push out the lives that matter.
	lives := slices.DeleteFunc(j.mu.lives, func(l life) bool { return l.first > j.mu.count })
	lives = append(lives, life{id: id, first: j.mu.count + 1})
	j.mu.lives = lives[max(len(lives)-maxLives, 0):]
}
