package forward

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// version of responses and uncompressed requests; docs/internals/formats/forward.md describes them.
const version = 1

// Minimum sizes of a run and of a float sample in a request, in bytes.
const minRun, minFloat = 4, 9

// Flags of a request.
const (
	withStarts  = 1 << iota // each float sample has a start timestamp
	withInOrder             // each run has a byte for ingest.Run.InOrderOnly
)

var errMessage = errors.New("decode a forwarded write")

// estimateRequest returns a size that the request for some items of a batch is unlikely to exceed.
func estimateRequest(b *ingest.Batch, items []*item) int {
	size := runBytes
	for _, it := range items {
		size += runBytes + len(it.Labels) + it.floats.Len()*floatBytes
		for i := it.histograms.From; i < it.histograms.To; i++ {
			size += ingest.HistogramBytes(&b.Histograms[i])
		}
		for i := it.exemplars.From; i < it.exemplars.To; i++ {
			size += ingest.ExemplarBytes(&b.Exemplars[i])
		}
		if it.metadata != nil {
			size += ingest.MetadataBytes(it.metadata)
		}
	}
	return size
}

// appendRequest appends the request for some items of a batch. Runs must come before metadata.
func appendRequest(dst []byte, epoch uint64, b *ingest.Batch, items []*item) []byte {
	var rest frame.Frame
	runs := countRuns(items)
	for _, it := range items[runs:] {
		rest.Metadata = append(rest.Metadata, *it.metadata)
	}
	var flags byte
	if len(b.Starts) > 0 {
		flags |= withStarts
	}
	for _, it := range items[:runs] {
		if it.inOrderOnly {
			flags |= withInOrder
		}
	}
	dst = append(binary.AppendUvarint(append(dst, version), epoch), flags)
	dst = binary.AppendUvarint(dst, uint64(runs))
	var last int64
	for _, it := range items[:runs] {
		dst = fields.AppendText(dst, it.Labels)
		dst = binary.AppendUvarint(dst, uint64(it.floats.Len()))
		dst = binary.AppendUvarint(dst, uint64(it.histograms.Len()))
		dst = binary.AppendUvarint(dst, uint64(it.exemplars.Len()))
		switch {
		case it.inOrderOnly:
			dst = append(dst, 1)
		case flags&withInOrder != 0:
			dst = append(dst, 0)
		}
		for i := it.floats.From; i < it.floats.To; i++ {
			dst = binary.AppendVarint(dst, b.Times[i]-last)
			dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(b.Values[i]))
			if last = b.Times[i]; flags&withStarts != 0 {
				dst = binary.AppendVarint(dst, b.Starts[i])
			}
		}
		rest.Histograms = append(rest.Histograms, b.Histograms[it.histograms.From:it.histograms.To]...)
		rest.Exemplars = append(rest.Exemplars, b.Exemplars[it.exemplars.From:it.exemplars.To]...)
	}
	if len(rest.Histograms)+len(rest.Exemplars)+len(rest.Metadata) == 0 {
		return dst
	}
	return frame.AppendEncode(dst, &rest)
}

// request is a decoded request. It refers to the message.
type request struct {
	epoch  uint64
	batch  ingest.Batch
	labels []series.Labels // by run
}

// decode decodes a message, and reuses the memory of q.
func (q *request) decode(msg []byte, hasher *ingest.Hasher) error {
	q.reset()
	b := &q.batch
	r := fields.Of(msg, errMessage)
	r.Version(version)
	q.epoch = r.Uvarint()
	flags := r.UpTo(withStarts | withInOrder)
	var last int64
	var histograms, exemplars uint64
	n := r.Count(minRun)
	room := min(n, maxPooled)
	b.Runs, q.labels = slices.Grow(b.Runs, room), slices.Grow(q.labels, room)
	b.Times, b.Values = slices.Grow(b.Times, room), slices.Grow(b.Values, room)
	for ; n > 0 && r.Err() == nil; n-- {
		labels := r.Text()
		floats := r.Count(minFloat)
		run := ingest.Run{Key: hasher.Sum(labels), Floats: ingest.Span{From: uint32(len(b.Times)), To: uint32(len(b.Times) + floats)}}
		run.Histograms, run.Exemplars = nextSpan(&r, &histograms), nextSpan(&r, &exemplars)
		run.InOrderOnly = flags&withInOrder != 0 && r.UpTo(1) == 1
		for range floats {
			last += r.Varint()
			b.Times, b.Values = append(b.Times, last), append(b.Values, r.Float())
			if flags&withStarts != 0 {
				b.Starts = append(b.Starts, r.Varint())
			}
		}
		b.Runs, q.labels = append(b.Runs, run), append(q.labels, labels)
	}
	var rest frame.Frame
	if r.Err() == nil && len(r.Rest) > 0 {
		if err := frame.Decode(&rest, r.Rest); err != nil {
			r.Fail(err)
		}
	}
	if r.Err() == nil && (uint64(len(rest.Histograms)) != histograms || uint64(len(rest.Exemplars)) != exemplars) {
		r.Failf("the runs have %d histograms and %d exemplars, but there are %d and %d", histograms, exemplars, len(rest.Histograms), len(rest.Exemplars))
	}
	b.Source, b.Histograms, b.Exemplars, b.Metadata = q, rest.Histograms, rest.Exemplars, rest.Metadata
	return r.Err()
}

// nextSpan reads the length of a span that starts at *end, and advances *end.
func nextSpan(r *fields.Reader, end *uint64) ingest.Span {
	from := *end
	*end += r.UpTo(MaxMessage)
	return ingest.Span{From: uint32(from), To: uint32(*end)}
}

// reset drops all references to the message.
func (q *request) reset() {
	q.batch.Reset()
	clear(q.labels)
	q.labels = q.labels[:0]
}

// AppendPairs implements ingest.Labeler.
func (q *request) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	if err := q.labels[run].Validate(); err != nil {
		return dst, &ingest.Error{Reason: ingest.BadMessage, Detail: err.Error()}
	}
	for name, value := range q.labels[run].All() {
		dst = append(dst, series.Pair{Name: name, Value: value})
	}
	return dst, nil
}
