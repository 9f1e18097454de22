package querylog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/filemode"
)

const (
	// maxBufferBytes limits the lines that wait for the writer. It may be writing as many again.
	maxBufferBytes = 4 << 20
	// retryInterval is the time between attempts to open the file.
	retryInterval = 5 * time.Second
	// slowWindow is how long Err reports that the buffer was full.
	slowWindow = time.Minute
	// stopTimeout is how long Run waits for the last lines to be written.
	stopTimeout = 2 * time.Second
)

var errSlow = errors.New("the file accepts lines more slowly than queries produce them")

// Log is the query log of a node.
type Log struct {
	metrics *metrics
	open    func(path string) (io.WriteCloser, error)
	enabled atomic.Bool
	wake    chan struct{}

	mu struct {
		sync.Mutex
		path     string
		reopen   bool
		buffer   []byte // whole lines
		err      error  // of the last attempt to open or write the file
		lastFull time.Time
	}
}

// New returns a Log without a file. It writes nothing until Run is called.
func New(reg prometheus.Registerer) *Log {
	return &Log{metrics: newMetrics(reg), open: openFile, wake: make(chan struct{}, 1)}
}

func openFile(path string) (io.WriteCloser, error) {
	// Without O_NONBLOCK, opening a named pipe would wait for a reader.
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o640)
	if err != nil {
		return nil, err
	}
	_ = filemode.ExcludeOthers(path) // This fails for a file of another user, who has then chosen its mode.
	return f, nil
}

// SetFile sends later lines to a file, or disables the log if path is empty. The file is reopened even if the path is the same,
// since it may have been rotated.
func (l *Log) SetFile(path string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.path, l.mu.reopen, l.mu.lastFull = path, true, time.Time{}
	l.enabled.Store(path != "")
	l.signal()
}

// Add logs a query, if the log is enabled.
func (l *Log) Add(ctx context.Context, q Query) {
	if !l.enabled.Load() {
		return
	}
	now := time.Now()
	text, err := encode(ctx, q, now)
	if err != nil {
		l.metrics.failed.Inc()
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.mu.buffer)+len(text) > maxBufferBytes {
		l.mu.lastFull = now
		l.metrics.overflowed.Inc()
		return
	}
	l.mu.buffer = append(l.mu.buffer, text...)
	l.signal()
}

func (l *Log) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Err returns the reason why lines are being dropped, or nil.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.mu.path == "":
		return nil
	case l.mu.err == nil && time.Since(l.mu.lastFull) < slowWindow:
		return errSlow
	}
	return l.mu.err
}

// Run writes the file until ctx ends. A write to a disk that hangs cannot be interrupted, so after stopTimeout Run returns
// without waiting for it.
func (l *Log) Run(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		(&writer{Log: l}).run(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(stopTimeout):
	}
}

// writer is the state of the goroutine that owns the file.
type writer struct {
	*Log
	file  io.WriteCloser   // nil if none is open
	torn  bool             // The last write ended within a line.
	retry <-chan time.Time // not nil while the writer waits to open the file again
}

func (w *writer) run(ctx context.Context) {
	defer w.close()
	for {
		select {
		case <-w.wake:
		case <-w.retry:
			w.retry = nil
		case <-ctx.Done():
			w.flush()
			return
		}
		w.flush()
	}
}

// flush opens the file if necessary, and writes the buffer to it.
func (w *writer) flush() {
	w.mu.Lock()
	path, reopen, lines := w.mu.path, w.mu.reopen, w.mu.buffer
	w.mu.reopen, w.mu.buffer = false, nil
	w.mu.Unlock()

	if path == "" {
		w.write(lines) // They were added before the log was disabled.
		w.close()
		return
	}
	if reopen {
		w.close()
	}
	if w.file == nil && w.retry == nil {
		var err error
		if w.file, err = w.open(path); err != nil {
			w.retry = time.After(retryInterval)
		}
		w.report(err)
	}
	w.write(lines)
}

func (w *writer) write(lines []byte) {
	if len(lines) == 0 {
		return
	}
	n := 0
	if w.file != nil {
		var err error
		if w.torn {
			_, err = io.WriteString(w.file, "\n")
			w.torn = err != nil
		}
		if err == nil {
			n, err = w.file.Write(lines)
			w.torn = n > 0 && lines[n-1] != '\n'
		}
		w.report(err)
	}
	w.metrics.written.Add(float64(bytes.Count(lines[:n], []byte("\n"))))
	w.metrics.failed.Add(float64(bytes.Count(lines[n:], []byte("\n"))))
}

func (w *writer) close() {
	if w.file != nil {
		w.report(w.file.Close())
	}
	w.file, w.retry = nil, nil
}

func (w *writer) report(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.err = err
}
