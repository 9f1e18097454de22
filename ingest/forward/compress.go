package forward

import (
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/ingest/internal/buffers"
)

// compressedVersion is the first byte of a compressed request. An S2 block with a request of version 1 follows it.
const compressedVersion = 2

// compress takes over the buffer of a request, and returns one with the message to send. That is the same buffer if
// compression saves nothing, so a message is never larger than its request.
func compress(request *[]byte) *[]byte {
	scratch := buffers.Get(buffers.RoundUp(s2.MaxEncodedLen(len(*request))))
	defer buffers.Put(scratch)
	block := s2.Encode((*scratch)[:cap(*scratch)], *request)
	size := 1 + len(block)
	if size >= len(*request) {
		return request
	}

	// A message is held until the coordinator answers. The copy frees both large buffers for other requests meanwhile.
	buffers.Put(request)
	msg := buffers.Get(buffers.RoundUp(size))
	*msg = append(append(*msg, compressedVersion), block...)
	return msg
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
