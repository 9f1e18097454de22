package api

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

const (
	jsonType = "application/json"

	// spillBytes is how much of a response is buffered before it is sent.
	spillBytes = 64 << 10
	// zipBytes is the least that is worth compressing. TCP sends less than that at once anyway, in the ten packets that
	// need no acknowledgement.
	zipBytes = 14 << 10
	// keepBytes is the largest buffer that is reused.
	keepBytes = 1 << 20
)

// body is a response that is being written. Encoders append to buf and call spill now and then.
type body struct {
	buf    []byte
	times  *pointTimes
	w      http.ResponseWriter
	status int
	typ    string // Content-Type
	zip    bool
	zipper *sync.Pool   // the pool of gz
	gz     *gzip.Writer // set with the first buffer, if the response is compressed
	zipped bytes.Buffer // what gz has written and is not sent yet
	fresh  int          // bytes of buf for points whose value differs from the one before
	sent   bool         // the header is written
	err    error
}

var (
	bodies = sync.Pool{New: func() any { return &body{buf: make([]byte, 0, spillBytes+4<<10), times: new(pointTimes)} }}
	// Responses are short-lived and links are fast, so compression must be quick: the library's first level. Values
	// that change from point to point have few repetitions to find. For these it uses only Huffman coding, which takes
	// a quarter to a half of the time and makes them about one and a half times as large (short numbers twice).
	copying = newZippers(gzip.BestSpeed)
	coding  = newZippers(gzip.HuffmanOnly)
)

func newZippers(level int) *sync.Pool {
	return &sync.Pool{New: func() any {
		z, _ := gzip.NewWriterLevel(nil, level)
		return z
	}}
}

// newBody starts a response; typ is its Content-Type.
func newBody(w http.ResponseWriter, r *http.Request, status int, typ string) *body {
	b := bodies.Get().(*body)
	*b = body{buf: b.buf[:0], zipped: b.zipped, times: b.times, w: w, status: status, typ: typ, zip: acceptsGzip(r.Header.Get("Accept-Encoding"))}
	return b
}

// spill sends the buffer if it is large. It returns false if sending failed.
func (b *body) spill() bool {
	if len(b.buf) >= spillBytes {
		b.send(false)
	}
	return b.err == nil
}

// Write is for encoders that want a writer.
func (b *body) Write(p []byte) (int, error) {
	b.buf = append(b.buf, p...)
	b.spill()
	return len(p), b.err
}

// close sends the rest and returns the body to the pool. It may not be used afterwards.
func (b *body) close() error {
	b.send(true)
	err := b.err
	b.discard()
	return err
}

// discard returns the body to the pool without sending the buffer.
func (b *body) discard() {
	if b.gz != nil {
		b.gz.Reset(nil)
		b.zipper.Put(b.gz)
	}
	b.zipped.Reset()
	*b = body{buf: b.buf, zipped: b.zipped, times: b.times}
	if cap(b.buf)+b.zipped.Cap() <= keepBytes {
		bodies.Put(b)
	}
}

// send sends the buffer. last says that nothing follows. Compressed bytes are sent when there are as many as in a buffer, since
// the compressor writes a few hundred at a time, and each write to the network costs as much as compressing kilobytes.
func (b *body) send(last bool) {
	if b.zip && !b.sent && b.gz == nil && len(b.buf) >= zipBytes {
		b.compress()
	}
	out := b.buf
	if b.gz != nil {
		_, _ = b.gz.Write(b.buf) // The errors would be those of the buffer, which has none.
		if last {
			_ = b.gz.Close()
		}
		out = b.zipped.Bytes()
	}
	b.buf = b.buf[:0]
	if b.gz != nil && !last && len(out) < spillBytes {
		return
	}
	if !b.sent {
		b.header(last, len(out))
	}
	if b.err == nil && len(out) > 0 {
		_, b.err = b.w.Write(out)
	}
	b.zipped.Reset()
}

func (b *body) compress() {
	b.zipper = copying
	if b.fresh > len(b.buf)/2 {
		b.zipper = coding
	}
	b.gz = b.zipper.Get().(*gzip.Writer)
	b.gz.Reset(&b.zipped)
}

func (b *body) header(last bool, length int) {
	b.sent = true
	h := b.w.Header()
	h.Set("Content-Type", b.typ)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Add("Vary", "Accept-Encoding")
	if b.gz != nil {
		h.Set("Content-Encoding", "gzip")
	}
	if last {
		h.Set("Content-Length", strconv.Itoa(length))
	}
	b.w.WriteHeader(b.status)
}

// acceptsGzip reads an Accept-Encoding header.
func acceptsGzip(header string) bool {
	for coding := range strings.SplitSeq(header, ",") {
		name, params, _ := strings.Cut(coding, ";")
		if name = strings.TrimSpace(name); name != "*" && !strings.EqualFold(name, "gzip") {
			continue
		}
		weight, given := strings.CutPrefix(strings.TrimSpace(params), "q=")
		if !given {
			return true
		}
		q, err := strconv.ParseFloat(strings.TrimSpace(weight), 64)
		return err == nil && q > 0
	}
	return false
}
