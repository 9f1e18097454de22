package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// codec encodes the items of a list. It may depend on earlier items.
type codec[T any] interface {
	append(dst []byte, item T) []byte
	decode(d *decoder) T
	// size is about how much memory an item takes.
	size(item T) int64
}

// sendList sends all items, in batches.
func sendList[T any](s *sender, items []T, c codec[T]) error {
	var head, body []byte
	for n := 0; len(items) > 0; items = items[n:] {
		body = body[:0]
		for n = 0; n < len(items) && len(body) < batchBytes; n++ {
			body = c.append(body, items[n])
		}
		head = append(binary.AppendUvarint(head[:0], uint64(n)), body...)
		if err := s.sendBatch(head, nil); err != nil {
			return err
		}
	}
	return nil
}

// decodeList appends the items of a batch.
func decodeList[T any](dst []T, body []byte, c codec[T], take func(int64) error) ([]T, error) {
	head, rows, err := openBatch(body, take)
	if err != nil {
		return dst, err
	}
	if len(rows) > 0 {
		return dst, malformed("rows in a list")
	}
	d := decode(head)
	for range d.Count(1) {
		item := c.decode(&d)
		if d.Err() != nil {
			break
		}
		if err := take(c.size(item)); err != nil {
			return dst, err
		}
		dst = append(dst, item)
	}
	return dst, d.End()
}

// sortedStrings leaves out the beginning that a string shares with the one before.
type sortedStrings struct {
	last  []byte
	begun bool
}

func (s *sortedStrings) append(dst []byte, item string) []byte {
	shared := 0
	for shared < min(len(item), len(s.last)) && item[shared] == s.last[shared] {
		shared++
	}
	s.last = append(s.last[:shared], item[shared:]...)
	return fields.AppendText(binary.AppendUvarint(dst, uint64(shared)), item[shared:])
}

// maxText bounds a label's name or value. Writes have lower limits.
const maxText = 16 << 20

func (s *sortedStrings) decode(d *decoder) string {
	shared, rest := d.Uvarint(), d.Text()
	if shared > uint64(len(s.last)) || int(shared)+len(rest) > maxText {
		d.Failf("shares %d of %d bytes", shared, len(s.last))
		return ""
	}
	next := append(slices.Clip(s.last[:shared]), rest...)
	if s.begun && string(next) <= string(s.last) {
		d.Failf("%.64q out of order", next)
	}
	s.last, s.begun = next, true
	return string(next)
}

func (s *sortedStrings) size(item string) int64 { return 16 + int64(len(item)) }

type exemplars struct{}

func (exemplars) append(dst []byte, s frame.ExemplarSeries) []byte {
	dst = fields.AppendText(dst, s.Labels)
	dst = binary.AppendUvarint(dst, uint64(len(s.Exemplars)))
	for _, x := range s.Exemplars {
		dst = binary.AppendVarint(dst, x.T)
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(x.V))
		dst = fields.AppendText(dst, x.Labels)
	}
	return dst
}

func (exemplars) decode(d *decoder) frame.ExemplarSeries {
	const least = 10 // bytes of an exemplar
	s := frame.ExemplarSeries{Labels: d.labels()}
	if n := d.Count(least); n > 0 {
		s.Exemplars = make([]frame.Exemplar, n)
	}
	for i := range s.Exemplars {
		s.Exemplars[i] = frame.Exemplar{T: d.Varint(), V: d.Float(), Labels: d.labels()}
	}
	return s
}

func (exemplars) size(s frame.ExemplarSeries) int64 {
	const header, each = 64, 64
	return header + each*int64(len(s.Exemplars)) // The labels' memory was taken with the message.
}

func (d *decoder) labels() series.Labels {
	b := d.Text()
	if len(b) == 0 {
		return nil
	}
	if err := series.Labels(b).Validate(); err != nil {
		d.Failf("%v", err)
	}
	return b
}

type metadata struct{}

func (metadata) append(dst []byte, m frame.Metadata) []byte {
	for _, text := range [...]string{m.Metric, m.Type, m.Help, m.Unit} {
		dst = fields.AppendText(dst, text)
	}
	return dst
}

func (metadata) decode(d *decoder) frame.Metadata {
	return frame.Metadata{Metric: string(d.Text()), Type: string(d.Text()), Help: string(d.Text()), Unit: string(d.Text())}
}

func (metadata) size(m frame.Metadata) int64 {
	const header = 64
	return header + int64(len(m.Metric)+len(m.Type)+len(m.Help)+len(m.Unit))
}

// counts encodes as package cardinality does.
type counts struct{}

func (counts) append(dst []byte, c *cardinality.Counts) []byte {
	return fields.AppendText(dst, c.Append(nil))
}

func (counts) decode(d *decoder) *cardinality.Counts {
	text := d.Text()
	if d.Err() != nil {
		return nil
	}
	c, err := cardinality.Decode(text)
	if err != nil {
		d.Failf("%v", err)
	}
	return c
}

func (counts) size(c *cardinality.Counts) int64 {
	const rankedBytes, nameBytes, hashBytes = 64, 128, 8
	n := hashBytes * int64(c.Pairs.Held())
	n += rankedBytes * int64(len(c.Metrics)+len(c.Labels))
	for i := range c.Names {
		n += nameBytes + hashBytes*int64(c.Names[i].Values.Held())
	}
	return n
}
