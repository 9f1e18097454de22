package cardinality

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
)

const version = 1

// maxText limits the length of a metric name or a label; the limits of ingestion are lower.
const maxText = 32 << 20

var errMalformed = errors.New("malformed counts")

// Append appends the encoding.
func (c *Counts) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, version), c.Series)
	dst = binary.AppendUvarint(dst, c.Chunks)
	dst = binary.AppendVarint(binary.AppendVarint(dst, c.MinTime), c.MaxTime)
	dst = c.Pairs.append(dst)
	for _, list := range [...][]Ranked{c.Metrics, c.Labels} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, r := range list {
			dst = binary.AppendUvarint(fields.AppendText(dst, r.Name), r.Value)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(c.Names)))
	for i := range c.Names {
		n := &c.Names[i]
		dst = n.Values.append(binary.AppendUvarint(fields.AppendText(dst, n.Name), n.Bytes))
	}
	return dst
}

func (d *Distinct) append(dst []byte) []byte {
	d.sort()
	dst = binary.AppendUvarint(dst, uint64(d.limit))
	dst = binary.AppendUvarint(dst, uint64(len(d.hashes)))
	for _, h := range d.hashes {
		dst = binary.LittleEndian.AppendUint64(dst, h)
	}
	return dst
}

// Decode decodes counts. The result takes a small multiple of the memory of b, whose size the caller has limited.
func Decode(b []byte) (*Counts, error) {
	d := decoder{fields.Of(b, errMalformed)}
	d.Version(version)
	c := &Counts{Series: d.uvarint(), Chunks: d.uvarint(), MinTime: d.Varint(), MaxTime: d.Varint(), Pairs: d.distinct(Pairs)}
	for _, list := range [...]*[]Ranked{&c.Metrics, &c.Labels} {
		const least = 2 // bytes
		n := d.Count(least)
		if n > 0 {
			*list = make([]Ranked, n)
		}
		for i := range *list {
			(*list)[i] = Ranked{d.text(), d.uvarint()}
		}
	}
	const least = 4
	if n := d.Count(least); n > 0 {
		c.Names = make([]Name, n)
	}
	for i := range c.Names {
		c.Names[i] = Name{d.text(), d.uvarint(), d.distinct(Values)}
	}
	if err := d.End(); err != nil {
		return nil, err
	}
	return c, nil
}

type decoder struct{ fields.Reader }

// uvarint reads a number small enough that sums do not overflow.
func (d *decoder) uvarint() uint64 {
	return d.UpTo(math.MaxInt64 >> 8)
}

func (d *decoder) text() string {
	n := d.uvarint()
	if n > maxText {
		d.Failf("text of %d bytes is too long", n)
	}
	return string(d.Bytes(n))
}

func (d *decoder) distinct(most int) Distinct {
	limit := d.uvarint()
	n := d.Count(8)
	if limit > uint64(most) || uint64(n) > limit {
		d.Failf("%d hashes with a limit of %d, which may be at most %d", n, limit, most)
		return Distinct{sorted: true}
	}
	x := NewDistinct(int(limit))
	if n > 0 {
		x.hashes = make([]uint64, n)
	}
	for i := range x.hashes {
		x.hashes[i] = d.Uint64()
	}
	if !slices.IsSorted(x.hashes) || len(slices.Compact(slices.Clone(x.hashes))) < n {
		d.Failf("hashes out of order")
	}
	return x
}
