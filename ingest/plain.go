package ingest

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/barograph-db/barograph/storage/series"
)

// A node reads the labels of every sample that it forwards. Nearly all label sets are plain: sorted and valid. Those are
// copied from the request straight to their final place, and checked there. Every other set takes the general path through
// Labeler.AppendPairs, which alone rejects series.

// MaxPlainBytes is the maximum length of a name in a plain label set: the largest whose length is encoded in one byte.
// Values may be longer, as cAdvisor's label id is.
const MaxPlainBytes = 0x7f

// PlainLabeler is a Labeler that has a fast path for plain label sets.
type PlainLabeler interface {
	Labeler
	// AppendPlain appends the pairs that AppendPairs would return to dst, in the encoding of series.Labels, but as received.
	// It may give up for any reason, and must do so if AppendPairs would fail, or if dst would have to grow. It may
	// overwrite the spare capacity of dst.
	AppendPlain(dst []byte, run int) (_ []byte, ok bool)
}

// AppendPlainPair appends one label for PlainLabeler.AppendPlain.
func AppendPlainPair(dst, name, value []byte) (_ []byte, ok bool) {
	at, mid := len(dst), len(dst)+1+len(name)
	end := mid + 1 + len(value)
	if len(name) > MaxPlainBytes || end > cap(dst) {
		return dst, false
	}
	if len(value) > MaxPlainBytes {
		if end+binary.MaxVarintLen32 > cap(dst) {
			return dst, false
		}
		return series.AppendPair(dst, name, value), true
	}

	dst = dst[:end]
	dst[at], dst[mid] = byte(len(name)), byte(len(value))
	copy(dst[at+1:], name)
	copy(dst[mid+1:], value)
	return dst, true
}

// plainReader reads the plain label sets of one batch.
type plainReader struct {
	source           PlainLabeler // nil if all sets take the general path
	maxLabels        int
	maxValueBytes    int
	cluster, replica string // the labels of HA pairs; empty without an Elector
}

func (w *Writer) plainReader(b *Batch, s *scratch, lim LabelLimits) (r plainReader) {
	tight := func(limit int) bool { return limit > 0 && limit < MaxPlainBytes }
	if s.scope != nil || tight(lim.NameBytes) || tight(lim.ValueBytes) {
		return r
	}
	r.source, _ = b.Source.(PlainLabeler)
	r.maxLabels, r.maxValueBytes = lim.Labels, lim.ValueBytes
	if len(s.origins) > 0 {
		r.cluster, r.replica = w.opts.Elector.OriginLabels()
	}
	return r
}

// readPlain returns the final labels of run i and sets its origin, if the labels are plain and the current block of the arena has
// room for them. They are in that room, but not yet part of the block. Otherwise it returns nil.
func (w *Writer) readPlain(r *plainReader, b *Batch, s *scratch, i int) series.Labels {
	if r.source == nil || b.Runs[i].Reason != 0 {
		return nil
	}
	m := &s.miss
	set, ok := r.source.AppendPlain(m.text[len(m.text):], i)
	if !ok {
		return nil
	}
	cluster, replica, ok := r.check(set)
	if !ok {
		return nil
	}
	if replica.Len() == 0 {
		if len(s.origins) > 0 {
			s.origins[i] = 0
		}
		return set
	}
	m.pairs = append(m.pairs[:0], plainPair(set, replica))
	if cluster.Len() > 0 {
		m.pairs = append(m.pairs, plainPair(set, cluster))
	}
	left, origin, err := w.opts.Elector.Origin(m.pairs, s.scopeID)
	if err != nil {
		return nil
	}
	if s.origins[i] = origin; len(left) < len(m.pairs) {
		set = append(set[:replica.From], set[replica.To:]...)
	}
	return set
}

// check reports whether checkLabels would accept a result of AppendPlain, and the set is canonical as it is. It returns where
// the labels of an HA pair are.
func (r *plainReader) check(set []byte) (cluster, replica Span, ok bool) {
	var last []byte
	labels, named := 0, false
	validated := 0 // The bytes before this are valid UTF-8, apart from long lengths.
	for at := 0; at < len(set); labels++ {
		if set[at] == 0 || set[at] > MaxPlainBytes {
			return cluster, replica, false
		}
		mid := at + 1 + int(set[at])
		name, end := set[at+1:mid], mid+1+int(set[mid])
		sorted := at == 0 || name[0] > last[0] || string(name) > string(last)
		if !sorted || set[mid] == 0 {
			return cluster, replica, false
		}

		// The length of a long value is not ASCII, so the text before and after it is validated separately.
		if set[mid] > MaxPlainBytes {
			length, width := binary.Uvarint(set[mid:])
			tooLong := r.maxValueBytes > 0 && int(length) > r.maxValueBytes
			if tooLong || !utf8.Valid(set[validated:mid]) {
				return cluster, replica, false
			}
			validated = mid + width
			end = validated + int(length)
		}

		switch string(name) {
		case r.replica:
			replica = Span{uint32(at), uint32(end)}
		case r.cluster:
			cluster = Span{uint32(at), uint32(end)}
		case metricName:
			named = true
		}
		last, at = name, end
	}

	// Short lengths are ASCII bytes, so the rest is valid UTF-8 exactly if each name and value is.
	withinLimits := (r.maxLabels <= 0 || labels <= r.maxLabels) && len(set) <= maxSeriesBytes
	return cluster, replica, named && withinLimits && utf8.Valid(set[validated:])
}

// plainPair returns a label of a plain set.
func plainPair(set []byte, at Span) series.Pair {
	label := set[at.From:at.To]
	mid := 1 + int(label[0])
	_, width := binary.Uvarint(label[mid:])
	return series.Pair{Name: label[1:mid], Value: label[mid+width:]}
}
