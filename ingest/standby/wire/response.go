package wire

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// The kinds of frames in a response.
const (
	frameKeepAlive = 0
	frameEnd       = 1
	frameChanges   = 2
	frameAnew      = 3
	frameRecord    = 4
	frameRead      = 5
	frameDigests   = 6
	frameDeleted   = 7
	frameCatalog   = 8
	frameNext      = 9
)

const (
	maxName = 1 << 10 // bytes of a region's name
	// maxFrame is the maximum size of a frame in bytes. A record has some samples more than recordSamples, and labels
	// with some bytes more than recordLabels.
	maxFrame = 64 << 20
)

// Changes are the times in which samples of a region have changed.
type Changes struct {
	feed.Changes
	// Oldest is the time of the oldest raw samples that the region keeps, in ms.
	Oldest int64
}

// Writer writes a response. Its methods may be called concurrently.
type Writer struct {
	to    io.Writer
	flush func() error

	mu    sync.Mutex
	buf   []byte
	spoke bool // Something was written since the last call of Sign.
}

// NewWriter begins a response of a region. flush is called after each write.
func NewWriter(to io.Writer, flush func() error, region string) *Writer {
	return &Writer{to: to, flush: flush, buf: fields.AppendText([]byte{version}, region)}
}

func (w *Writer) write(build func(dst []byte) []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buf = build(w.buf)
	_, err := w.to.Write(w.buf)
	if w.buf, w.spoke = w.buf[:0], true; err != nil {
		return err
	}
	return w.flush()
}

// KeepAlive shows that the region works on the response, unless it has written something since the last call.
func (w *Writer) KeepAlive() error {
	if !w.mu.TryLock() { // Something is being written.
		return nil
	}
	spoke := w.spoke
	w.spoke = false
	w.mu.Unlock()
	if spoke {
		return nil
	}
	return w.write(func(dst []byte) []byte { return append(dst, frameKeepAlive) })
}

// Changes writes changes.
func (w *Writer) Changes(c Changes) error {
	return w.write(func(dst []byte) []byte {
		dst = fields.AppendText(append(dst, frameChanges), c.Stamp)
		dst = binary.AppendVarint(binary.AppendVarint(dst, c.Now), c.Oldest)
		for _, spans := range [][]series.Span{c.Changed, c.Unverified} {
			dst = binary.AppendUvarint(dst, uint64(len(spans)))
			for _, s := range spans {
				dst = appendSpan(dst, s)
			}
		}
		return dst
	})
}

// Deleted writes a deletion. Those that the standby does not know come before the changes.
func (w *Writer) Deleted(d feed.Deletion) error {
	return w.write(func(dst []byte) []byte { return fields.AppendText(append(dst, frameDeleted), appendDeletion(nil, d)) })
}

// Anew says that the session begins anew.
func (w *Writer) Anew() error {
	return w.write(func(dst []byte) []byte { return append(dst, frameAnew) })
}

// Record writes a record of the session.
func (w *Writer) Record(record []byte) error {
	return w.write(func(dst []byte) []byte { return fields.AppendText(append(dst, frameRecord), record) })
}

// Read says that some parts of a time range of the request were sent, or that they are missing.
func (w *Writer) Read(stretch int, parts feed.Partitions, missing bool) error {
	return w.write(func(dst []byte) []byte {
		dst = appendPartitions(binary.AppendUvarint(append(dst, frameRead), uint64(stretch)), parts)
		if missing {
			return append(dst, 1)
		}
		return append(dst, 0)
	})
}

// NextPage says that all series before a prefix were sent, unless their partitions are missing, and that more follow.
func (w *Writer) NextPage(from feed.Prefix) error {
	return w.write(func(dst []byte) []byte { return binary.AppendUvarint(append(dst, frameNext), uint64(from)) })
}

// Digests writes the digests of some parts.
func (w *Writer) Digests(d *feed.Digests, parts feed.Partitions) error {
	return w.write(func(dst []byte) []byte {
		dst = appendPartitions(append(dst, frameDigests), parts)
		for s := range parts.Shards().All() {
			if dst = binary.AppendUvarint(dst, d[s].Samples); d[s].Samples > 0 {
				dst = binary.LittleEndian.AppendUint64(dst, d[s].Sum)
			}
		}
		return dst
	})
}

// End ends the response.
func (w *Writer) End() error {
	return w.write(func(dst []byte) []byte { return append(dst, frameEnd) })
}

// Event is a part of a response. One of its fields is set.
type Event struct {
	Changes *Changes
	Deleted *feed.Deletion
	// Anew says that the session begins anew.
	Anew bool
	// Record is valid until the next event.
	Record []byte
	Read   *Read
	// NextPage is where the next page begins.
	NextPage feed.Prefix
	// Digests are those of Partitions.
	Digests    *feed.Digests
	Partitions feed.Partitions
	// Catalog is followed by records with the pieces of the encoded catalog, unless no bucket differs.
	Catalog *CatalogHeader
}

// Read says that parts of a time range were sent.
type Read struct {
	TimeRange  int // its index in the request
	Partitions feed.Partitions
	// Missing says that they could not be read, so nothing was sent.
	Missing bool
}

// Reader reads a response.
type Reader struct {
	// RegexLimits apply to the matchers of each deletion.
	RegexLimits series.RegexLimits

	from *bufio.Reader
	buf  []byte
}

