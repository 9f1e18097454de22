package sender

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// The format of a page; see docs/internals/formats/remote-write.md.
const (
	pageVersion = 1
	// The bounds for the size of an encoded position.
	minPositionBytes = 8 + 3
	maxPositionBytes = 8 + 1 + 4*binary.MaxVarintLen64
	// hasSkipped is set in the byte with position.idle if position.skipped follows.
	hasSkipped = 0x80

	// A page ends with the partition that brings it to pageSeries. It is cut at maxPageSeries, which takes a cluster of over
	// 200 million series. The repeats of the series that are left out are then found by dividing requests.
	pageSeries    = 1 << 16
	maxPageSeries = 1 << 20
)

var errPage = errors.New("malformed positions of series")

// page has the positions of some series at one destination. It is the unit in which they are handed over and saved.
type page struct {
	key       string
	positions []seriesPosition
}

func (p page) encode() []byte {
	b := fields.AppendText([]byte{pageVersion}, p.key)
	b = binary.AppendUvarint(b, uint64(len(p.positions)))

	var previous position
	for _, s := range p.positions {
		b = binary.LittleEndian.AppendUint64(b, uint64(s.fingerprint))
		b = binary.AppendVarint(b, s.sample-previous.sample)
		b = binary.AppendVarint(b, s.exemplar-previous.exemplar)
		if s.skipped == noTimes {
			b = append(b, s.idle)
		} else {
			b = append(b, s.idle|hasSkipped)
			b = binary.AppendVarint(b, s.skipped.Mint-s.sample)
			b = binary.AppendVarint(b, s.skipped.Maxt-s.sample)
		}
		previous = s.position
	}
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

func decodePage(b []byte) (page, error) {
	r := fields.Of(b, errPage)
	r.Version(pageVersion)
	key := string(r.Text())
	count := r.Count(minPositionBytes)
	if count > maxPageSeries {
		return page{}, errPage
	}

	positions := make([]seriesPosition, count)
	var previous position
	for i := range positions {
		s := &positions[i]
		s.fingerprint = series.Fingerprint(r.Uint64())
		s.sample = previous.sample + r.Varint()
		s.exemplar = previous.exemplar + r.Varint()
		flags := r.Byte()
		s.idle, s.skipped = flags&^hasSkipped, noTimes
		if flags&hasSkipped != 0 {
			s.skipped.Mint = s.sample + r.Varint()
			s.skipped.Maxt = s.sample + r.Varint()
		}
		previous = s.position
	}

	checksum := crc32.ChecksumIEEE(b[:len(b)-len(r.Rest)])
	if r.Uint32() != checksum {
		r.Failf("wrong checksum")
	}
	if err := r.End(); err != nil {
		return page{}, err
	}
	return page{key: key, positions: positions}, nil
}
