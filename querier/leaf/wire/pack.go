package wire

import (
	"encoding/binary"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/storage/base/zstdpool"
)

const (
	// batchBytes is the size from which a batch is sent.
	batchBytes = 64 << 10
	// Heads of at least minPack bytes are compressed, if that saves an eighth.
	minPack = 256
	saved   = 8
)

var (
	packer   = zstdpool.Encoder(zstd.WithWindowSize(2 * batchBytes))
	unpacker = zstdpool.Decoder(maxBody, zstd.WithDecodeAllCapLimit(true))
)

// sendBatch sends a batch. The caller may reuse all memory afterwards.
func (s *sender) sendBatch(head, rows []byte) error {
	packed := head
	var lengths []byte
	if len(head) >= minPack {
		s.packed = packer().EncodeAll(head, s.packed[:0])
	} else {
		s.packed = s.packed[:0]
	}
	if n := len(s.packed); n > 0 && n < len(head)-len(head)/saved {
		packed = s.packed
		lengths = binary.AppendUvarint(s.lengths[:0], uint64(n))
	} else {
		lengths = append(s.lengths[:0], 0)
	}
	s.lengths = binary.AppendUvarint(lengths, uint64(len(head)))
	return s.send(kindBatch, s.lengths, packed, rows)
}

// openBatch returns the parts of a batch. They refer to body, or to memory for which take was called.
func openBatch(body []byte, take func(int64) error) (head, rows []byte, err error) {
	d := decode(body)
	packed, size := d.Uvarint(), d.Uvarint()
	switch {
	case d.Err() != nil:
		return nil, nil, d.Err()
	case packed == 0:
		head = d.Bytes(size)
		return head, d.Rest, d.Err()
	case size > maxBody:
		return nil, nil, malformed("batch with a head of %d bytes", size)
	}
	data := d.Bytes(packed)
	if d.Err() != nil {
		return nil, nil, d.Err()
	}
	if err := take(int64(size)); err != nil {
		return nil, nil, err
	}
	head, err = unpacker().DecodeAll(data, make([]byte, 0, size))
	if err != nil || uint64(len(head)) != size {
		return nil, nil, malformed("head of %d bytes unpacks to %d: %v", size, len(head), err)
	}
	return head, d.Rest, nil
}
