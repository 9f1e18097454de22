package intake

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
)

// What decoders of streams take beside the pieces they return.
const (
	zstdWindow = 8 << 20 // frames that need more are refused
	gzipMemory = 64 << 10
	s2Memory   = 256 << 10
)

func (q *Request) zstdDecoder() (*zstd.Decoder, error) {
	if d, ok := q.in.zstds.Get().(*zstd.Decoder); ok {
		return d, nil
	}
	// One at a time: no goroutines, so that a decoder may be dropped without Close.
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(zstdWindow), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return nil, fmt.Errorf("make zstd decoder: %w", err)
	}
	return d, nil
}

// closeDecoder ends the use of a decoder of a stream.
func (q *Request) closeDecoder() {
	if q.closer != nil {
		q.closer()
		q.closer = nil
	}
}

func (q *Request) zstd(r io.Reader) (*zstd.Decoder, error) {
	if err := q.hold.Grow(zstdWindow); err != nil {
		return nil, err
	}
	d, err := q.zstdDecoder()
	if err != nil {
		return nil, err
	}
	q.closer = func() {
		if d.Reset(nil) == nil {
			q.in.zstds.Put(d)
		}
		q.hold.Shrink(zstdWindow)
	}
	if err := d.Reset(r); err != nil {
		return nil, &ingest.Error{Reason: ingest.BadCompression, Err: err}
	}
	return d, nil
}

// zstdGain is the most bytes that one byte of a frame stands for: a block takes four and yields 128 KiB.
const zstdGain = 32 << 10

// zstdBlock decompresses a whole body. One that says how long it gets, as those of vmagent do, needs no window.
func (q *Request) zstdBlock(raw []byte) ([]byte, error) {
	most := q.in.limits.Options().DecodedBytes
	var head zstd.Header
	if err := head.Decode(raw); err != nil || !head.HasFCS || head.FrameContentSize/zstdGain > uint64(len(raw)) {
		return q.zstdFrames(raw, most)
	}
	if head.FrameContentSize > uint64(most) {
		return nil, q.decodedTooLarge(limit.Decoded, most)
	}
	b, err := q.lend(1, int64(head.FrameContentSize))
	if err != nil {
		return nil, err
	}
	d, err := q.zstdDecoder()
	if err != nil {
		return nil, err
	}
	decoded, err := d.DecodeAll(raw, (*b)[:0:min(int64(cap(*b)), most)]) // A reused buffer may be larger than the limit.
	q.in.zstds.Put(d)
	switch {
	case errors.Is(err, zstd.ErrDecoderSizeExceeded): // There are more frames behind it.
		*b = (*b)[:0]
		return q.zstdFrames(raw, most)
	case err != nil:
		return nil, &ingest.Error{Reason: ingest.BadCompression, Err: err}
	}
	return decoded, nil
}

// zstdFrames decompresses a body as a stream.
func (q *Request) zstdFrames(raw []byte, most int64) ([]byte, error) {
	d, err := q.zstd(bytes.NewReader(raw))
	if err != nil {
		return nil, err
	}
	defer q.closeDecoder()
	return q.unpack(d, 0, most)
}

// gzipBlock decompresses a whole body. The length that stands at its end is that of its last part, and a hint only.
func (q *Request) gzipBlock(raw []byte) ([]byte, error) {
	if err := q.hold.Grow(gzipMemory); err != nil {
		return nil, err
	}
	defer q.hold.Shrink(gzipMemory)
	defer q.closeDecoder()
	expected := int64(0)
	if len(raw) >= 4 {
		expected = int64(binary.LittleEndian.Uint32(raw[len(raw)-4:])) + 1
	}
	return q.unpack(&lazyGzip{q: q, raw: bytes.NewReader(raw)}, expected, q.in.limits.Options().DecodedBytes)
}

// unpack reads all that a decoder of a whole body yields.
func (q *Request) unpack(r io.Reader, expected, most int64) ([]byte, error) {
	decoded, err := q.readAll(1, r, expected, most+1)
	if errors.Is(err, errTooMuch) || int64(len(decoded)) > most { // The last piece may come with io.EOF.
		return nil, q.decodedTooLarge(limit.Decoded, most)
	}
	if err != nil {
		if _, ok := errors.AsType[*ingest.Error](err); ok {
			return nil, err
		}
		return nil, &ingest.Error{Reason: ingest.BadCompression, Err: err}
	}
	return decoded, nil
}