// NewReader returns a reader, and the name of the region that answers.
func NewReader(from io.Reader) (r *Reader, region string, err error) {
	r = &Reader{from: bufio.NewReaderSize(from, 64<<10)}
	v, err := r.from.ReadByte()
	switch {
	case err != nil:
		return nil, "", cut(err)
	case v != version:
		return nil, "", &VersionError{v}
	}
	name, err := r.text(maxName)
	return r, string(name), err
}

// Next returns the next event, and io.EOF after the end.
func (r *Reader) Next() (Event, error) {
	for {
		kind, err := r.from.ReadByte()
		if err != nil {
			return Event{}, cut(err)
		}
		switch kind {
		case frameKeepAlive:
		case frameEnd:
			_, _ = r.from.ReadByte() // The connection can be used again once it has met the end.
			return Event{}, io.EOF
		case frameChanges:
			return r.changes()
		case frameDeleted:
			text, err := r.text(maxFrame)
			if err != nil {
				return Event{}, err
			}
			d, err := decodeDeletion(text, r.RegexLimits)
			return Event{Deleted: d}, err
		case frameAnew:
			return Event{Anew: true}, nil
		case frameRecord:
			record, err := r.text(maxFrame)
			return Event{Record: record}, err
		case frameRead:
			return r.read()
		case frameNext:
			return r.nextPage()
		case frameDigests:
			return r.digests()
		case frameCatalog:
			return r.catalogHeader()
		default:
			return Event{}, malformed("frame of kind %d", kind)
		}
	}
}

func (r *Reader) changes() (Event, error) {
	c := &Changes{}
	mark, err := r.text(maxCursor)
	if err != nil {
		return Event{}, err
	}
	c.Stamp = append(c.Stamp, mark...)
	for _, to := range []*int64{&c.Now, &c.Oldest} {
		if *to, err = binary.ReadVarint(r.from); err != nil {
			return Event{}, cut(err)
		}
	}
	for _, to := range []*[]series.Span{&c.Changed, &c.Unverified} {
		n, err := binary.ReadUvarint(r.from)
		if err != nil {
			return Event{}, cut(err)
		}
		if n > MaxTimeRanges {
			return Event{}, malformed("%d spans", n)
		}
		for range n {
			s, err := r.span()
			if err != nil {
				return Event{}, err
			}
			*to = append(*to, s)
		}
	}
	return Event{Changes: c}, nil
}

func (r *Reader) span() (series.Span, error) {
	var b []byte
	for range 2 { // Both numbers are encoded alike.
		for more := true; more; {
			next, err := r.from.ReadByte()
			if err != nil {
				return series.Span{}, cut(err)
			}
			b, more = append(b, next), next >= 0x80
			if len(b) > 2*binary.MaxVarintLen64 {
				return series.Span{}, malformed("a number is too long")
			}
		}
	}
	d := decoder{fields.Of(b, errMalformed)}
	s := d.span()
	return s, d.End()
}

func (r *Reader) read() (Event, error) {
	stretch, err := binary.ReadUvarint(r.from)
	if err != nil {
		return Event{}, cut(err)
	}
	if stretch >= MaxTimeRanges {
		return Event{}, malformed("stretch %d", stretch)
	}
	var b [33]byte
	if _, err := io.ReadFull(r.from, b[:]); err != nil {
		return Event{}, cut(err)
	}
	d := decoder{fields.Of(b[:], errMalformed)}
	return Event{Read: &Read{TimeRange: int(stretch), Partitions: d.parts(), Missing: d.Byte() != 0}}, d.End()
}

func (r *Reader) nextPage() (Event, error) {
	n, err := binary.ReadUvarint(r.from)
	if err != nil {
		return Event{}, cut(err)
	}
	if n == 0 || n >= series.Prefixes {
		return Event{}, malformed("prefix %d", n)
	}
	return Event{NextPage: feed.Prefix(n)}, nil
}

func (r *Reader) digests() (Event, error) {
	var b [32]byte
	if _, err := io.ReadFull(r.from, b[:]); err != nil {
		return Event{}, cut(err)
	}
	d := decoder{fields.Of(b[:], errMalformed)}
	e := Event{Digests: &feed.Digests{}, Partitions: d.parts()}
	for s := range e.Partitions.Shards().All() {
		var err error
		if e.Digests[s].Samples, err = binary.ReadUvarint(r.from); err == nil && e.Digests[s].Samples > 0 {
			err = binary.Read(r.from, binary.LittleEndian, &e.Digests[s].Sum)
		}
		if err != nil {
			return Event{}, cut(err)
		}
	}
	return e, nil
}

// text returns a text that is valid until the next call.
func (r *Reader) text(most uint64) ([]byte, error) {
	n, err := binary.ReadUvarint(r.from)
	switch {
	case err != nil:
		return nil, cut(err)
	case n > most:
		return nil, malformed("text of %d bytes", n)
	}
	// It grows with what arrives, not with what is announced.
	const step = 1 << 20
	r.buf = r.buf[:0]
	for left := int(n); left > 0; {
		from, more := len(r.buf), min(left, step)
		if cap(r.buf)-from < more {
			r.buf = append(make([]byte, 0, 2*from+more), r.buf...)
		}
		r.buf = r.buf[:from+more]
		if _, err := io.ReadFull(r.from, r.buf[from:]); err != nil {
			return nil, cut(err)
		}
		left -= more
	}
	return r.buf, nil
}

// cut makes an early end an error.
func cut(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
