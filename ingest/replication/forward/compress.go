package forward

import (
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/internal/buffers"
)

// compressedVersion is the first byte of a compressed request. An S2 block with a request of version 1 follows it.
const compressedVersion = 2

// encode returns the message for some items of a batch, in a buffer that the caller must put back.
func (f *Forwarder) encode(epoch uint64, b *ingest.Batch, items []*item) *[]byte {
	request := buffers.Scratch(estimateRequest(b, items))
	defer buffers.Put(request)
	plain := appendRequest(*request, epoch, b, items)

	scratch := buffers.Scratch(maxCompressedSize(plain))
	defer buffers.Put(scratch)
	encoded := compress(*scratch, plain)

	// A message is held until the coordinator answers. The copy frees the large buffers for other requests meanwhile.
	msg := buffers.Get(buffers.RoundUp(len(encoded)))
	*msg = append(*msg, encoded...)
	return msg
}

func maxCompressedSize(request []byte) int { return 1 + s2.MaxEncodedLen(len(request)) }

// compress compresses a request into buf, whose capacity must be at least maxCompressedSize. If that saves nothing, it returns
// the request itself, so a message is never larger than its request.
func compress(buf, request []byte) []byte {
	buf = buf[:maxCompressedSize(request)]
	buf[0] = compressedVersion
	size := 1 + len(s2.Encode(buf[1:], request))
	if size >= len(request) {
		return request
	}
	return buf[:size]
}

func isCompressed(msg []byte) bool { return len(msg) > 0 && msg[0] == compressedVersion }

// decodedSize returns the size of the request in a message, without decompressing it.
func decodedSize(msg []byte) (int, error) {
	if !isCompressed(msg) {
		return len(msg), nil
	}
	size, err := s2.DecodedLen(msg[1:])
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errMessage, err)
	}
	if size > MaxMessage {
		return 0, fmt.Errorf("%w: it has %d bytes when decompressed, the limit is %d", errMessage, size, MaxMessage)
	}
	return size, nil
}

// decompress returns the request in a compressed message. It uses the capacity of buf, which should be at least decodedSize.
func decompress(buf, msg []byte) ([]byte, error) {
	request, err := s2.Decode(buf[:cap(buf)], msg[1:])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errMessage, err)
	}
	return request, nil
}
