package changes

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// The records of a Journal in the WAL; see docs/internals/formats/changes.md.
const (
	snapshotMagic   = "BCHG"
	snapshotVersion = 1
	// withLife is added to the cause of an entry that names its life.
	withLife = 0x80
	// entryLengthBytes is the size of the field that ends an entry.
	entryLengthBytes = 2
	// The smallest encodings of a life and of a bucket.
	minLifeBytes   = 9
	minBucketBytes = 2
)

var errRecord = errors.New("malformed record of the change log")

// AppendEntry appends an entry that has begun to an encoded frame.
func AppendEntry(frame []byte, e *Entry) []byte {
	b := append(frame, byte(e.Cause))
	if e.life != 0 {
		b[len(frame)] |= withLife
		b = binary.LittleEndian.AppendUint64(b, e.life)
	}
	b = binary.AppendUvarint(b, e.count)

	previous := int64(0)
	for _, s := range e.Spans {
		b = binary.AppendVarint(b, s.Mint-previous)
		b = binary.AppendUvarint(b, uint64(s.Maxt-s.Mint))
		previous = s.Maxt
	}
	return binary.LittleEndian.AppendUint16(b, uint16(len(b)-len(frame)))
}

// CutEntry decodes the entry at the end of a record into e, whose memory it reuses, and returns the frame before it.
func CutEntry(record []byte, e *Entry) (frame []byte, err error) {
	end := len(record) - entryLengthBytes
	if end < 0 {
		return nil, errRecord
	}
	start := end - int(binary.LittleEndian.Uint16(record[end:]))
	if start < 0 {
		return nil, errRecord
	}

	d := fields.Of(record[start:end], errRecord)
	flags := d.Byte()
	*e = Entry{Cause: Cause(flags &^ withLife), Spans: e.Spans[:0]}
	if e.Cause >= causes {
		d.Invalid()
	}
	if flags&withLife != 0 {
		e.life = d.Uint64()
	}
	e.count = d.Uvarint()

	previous := int64(0)
	for len(d.Rest) > 0 && d.Err() == nil {
		mint := previous + d.Varint()
		previous = mint + int64(d.Uvarint())
		e.Spans = append(e.Spans, series.Span{Mint: mint, Maxt: previous})
	}
	return record[:start], d.End()
}

// IsSnapshot tells a snapshot from the other records of a checkpoint, which are zstd frames.
func IsSnapshot(record []byte) bool { return bytes.HasPrefix(record, []byte(snapshotMagic)) }

// Snapshot encodes the journal.
func (j *Journal) Snapshot() []byte {
	j.mu.Lock()
	defer j.mu.Unlock()

	// The checkpoint may have samples of open entries whose own records never reach the disk.
	for _, e := range j.mu.open {
		j.mu.times[e.Cause].add(e.Spans, e.count)
	}

	fromOrigin := byte(0)
	if j.fromOrigin {
		fromOrigin = 1
	}
	b := append([]byte(snapshotMagic), snapshotVersion, fromOrigin)
	b = binary.LittleEndian.AppendUint64(b, j.salt)
	b = binary.AppendUvarint(b, j.mu.count)

	b = binary.AppendUvarint(b, uint64(len(j.mu.lives)))
	for _, l := range j.mu.lives {
		b = binary.LittleEndian.AppendUint64(b, l.id)
		b = binary.AppendUvarint(b, l.first)
	}
	for cause := range causes {
		b = j.mu.times[cause].appendTo(b)
	}
	return b
}

func decodeSnapshot(record []byte) (*Journal, error) {
	if !IsSnapshot(record) {
		return nil, errRecord
	}
	d := fields.Of(record[len(snapshotMagic):], errRecord)
	d.Version(snapshotVersion)
	j := NewJournal(d.UpTo(1) == 1)
	j.salt = d.Uint64()
	j.mu.count = d.Uvarint()

	j.mu.lives = make([]life, d.Count(minLifeBytes))
	if len(j.mu.lives) == 0 {
		d.Invalid()
	}
	for i := range j.mu.lives {
		j.mu.lives[i] = life{id: d.Uint64(), first: d.UpTo(j.mu.count + 1)}
	}
	for cause := range causes {
		j.mu.times[cause].decode(&d)
	}

	if err := d.End(); err != nil {
		return nil, err
	}
	return j, nil
}

func (l *timeline) appendTo(b []byte) []byte {
	b = binary.AppendVarint(b, l.rest.Mint)
	b = binary.AppendVarint(b, l.rest.Maxt)
	b = binary.AppendUvarint(b, l.rest.count)

	for _, r := range l.rings {
		var encoded []byte
		var used, count uint64
		var number int64
		for _, at := range r.buckets {
			if at.count == 0 {
				continue
			}
			encoded = binary.AppendVarint(encoded, r.number(at.Mint)-number)
			encoded = binary.AppendVarint(encoded, int64(at.count-count))
			number, count = r.number(at.Mint), at.count
			used++
		}
		b = append(binary.AppendUvarint(b, used), encoded...)
	}
	return b
}

func (l *timeline) decode(d *fields.Reader) {
	l.rest = bucket{Mint: d.Varint(), Maxt: d.Varint(), count: d.Uvarint()}

	for i := range l.rings {
		var count uint64
		var number int64
		for range d.Count(minBucketBytes) {
			number += d.Varint()
			count += uint64(d.Varint())
			l.note(i, l.rings[i].span(number), count)
		}
	}
}
