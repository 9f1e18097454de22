package chunk

import (
	"bytes"
	"encoding/binary"
	"math"
	"sync"
)

// Times is a column of timestamps shared by chunks of several series: those of one target are mostly scraped together. It is
// decoded on first use, and immutable. It is safe for concurrent use.
type Times struct {
	samples    int
	minT, maxT int64
	form       uint8
	packed     []byte
	transient  bool // It is decoded for each use, and not kept.

	once sync.Once
	ts   []int64
	err  error
}

// DecodeTimes reads a column written by AppendTimes. It keeps b, whose packed part is checked only when the timestamps are
// needed.
func DecodeTimes(b []byte) (*Times, error) {
	t := &Times{}
	if err := DecodeTimesInto(t, b); err != nil {
		return nil, err
	}
	return t, nil
}

// DecodeTimesInto is DecodeTimes for a caller that allocates many columns at once. t must be unused.
func DecodeTimesInto(t *Times, b []byte) error {
	size := len(b)
	n, ok := cutUvarint(&b)
	if !ok || n == 0 || n > MaxDecimalSamples {
		return corruptf("times of %d samples in %d bytes", n, size)
	}
	mint, k := binary.Varint(b)
	if k <= 0 {
		return corruptf("times cut short")
	}
	b = b[k:]
	span, ok := cutUvarint(&b)
	t.samples, t.minT, t.maxT = int(n), mint, mint+int64(span)
	if !ok || int64(span) < int64(n)-1 || t.maxT < mint || len(b) == 0 {
		return corruptf("times of %d samples from %d on", n, mint)
	}
	t.form, t.packed = b[0], b[1:]
	if t.form > 15 || t.form == formShared {
		return corruptf("times of form %d", t.form)
	}
	return nil
}

// Samples returns the number of timestamps.
func (t *Times) Samples() int { return t.samples }

// MinT returns the first timestamp.
func (t *Times) MinT() int64 { return t.minT }

// MaxT returns the last timestamp.
func (t *Times) MaxT() int64 { return t.maxT }

// Size returns the memory of the column once it is decoded.
func (t *Times) Size() int64 {
	size := int64(len(t.packed)) + 128
	if !t.isKept() {
		return size
	}
	return size + 8*int64(t.samples)
}

// isKept reports whether decoded timestamps are kept. Regular ones are computed faster than they are copied.
func (t *Times) isKept() bool { return t.form != formFlat && !t.transient }

// MakeTransient makes the column decode its timestamps for each use, instead of keeping them. It must be called before any use.
func (t *Times) MakeTransient() { t.transient = true }

// Kept returns the column or, if it is transient, a copy that is not.
func (t *Times) Kept() *Times {
	if !t.transient || t.form == formFlat {
		return t
	}
	return &Times{samples: t.samples, minT: t.minT, maxT: t.maxT, form: t.form, packed: t.packed}
}

// Transient returns the column or, if it keeps its decoded timestamps, a copy that does not.
func (t *Times) Transient() *Times {
	if !t.isKept() {
		return t
	}
	return &Times{samples: t.samples, minT: t.minT, maxT: t.maxT, form: t.form, packed: t.packed, transient: true}
}

// decoded returns the timestamps, which are read-only.
func (t *Times) decoded() ([]int64, error) {
	t.once.Do(func() {
		ts := make([]int64, t.samples)
		if t.err = decodeTimes(ts, t.packed, t.form, t.minT, t.maxT); t.err == nil {
			t.ts = ts
		}
	})
	return t.ts, t.err
}

func (t *Times) equal(u *Times) bool {
	return t == u || t != nil && u != nil && t.samples == u.samples && t.minT == u.minT && t.maxT == u.maxT &&
		t.form == u.form && bytes.Equal(t.packed, u.packed)
}

// HasTimes reports whether the chunk's timestamps are a column separate from its values.
func (c Chunk) HasTimes() bool { return c.formAt() < len(c.Data) }

// Regular reports whether the form of the chunk guarantees equally spaced timestamps, and their distance. Other chunks may
// be regular too.
func (c Chunk) Regular() (distance int64, ok bool) {
	if !c.HasTimes() {
		return 0, false
	}
	form, packed, _, err := c.split()
	if err != nil || form != formFlat || c.Samples < 2 || len(packed) > 0 {
		return 0, false
	}
	gaps := int64(c.Samples - 1)
	distance = (c.MaxT - c.MinT) / gaps
	return distance, distance > 0 && distance*gaps == c.MaxT-c.MinT
}

// formAt returns the position of the byte with the form of the times.
func (c *Chunk) formAt() int {
	switch c.Enc {
	case Decimal, Windows:
		return 0
	case Packed, Thinned:
		return 1
	}
	return math.MaxInt
}