// Stream returns the body decompressed piece by piece. Its errors are ingest's.
func (q *Request) Stream(enc Encoding) (io.Reader, error) {
	q.streamed = true
	o := q.in.limits.Options()
	if q.r.ContentLength > o.ImportBytes && o.ImportBytes > 0 {
		q.in.limits.Refused(limit.Import)
		return nil, ingest.Errorf(ingest.BodyTooLarge, "%d bytes, the limit is %d", q.r.ContentLength, o.ImportBytes)
	}
	raw := &source{q: q, ctl: http.NewResponseController(q.w), wait: o.BodyTime, r: q.r.Body}
	if o.ImportBytes > 0 {
		raw.r = http.MaxBytesReader(q.w, q.r.Body, o.ImportBytes)
	}
	decoded, err := q.decoder(enc, raw)
	if err != nil {
		return nil, err
	}
	return &bounded{q: q, r: decoded, raw: raw, most: o.ImportBytes}, nil
}

func (q *Request) decoder(enc Encoding, raw *source) (io.Reader, error) {
	switch enc {
	case Zstd:
		return q.zstd(raw)
	case Gzip:
		if err := q.hold.Grow(gzipMemory); err != nil {
			return nil, err
		}
		return &lazyGzip{q: q, raw: raw}, nil
	case Snappy:
		if err := q.hold.Grow(s2Memory); err != nil {
			return nil, err
		}
		return q.snappyStream(raw)
	}
	return raw, nil
}

// streamMagic begins snappy's framed format.
const streamMagic = "\xff\x06\x00\x00sNaPpY"

// snappyStream tells the framed format, which streams, from a single block, which does not and so
// must keep the limits of a body.
func (q *Request) snappyStream(raw *source) (io.Reader, error) {
	br := bufio.NewReader(raw)
	head, err := br.Peek(len(streamMagic))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, q.bodyError(raw.err, limit.Import)
	}
	if string(head) == streamMagic {
		return s2.NewReader(br, s2.ReaderMaxBlockSize(64<<10)), nil
	}
	most := q.in.limits.Options().BodyBytes
	block, err := q.readAll(0, br, 0, most+1)
	if errors.Is(err, errTooMuch) || int64(len(block)) > most {
		q.in.limits.Refused(limit.Body)
		return nil, ingest.Errorf(ingest.BodyTooLarge, "a snappy block has %d bytes at most; use the framed format", most)
	}
	if err != nil {
		return nil, q.bodyError(err, limit.Import)
	}
	decoded, err := q.snappyBlock(block)
	if err != nil {
		return nil, err
	}
	return bytes.NewReader(decoded), nil
}

// lazyGzip reads the header with the first bytes, so that its errors come where reading errors do.
type lazyGzip struct {
	q   *Request
	raw io.Reader
	z   *gzip.Reader
}

func (g *lazyGzip) Read(p []byte) (int, error) {
	if g.z == nil {
		z, _ := g.q.in.gzips.Get().(*gzip.Reader)
		if z == nil {
			z = new(gzip.Reader)
		}
		g.q.closer = func() { g.q.in.gzips.Put(z) }
		if err := z.Reset(g.raw); err != nil {
			return 0, err
		}
		g.z = z
	}
	return g.z.Read(p)
}

// source reads the body as it was sent; every piece has its time to arrive.
type source struct {
	q    *Request
	ctl  *http.ResponseController
	wait time.Duration
	r    io.Reader
	err  error // the first other than io.EOF
}

func (s *source) Read(p []byte) (int, error) {
	_ = s.ctl.SetReadDeadline(time.Now().Add(s.wait)) // Not every ResponseWriter has deadlines.
	n, err := s.r.Read(p)
	_ = s.ctl.SetReadDeadline(time.Time{})
	s.q.protocol.received.Add(float64(n))
	if err != nil && err != io.EOF && s.err == nil {
		s.err = err
	}
	return n, err
}

// bounded ends a decoded stream at the limit and tells a bad body from one that did not arrive.
type bounded struct {
	q    *Request
	r    io.Reader
	raw  *source
	n    int64
	most int64
}

func (b *bounded) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	b.n += int64(n)
	b.q.protocol.decoded.Add(float64(n))
	if b.most > 0 && b.n > b.most {
		return 0, b.q.decodedTooLarge(limit.Import, b.most)
	}
	switch {
	case err == nil || err == io.EOF:
		return n, err
	case b.raw.err != nil:
		return n, b.q.bodyError(b.raw.err, limit.Import)
	}
	return n, &ingest.Error{Reason: ingest.BadCompression, Err: err}
}
