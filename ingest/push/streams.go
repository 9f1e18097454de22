package push

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/rpc"
)

// messageBytes is the size of the messages into which a body is split.
const messageBytes = 512 << 10

// sendBody sends b, split into messages.
func sendBody(to rpc.Stream, b []byte) error {
	for part := range slices.Chunk(b, messageBytes) {
		if err := to.Send(part); err != nil {
			return err
		}
	}
	return nil
}

// streamBody reads the messages of a stream as one body.
type streamBody struct {
	stream rpc.Stream
	buffer []byte
	rest   []byte
}

// Read implements io.Reader.
func (b *streamBody) Read(p []byte) (int, error) {
	for len(b.rest) == 0 {
		var err error
		if b.buffer, err = b.stream.Recv(b.buffer); err != nil {
			return 0, err
		}
		b.rest = b.buffer
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}
