package summaries

import (
	"encoding/binary"
	"iter"

	"github.com/barograph-db/barograph/storage/series"
)

// PartID identifies the contents of a part. A part gets a new one when shards of it are hidden.
type PartID uint32

// These stand in a record in place of the number of samples.
const (
	// unsummarized floats must be read from their part.
	unsummarized = -1
	// unsupported samples are no plain floats, so the series must be read from all parts.
	unsupported = -2
)

// record has the summary of one series in one part.
type record []byte

// The offsets of a record's fields.
const (
	samplesAt = 4
	mintAt    = 8
	maxtAt    = 16
	lengthAt  = 24
	dataAt    = 26
)

func appendRecord(dst []byte, part PartID, samples int, times series.Span, data []byte) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint32(le.AppendUint32(dst, uint32(part)), uint32(samples))
	dst = le.AppendUint64(le.AppendUint64(dst, uint64(times.Mint)), uint64(times.Maxt))
	return append(le.AppendUint16(dst, uint16(len(data))), data...)
}

func (r record) part() PartID { return PartID(binary.LittleEndian.Uint32(r)) }
func (r record) samples() int { return int(int32(binary.LittleEndian.Uint32(r[samplesAt:]))) }
func (r record) mint() int64  { return int64(binary.LittleEndian.Uint64(r[mintAt:])) }
func (r record) maxt() int64  { return int64(binary.LittleEndian.Uint64(r[maxtAt:])) }
func (r record) data() []byte { return r[dataAt:] }

// records are those of one series, one after the other. They are immutable.
type records []byte

func (rs records) first() record {
	return record(rs[:dataAt+int(binary.LittleEndian.Uint16(rs[lengthAt:]))])
}

func (rs records) all() iter.Seq[record] {
	return func(yield func(record) bool) {
		for len(rs) > 0 {
			r := rs.first()
			if !yield(r) {
				return
			}
			rs = rs[len(r):]
		}
	}
}

// filtered returns a copy with the records of some parts.
func (rs records) filtered(keep func(PartID) bool) records {
	size := 0
	for r := range rs.all() {
		if keep(r.part()) {
			size += len(r)
		}
	}
	kept := make(records, 0, size)
	for r := range rs.all() {
		if keep(r.part()) {
			kept = append(kept, r...)
		}
	}
	return kept
}

// mergeRecords returns the records of both lists. Of two for the same part, which are equal, it keeps one.
func mergeRecords(a, b records) records {
	merged := make(records, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		x, y := a.first(), b.first()
		switch {
		case x.part() == y.part():
			b = b[len(y):]
		case x.mint() < y.mint() || x.mint() == y.mint() && x.part() < y.part():
			merged, a = append(merged, x...), a[len(x):]
		default:
			merged, b = append(merged, y...), b[len(y):]
		}
	}
	return append(append(merged, a...), b...)
}
