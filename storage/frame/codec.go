package frame

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/storage/base/zstdpool"
)

const (
	version       = 2
	versionDeltas = 3 // of a log: values are coded by package delta

	flagZstd = 1 << 0 // the rest is compressed
	flagLog  = 1 << 1 // the frame depends on earlier ones

	header    = 2
	logHeader = header + 8

	// minCompress is the size from which the rest of a frame is compressed.
	minCompress = 64
	// maxScratch limits the memory of each column that is kept for the next frame.
	maxScratch = 4 << 20
	// window is the window size of the compression, and about the memory of each encoder. The labels of 2000 new series have
	// less.
	window = 256 << 10
)

// compressor compresses the rest of a frame: labels of new series, histograms, metadata.
var compressor = zstdpool.Encoder(zstd.WithWindowSize(window))

// work is scratch space for one frame.
type work struct {
	columns columns
	shape   []byte
	rest    []byte
	packed  []byte
	out     []byte
}

var works = sync.Pool{New: func() any { return &work{} }}

func (w *work) release() {
	if cap(w.rest) <= maxScratch && cap(w.columns.order) <= maxScratch/16 {
		works.Put(w)
	}
}

// prepare does the part of the encoding that needs no state.
func (w *work) prepare(f *Frame, version byte) (flags byte) {
	w.shape = w.columns.appendShape(w.shape[:0], f, version)
	w.rest = appendRest(w.rest[:0], f)
	w.packed = w.rest
	if len(w.rest) >= minCompress {
		if packed := compressor().EncodeAll(w.rest, w.out[:0]); len(packed) < len(w.rest) {
			w.out, w.packed = packed, packed
			return flagZstd
		}
	}
	return 0
}

// AppendEncode appends a self-contained frame with at most MaxSamples float samples to dst.
func AppendEncode(dst []byte, f *Frame) []byte {
	w := works.Get().(*work)
	defer w.release()
	flags := w.prepare(f, version)
	dst = append(append(dst, version, flags), w.shape...)
	dst, _ = w.columns.appendValues(dst, f, &bases[basesPage]{})
	return append(dst, w.packed...)
}

// Encoder encodes the frames of a log, each relative to the previous ones. It is safe for concurrent use.
type Encoder struct {
	version atomic.Uint32
	mu      struct {
		sync.Mutex
		base    bases[basesPage]  // of version 2
		tracks  bases[tracksPage] // of version 3
		epoch   uint32
		written int // bytes in the current epoch
		record  []byte
	}
}

// NewEncoder returns an encoder without state, for frames of version 2.
func NewEncoder() *Encoder {
	e := &Encoder{}
	e.version.Store(version)
	e.mu.base.keep, e.mu.tracks.keep = true, true
	e.forgetLocked()
	return e
}

// Upgrade makes later frames those of version 3, which take less space. Releases up to 0.1 can't read them. The next frame is
// independent of earlier ones.
func (e *Encoder) Upgrade() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.version.Store(versionDeltas)
	e.mu.base.pages = nil
	e.forgetLocked()
}

// An epoch ends after this many bytes for each of its series, or minEpoch. A frame depends on earlier ones of its epoch
// only, so an epoch is the most that a damaged frame can make unreadable. A new epoch costs two or three bytes for each
// series.
const (
	epochBytes = 64
	minEpoch   = 1 << 20
)

// Forget makes the next frame independent of earlier ones.
func (e *Encoder) Forget() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.forgetLocked()
}

// forgetLocked begins an epoch. Its number is random, so that it can't be confused with epochs of a previous process, some
// of which may be unreadable.
func (e *Encoder) forgetLocked() {
	e.mu.base.forget()
	e.mu.tracks.forget()
	e.mu.epoch, e.mu.written = rand.Uint32(), 0
}

// Encode encodes f and calls write with the result. Calls of write are in the order of encoding. write must not keep its
// argument; if it fails, its error is returned and later frames don't depend on f. ErrTooLarge is returned if f has more
// than MaxSamples float samples.
func (e *Encoder) Encode(f *Frame, write func(record []byte) error) error {
	if len(f.Refs) > MaxSamples {
		return fmt.Errorf("%w: %d samples, the limit is %d", ErrTooLarge, len(f.Refs), MaxSamples)
	}
	w := works.Get().(*work)
	defer w.release()
	version := byte(e.version.Load())
	flags := w.prepare(f, version) | flagLog

	e.mu.Lock()
	defer e.mu.Unlock()
	if limit := epochBytes * basePage * (e.mu.base.used + e.mu.tracks.used); e.mu.written > max(limit, minEpoch) {
		e.forgetLocked()
	}
	b := append(e.mu.record[:0], version, flags)
	b = binary.LittleEndian.AppendUint32(b, e.mu.epoch)
	b = append(b, 0, 0, 0, 0)
	b = append(b, w.shape...)
	var d digest
	if version == versionDeltas {
		b, d = w.columns.appendDeltas(b, f, &e.mu.tracks)
	} else {
		b, d = w.columns.appendValues(b, f, &e.mu.base)
	}
	binary.LittleEndian.PutUint32(b[logHeader-4:], d.sum())
	b = append(b, w.packed...)
	if cap(b) <= maxScratch {
		e.mu.record = b
	}
	e.mu.written += len(b)
	err := write(b)
	if err != nil {
		e.forgetLocked()
	}
	return err
}
