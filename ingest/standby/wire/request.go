package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// version of all messages. The last release's must still be spoken.
const version = 1

// The kinds of requests.
const (
	askChanges = 1
	askSamples = 2
	askDigests = 3
	askStored  = 4
	askCatalog = 5
	askPage    = 6
)

const (
	// maxCursor is the maximum size of a cursor in bytes: that of the largest cluster is a quarter of it.
	maxCursor = 256 << 10
	// MaxTimeRanges is the maximum number of time ranges in a request.
	MaxTimeRanges = 1024
)

var errMalformed = errors.New("malformed message between a region and its standby")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{errMalformed}, args...)...)
}

// VersionError means that the other side speaks another version.
type VersionError struct{ Theirs byte }

// Error names both versions.
func (e *VersionError) Error() string {
	return fmt.Sprintf("messages to copies have version %d there, and this node supports version %d: upgrade the older side", e.Theirs, version)
}

// Request is what a standby asks its region: for the catalog, for a digest, for samples if there are time ranges, or else for changes.
type Request struct {
	// Cursor is what the region called the moment since which changes are wanted.
	Cursor []byte

	// Session is the number of the session, and Records how many records of it were received.
	Session, Records uint64
	// MaxBytes is the size after which the region reads nothing more for the response.
	MaxBytes uint64
	// TimeRanges are read in this order.
	TimeRanges []feed.TimeRange
	// Stored asks for series with their chunks as they are stored, in blocks. They belong to no session.
	Stored bool
	// Paged lets the response to a request for one stored time range end within a partition. It leaves out the series before From.
	Paged bool
	From  feed.Prefix

	// Digest is the time range of which digests are wanted.
	Digest *feed.TimeRange

	// Catalog has the digests of the standby's catalog, and asks for the buckets that differ.
	Catalog *catalog.Digests
}

// Append appends the encoded request.
func (q *Request) Append(dst []byte) []byte {
	if q.Catalog != nil {
		dst = append(dst, version, askCatalog)
		for _, sum := range q.Catalog {
			dst = binary.LittleEndian.AppendUint64(dst, sum)
		}
		return dst
	}
	if q.Digest != nil {
		return AppendTimeRange(append(dst, version, askDigests), *q.Digest)
	}
	if len(q.TimeRanges) == 0 {
		return fields.AppendText(append(dst, version, askChanges), q.Cursor)
	}
	if q.Paged {
		dst = binary.AppendUvarint(append(dst, version, askPage), q.MaxBytes)
		dst = binary.AppendUvarint(dst, uint64(q.From))
		return AppendTimeRange(dst, q.TimeRanges[0])
	}
	if q.Stored {
		dst = append(dst, version, askStored)
	} else {
		dst = binary.LittleEndian.AppendUint64(append(dst, version, askSamples), q.Session)
		dst = binary.AppendUvarint(dst, q.Records)
	}
	dst = binary.AppendUvarint(dst, q.MaxBytes)
	dst = binary.AppendUvarint(dst, uint64(len(q.TimeRanges)))
	for _, s := range q.TimeRanges {
		dst = AppendTimeRange(dst, s)
	}
	return dst
}

// DecodeRequest decodes a request. Its cursor refers to b.
func DecodeRequest(b []byte) (*Request, error) {
	d, q := decoder{fields.Of(b, errMalformed)}, &Request{}
	if v := d.Byte(); d.Err() == nil && v != version {
		return nil, &VersionError{v}
	}
	switch kind := d.Byte(); kind {
	case askChanges:
		q.Cursor = d.Text()
		if len(q.Cursor) > maxCursor {
			d.Failf("mark of %d bytes", len(q.Cursor))
		}
	case askSamples, askStored:
		if q.Stored = kind == askStored; !q.Stored {
			q.Session, q.Records = d.Uint64(), d.Uvarint()
		}
		q.MaxBytes = d.Uvarint()
		n := d.Count(34)
		if n == 0 || n > MaxTimeRanges {
			d.Failf("%d stretches", n)
		}
		for range n {
			q.TimeRanges = append(q.TimeRanges, feed.TimeRange{Span: d.span(), Partitions: d.parts()})
		}
	case askPage:
		q.Stored, q.Paged = true, true
		q.MaxBytes = d.Uvarint()
		q.From = d.prefix()
		q.TimeRanges = []feed.TimeRange{{Span: d.span(), Partitions: d.parts()}}
	case askDigests:
		q.Digest = &feed.TimeRange{Span: d.span(), Partitions: d.parts()}
	case askCatalog:
		q.Catalog = &catalog.Digests{}
		for i := range q.Catalog {
			q.Catalog[i] = d.Uint64()
		}
	default:
		d.Failf("question of kind %d", kind)
	}
	return q, d.End()
}

func appendSpan(dst []byte, s series.Span) []byte {
	return binary.AppendUvarint(binary.AppendVarint(dst, s.Mint), uint64(s.Maxt)-uint64(s.Mint))
}

func appendPartitions(dst []byte, p feed.Partitions) []byte {
	for _, word := range p {
		dst = binary.LittleEndian.AppendUint64(dst, word)
	}
	return dst
}

// decoder decodes the parts of messages.
type decoder struct{ fields.Reader }

func (d *decoder) span() series.Span {
	mint, width := d.Varint(), d.Uvarint()
	if width > uint64(math.MaxInt64)-uint64(mint) {
		d.Failf("a span ends after all times")
		return series.Span{}
	}
	return series.Span{Mint: mint, Maxt: int64(uint64(mint) + width)}
}

func (d *decoder) prefix() feed.Prefix {
	n := d.Uvarint()
	if n >= series.Prefixes {
		d.Failf("prefix %d", n)
	}
	return feed.Prefix(n)
}

func (d *decoder) parts() (p feed.Partitions) {
	for i := range p {
		p[i] = d.Uint64()
	}
	return p
}