// shared reports whether the timestamps are stored outside of the data.
func (c Chunk) shared() bool { return c.HasTimes() && c.Data[c.formAt()]&15 == formShared }

// AppendTimes appends the timestamps of the chunk, which must be a column, to dst. Equal timestamps give equal bytes.
func (c Chunk) AppendTimes(dst []byte) ([]byte, error) {
	form, packed, _, err := c.split()
	if err != nil {
		return dst, err
	}
	dst = binary.AppendUvarint(dst, uint64(c.Samples))
	dst = binary.AppendVarint(dst, c.MinT)
	dst = binary.AppendUvarint(dst, uint64(c.MaxT-c.MinT))
	return append(append(dst, form), packed...), nil
}

// split is splitTimes, but skips the start timestamps.
func (c *Chunk) split() (form uint8, packed, rest []byte, err error) {
	if form, packed, rest, err = c.splitTimes(); err == nil {
		_, _, rest, err = c.cutStarts(rest)
	}
	return form, packed, rest, err
}

// splitTimes returns the chunk's timestamps with their form, and the rest of the data.
func (c *Chunk) splitTimes() (form uint8, packed, rest []byte, err error) {
	at := c.formAt()
	if at >= len(c.Data) {
		return 0, nil, nil, corruptf("%d samples in %d bytes", c.Samples, len(c.Data))
	}
	form, rest = c.Data[at]&15, c.Data[at+1:]
	switch form {
	case formFlat:
		return form, nil, rest, nil
	case formShared:
		t := c.Times
		if t == nil || t.samples != c.Samples || t.minT != c.MinT || t.maxT != c.MaxT {
			return 0, nil, nil, corruptf("%d samples from %d to %d without their times", c.Samples, c.MinT, c.MaxT)
		}
		return t.form, t.packed, rest, nil
	}
	size, ok := cutUvarint(&rest)
	if !ok || size > uint64(len(rest)) {
		return 0, nil, nil, corruptf("times cut short")
	}
	return form, rest[:size:size], rest[size:], nil
}

// appendData appends the chunk's data to dst, with or without its timestamps.
func (c Chunk) appendData(dst []byte, shared bool) ([]byte, error) {
	if !c.HasTimes() || !shared && !c.shared() {
		return append(dst, c.Data...), nil
	}
	form, packed, rest, err := c.splitTimes()
	if err != nil {
		return dst, err
	}
	at := c.formAt()
	dst = append(dst, c.Data[:at]...)
	values := c.Data[at] &^ 15
	if shared {
		return append(append(dst, values|formShared), rest...), nil
	}
	dst = append(dst, values|form)
	if form != formFlat {
		dst = binary.AppendUvarint(dst, uint64(len(packed)))
		dst = append(dst, packed...)
	}
	return append(dst, rest...), nil
}

// decodeTimes decodes packed timestamps into ts.
func decodeTimes(ts []int64, packed []byte, form uint8, minT, maxT int64) error {
	n, span := len(ts), maxT-minT
	switch form {
	case formFlat:
		return regularTimes(ts, packed, minT, span)
	case formLine:
		return corruptf("times of form %d", form)
	}
	var r columnReader
	lead, ok := r.begin(packed, form, minT, span, n)
	if !ok {
		return corruptf("times of form %d", form)
	}
	r.lead(ts[:lead])
	for out := ts[lead:]; len(out) > 0; {
		m := min(len(out), blockLen)
		if !r.next(out[:m]) {
			return corruptf("times cut short")
		}
		out = out[m:]
	}
	back := int64(0)
	for i := range ts[1:] {
		back |= ts[i+1] - ts[i] - 1
	}
	if back < 0 {
		return corruptf("time does not advance")
	}
	if last := ts[n-1]; last != maxT || len(r.b) > 0 {
		return corruptf("ends at %d, not at %d, %d bytes before the end", last, maxT, len(r.b))
	}
	return nil
}

func regularTimes(ts []int64, packed []byte, t, span int64) error {
	n, step := int64(len(ts)), int64(0)
	if n > 1 {
		step = span / (n - 1)
	}
	if step*(n-1) != span || len(packed) > 0 {
		return corruptf("%d regular samples in %d ms and %d bytes", n, span, len(packed))
	}
	fillLine(ts, t, step)
	return nil
}

// appendTimes appends the timestamps of the chunk to dst, and returns the rest of its data.
func (c *Chunk) appendTimes(dst []int64) ([]int64, []byte, error) {
	form, packed, rest, err := c.split()
	switch {
	case err != nil:
	case c.shared() && c.Times.isKept():
		var ts []int64
		ts, err = c.Times.decoded()
		dst = append(dst, ts...)
	default:
		from := len(dst)
		grew := grown(dst, c.Samples)
		if err = decodeTimes(grew[from:], packed, form, c.MinT, c.MaxT); err == nil {
			dst = grew
		}
	}
	return dst, rest, err
}
