package intake

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/internal/buffers"
	"github.com/barograph-db/barograph/ingest/limit"
)

// Encoding is a Content-Encoding.
type Encoding string

// The encodings that are understood, each by some handlers.
const (
	Identity Encoding = "identity"
	Snappy   Encoding = "snappy"
	Gzip     Encoding = "gzip"
	Zstd     Encoding = "zstd"
)

// Encoding returns the request's Content-Encoding if it is among those allowed; none given is the
// first of them.
func (q *Request) Encoding(allowed ...Encoding) (Encoding, error) {
	values := q.r.Header.Values("Content-Encoding")
	given := strings.ToLower(strings.TrimSpace(strings.Join(values, ",")))
	if given == "" {
		return allowed[0], nil
	}
	if given == "x-gzip" {
		given = string(Gzip)
	}
	for _, a := range allowed {
		if given == string(a) {
			return a, nil
		}
	}
	return "", ingest.Errorf(ingest.BadContentEncoding, "%q is none of %v", ingest.Clip(given), allowed)
}

// Body reads the whole body and decompresses it. What it returns holds until End. The compressed body does not count as in
// flight any more then.
func (q *Request) Body(enc Encoding) ([]byte, error) {
	raw, err := q.raw()
	if err != nil {
		return nil, err
	}
	q.protocol.received.Add(float64(len(raw)))
	q.awaitTurn()
	var decoded []byte
	switch enc {
	case Snappy:
		decoded, err = q.snappyBlock(raw)
	case Zstd:
		decoded, err = q.zstdBlock(raw)
	case Gzip:
		decoded, err = q.gzipBlock(raw)
	default:
		decoded = raw
	}
	if err != nil {
		return nil, err
	}
	if enc != Identity {
		q.giveBack(0)
	}
	q.protocol.decoded.Add(float64(len(decoded)))
	return decoded, nil
}

// raw reads the body as it was sent.
func (q *Request) raw() ([]byte, error) {
	o := q.in.limits.Options()
	if q.r.ContentLength > o.BodyBytes {
		q.in.limits.Refused(limit.Body)
		return nil, ingest.Errorf(ingest.BodyTooLarge, "%d bytes, the limit is %d", q.r.ContentLength, o.BodyBytes)
	}
	ctl := http.NewResponseController(q.w)
	_ = ctl.SetReadDeadline(q.begin.Add(o.BodyTime)) // Not every ResponseWriter has deadlines.
	body := q.r.Body
	if q.r.ContentLength < 0 { // Otherwise the server reads no more than that.
		body = http.MaxBytesReader(q.w, body, o.BodyBytes)
	}
	raw, err := q.readAll(0, body, q.r.ContentLength+1, o.BodyBytes+1)
	if err != nil {
		return nil, q.bodyError(err, limit.Body)
	}
	_ = ctl.SetReadDeadline(time.Time{})
	_ = body.Close() // Otherwise the server looks for the rest of it before it answers.
	return raw, nil
}

const firstBuffer = 64 << 10

// lend returns the request's buffer, of at least size bytes, which count as in flight. What it held
// is kept.
func (q *Request) lend(which int, size int64) (*[]byte, error) {
	b := q.lent[which]
	if b == nil {
		b = q.in.buffers[which].Get().(*[]byte)
		if int64(cap(*b)) > size && !q.affords(cap(*b)) {
			*b = nil // A request that has room should not fail for a buffer that it does not need.
		}
		*b = (*b)[:0]
		if err := q.hold.Grow(int64(cap(*b))); err != nil {
			q.in.buffers[which].Put(b)
			return nil, err
		}
		q.lent[which] = b
	}
	if size <= int64(cap(*b)) {
		return b, nil
	}

	// A large buffer can only be reused if its size is rounded up, which must not take memory that other requests need.
	capacity, large := int(size), size > maxPooled
	if rounded := buffers.RoundUp(capacity); large && q.affords(rounded) && !q.in.limits.MemoryScarce() {
		capacity = rounded
	}
	if err := q.hold.Grow(int64(capacity - cap(*b))); err != nil {
		return nil, err
	}
	if !large {
		*b = append(make([]byte, 0, capacity), *b...)
		return b, nil
	}

	grown := buffers.Get(capacity)
	*grown = append(*grown, *b...)
	q.in.recycle(which, b)
	q.lent[which] = grown
	return grown, nil
}

