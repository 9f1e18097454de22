package ingest

import "sync"

// DropPool makes the next write begin with fresh scratch memory.
func (w *Writer) DropPool() { w.scratch = sync.Pool{New: w.scratch.New} }
