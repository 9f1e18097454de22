package wal

import (
	"fmt"
	"slices"
)

// Reread calls fn for the records that Replay would deliver, up to the beginning of segment seg, which Cut returned. Appends
// continue meanwhile, and a checkpoint may be written, but waits before it removes files. Reread skips the corruption that
// Replay has reported, and returns an error if it finds more.
func (w *WAL) Reread(seg uint64, fn func(seg uint64, kind Kind, payload []byte) error) (err error) {
	w.removing.Lock()
	defer w.removing.Unlock()
	r := replay{fn: fn, dir: w.dir, report: func(d Damage) {
		known := func(k Damage) bool { return k.Path == d.Path && k.Bytes >= d.Bytes }
		if err == nil && !slices.ContainsFunc(w.reported, known) {
			err = fmt.Errorf("the write-ahead log is corrupt: %s", d)
		}
	}}
	if r.found, err = w.current(); err != nil {
		return err
	}
	if _, err := r.checkpoint(); err != nil {
		return err
	}
	for i, f := range r.found.segments {
		if f.number >= seg {
			break
		}
		r.missing(i)
		if _, err := r.segment(i); err != nil {
			return err
		}
	}
	return err
}

// current inspects the files that the log consists of now.
func (w *WAL) current() (f found, err error) {
	w.mu.Lock()
	checkpoint, segments := w.mu.checkpoint, slices.Clone(w.mu.segments)
	w.mu.Unlock()
	if checkpoint != 0 {
		base, err := w.dir.inspect(checkpoint, checkpointSuffix, checkpointFile)
		if err != nil {
			return f, err
		}
		f.base = &base
	}
	f.segments = make([]file, len(segments))
	for i, s := range segments {
		if f.segments[i], err = w.dir.inspect(s.number, segmentSuffix, segmentFile); err != nil {
			return f, err
		}
	}
	return f, nil
}