// affords reports whether a buffer is such a small part of the request's memory limit that it may be larger than necessary.
func (q *Request) affords(capacity int) bool {
	share := q.in.limits.Options().RequestBytes / 16
	return share <= 0 || int64(capacity) <= share
}

// giveBack ends the use of a buffer.
func (q *Request) giveBack(which int) {
	b := q.lent[which]
	if b == nil {
		return
	}
	q.lent[which] = nil
	q.hold.Shrink(int64(cap(*b)))
	q.in.recycle(which, b)
}

// recycle offers a buffer to later requests.
func (in *Intake) recycle(which int, b *[]byte) {
	if cap(*b) <= maxPooled {
		in.buffers[which].Put(b)
	} else {
		buffers.Put(b)
	}
}

// readAll reads r into a lent buffer.
func (q *Request) readAll(which int, r io.Reader, expected, most int64) ([]byte, error) {
	b, err := q.lend(which, min(firstBuffer, most))
	if err != nil {
		return nil, err
	}
	grow := func(size int64) (*[]byte, error) { return q.lend(which, size) }
	return ReadAll(r, b, Growth{Expected: expected, Most: most, Grow: grow})
}

// Growth says how ReadAll enlarges its buffer.
type Growth struct {
	// Expected is the size that is likely to be enough, or 0. Most is the largest size to ask for.
	Expected, Most int64
	// Grow reserves the memory for a buffer of at least this size, and returns one with the contents of the last.
	Grow func(size int64) (*[]byte, error)
}

// ReadAll appends all of r to a buffer, which must have some capacity. That doubles as the bytes arrive, and goes straight to the
// expected size when that is near. ReadAll fails if the largest buffer is full.
func ReadAll(r io.Reader, b *[]byte, g Growth) (_ []byte, err error) {
	for {
		if len(*b) == cap(*b) {
			if int64(cap(*b)) >= g.Most {
				return nil, errTooMuch
			}
			size := 2 * int64(cap(*b))
			if g.Expected > int64(cap(*b)) {
				size = min(size, g.Expected)
			}
			if b, err = g.Grow(min(size, g.Most)); err != nil {
				return nil, err
			}
		}

		n, err := r.Read((*b)[len(*b):cap(*b)])
		*b = (*b)[:len(*b)+n]
		switch {
		case err == io.EOF:
			return *b, nil
		case err != nil:
			return nil, err
		}
	}
}

var errTooMuch = errors.New("more than the limit")

// snappyGain is the most bytes that one byte of a snappy block stands for: a copy takes three and
// yields 64.
const snappyGain = 22

func (q *Request) snappyBlock(raw []byte) ([]byte, error) {
	if bytes.HasPrefix(raw, []byte(streamMagic)) { // Pushes come in the framed format.
		if err := q.hold.Grow(s2Memory); err != nil {
			return nil, err
		}
		defer q.hold.Shrink(s2Memory)
		return q.unpack(s2.NewReader(bytes.NewReader(raw), s2.ReaderMaxBlockSize(64<<10)), 0, q.in.limits.Options().DecodedBytes)
	}
	n, err := s2.DecodedLen(raw)
	if err != nil {
		return nil, &ingest.Error{Reason: ingest.BadCompression, Err: err}
	}
	if n > snappyGain*len(raw) {
		return nil, ingest.Errorf(ingest.BadCompression, "a snappy block of %d bytes can't hold the %d it claims", len(raw), n)
	}
	if most := q.in.limits.Options().DecodedBytes; int64(n) > most {
		return nil, q.decodedTooLarge(limit.Decoded, most)
	}
	b, err := q.lend(1, int64(n))
	if err != nil {
		return nil, err
	}
	decoded, err := s2.Decode((*b)[:n], raw)
	if err != nil {
		return nil, &ingest.Error{Reason: ingest.BadCompression, Err: err}
	}
	return decoded, nil
}

func (q *Request) decodedTooLarge(key limit.Key, most int64) error {
	q.in.limits.Refused(key)
	return ingest.Errorf(ingest.DecodedTooLarge, "the limit is %d bytes", most)
}
