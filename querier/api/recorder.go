package api

import (
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/querier"
)

// A response holds the memory of its query until its last byte is sent, so each write has a time limit.
const (
	// sendTimeout is how long a client may take to receive spillBytes, or a frame of a stream.
	sendTimeout = time.Minute
	// stallTimeout takes its place while other requests lack memory, which is checked every stallCheckInterval.
	stallTimeout, stallCheckInterval = 5 * time.Second, 100 * time.Millisecond
)

var errAborted = errors.New("the response was aborted")

// recorder records the status of a response, and limits the time of its writes.
type recorder struct {
	http.ResponseWriter
	status  int // 0 until the header is written
	account *querier.Account
	stalls  prometheus.Counter

	mu struct {
		sync.Mutex
		writingSince time.Time // zero between writes
		stallCheck   *time.Timer
		aborted      bool
	}
}

func (w *recorder) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *recorder) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.status = http.StatusOK
	}
	if !w.beginWrite() {
		return 0, errAborted
	}
	defer w.endWrite()
	return w.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController flush.
func (w *recorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *recorder) beginWrite() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.aborted {
		return false
	}
	w.mu.writingSince = time.Now()
	w.setDeadline(w.mu.writingSince.Add(sendTimeout))
	w.mu.stallCheck = time.AfterFunc(stallTimeout, w.checkStall)
	return true
}

func (w *recorder) endWrite() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.writingSince = time.Time{}
	w.mu.stallCheck.Stop()
}

// setDeadline leaves connections without deadlines alone.
func (w *recorder) setDeadline(t time.Time) {
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(t)
}

func (w *recorder) checkStall() {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.mu.writingSince.IsZero(), time.Since(w.mu.writingSince) < stallTimeout: // The write has just ended.
	case w.account.MemoryIsShort():
		w.stalls.Inc()
		w.abortLocked()
	default:
		w.mu.stallCheck.Reset(stallCheckInterval)
	}
}

// abort fails the current write and all later ones. Any goroutine may call it, even after the handler has returned.
func (w *recorder) abort() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.abortLocked()
}

func (w *recorder) abortLocked() {
	w.mu.aborted = true
	if !w.mu.writingSince.IsZero() {
		w.setDeadline(w.mu.writingSince)
	}
}

func (w *recorder) isAborted() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.aborted
}
