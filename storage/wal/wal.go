package wal

import (
	"errors"
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A WAL is a write-ahead log in a directory. It is safe for concurrent use, but Replay must come first.
type WAL struct {
	dir     directory
	opts    Options
	metrics *metrics

	// turn has one token: the right to write, and to use log and held. It is a channel rather than a mutex, since it is held
	// during writes and syncs.
	turn chan struct{}
	log  log
	// held are accepted records that a full disk could not take. Their waiters got an error, but later records may depend on
	// them, so they are written first when there is space again.
	held   []byte
	closed bool

	wake   chan struct{} // a batch got its first record
	ready  chan struct{} // the batch may be worth a sync
	failed chan struct{} // closed when the log has failed

	// checkpointing is the right to write and remove checkpoints.
	checkpointing chan struct{}
	// removing is held while a checkpoint removes files, and by Reread.
	removing sync.Mutex

	mu struct {
		sync.Mutex
		gather   *batch        // the current batch
		spare    []byte        // buffer of a finished batch, for reuse
		room     chan struct{} // closed when gather is taken
		full     error         // ErrFull while the disk is full
		err      error         // ErrFailed or ErrClosed once the log has ended
		replayed bool
		writers  int       // number of writers that have entered
		crowd    int       // how many of them were recently active at once
		dirty    bool      // some written bytes are not synced
		segments []segment // files that a replay would read, in order
		// checkpoint is the number of the one that a replay would read first; 0 if there is none.
		checkpoint uint64
	}

	found    found    // result of find, for Replay
	reported []Damage // by Replay
}

// A segment is a file that a replay would read.
type segment struct {
	number uint64
	bytes  int64
}

// Open reads the directory, which it creates if necessary, and removes leftovers of a crash. It starts no goroutines. Replay
// must be called next.
func Open(fs vfs.FS, dir string, opts Options) (*WAL, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	w := &WAL{
		opts:          opts,
		turn:          make(chan struct{}, 1),
		wake:          make(chan struct{}, 1),
		ready:         make(chan struct{}, 1),
		failed:        make(chan struct{}),
		checkpointing: make(chan struct{}, 1),
	}
	w.mu.gather, w.mu.room = newBatch(nil), make(chan struct{})
	var err error
	if w.dir, err = openDirectory(fs, dir); err != nil {
		return nil, fmt.Errorf("open directory of write-ahead log: %w", err)
	}
	if w.found, err = find(w.dir); err != nil {
		return nil, fmt.Errorf("open write-ahead log: %w", errors.Join(err, w.dir.file.Close()))
	}
	for _, f := range w.found.segments {
		w.mu.segments = append(w.mu.segments, segment{f.number, f.size})
	}
	if base := w.found.base; base != nil {
		w.mu.checkpoint = base.number
	}
	w.metrics = newMetrics(opts.Registerer)
	w.log = log{
		dir: w.dir, mode: opts.Sync, segmentBytes: opts.SegmentBytes, metrics: w.metrics,
		next: max(opts.FirstSegment, w.found.next),
	}
	w.gauge()
	return w, nil
}

// Bytes returns the size of the segments since the last checkpoint, which a replay would read in addition to the checkpoint.
func (w *WAL) Bytes() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.bytesLocked()
}

func (w *WAL) bytesLocked() int64 {
	n := int64(0)
	for _, s := range w.mu.segments {
		n += s.bytes
	}
	return n
}

// Segments returns the numbers of the first and the last segment that a replay would read; both are 0 if there are none.
func (w *WAL) Segments() (first, last uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.mu.segments); n > 0 {
		first, last = w.mu.segments[0].number, w.mu.segments[n-1].number
	}
	return first, last
}

// End returns the number and the size of the last segment; both are 0 if there is none.
func (w *WAL) End() (segment uint64, bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.mu.segments); n > 0 {
		return w.mu.segments[n-1].number, w.mu.segments[n-1].bytes
	}
	return 0, 0
}

// gauge updates the metrics of segments.
func (w *WAL) gauge() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.metrics.segments.Set(float64(len(w.mu.segments)))
	w.metrics.size.Set(float64(w.bytesLocked()))
}
