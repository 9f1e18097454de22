package forward

import (
	"io"
	"slices"

	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/internal/buffers"
)

// messageBytes is the size of the messages into which a body is split.
const messageBytes = 512 << 10

// Writer splits a body into the messages of a stream.
type Writer struct{ Stream rpc.Stream }

// Write implements io.Writer.
func (w Writer) Write(p []byte) (int, error) {
	for part := range slices.Chunk(p, messageBytes) {
		if err := w.Stream.Send(part); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// NewReader returns a reader of the messages of a stream as one body.
func NewReader(stream rpc.Stream) io.Reader { return &streamBody{stream: stream} }

// streamBody reads the messages of a stream as one body.
type streamBody struct {
	stream rpc.Stream
	buffer []byte
	rest   []byte
	pooled *[]byte // may be nil
}

// newStreamBody returns a body whose buffer is reused after Close.
func newStreamBody(stream rpc.Stream, length int64) *streamBody {
	pooled := buffers.Get(buffers.RoundUp(int(min(max(length, 1), messageBytes))))
	return &streamBody{stream: stream, buffer: *pooled, pooled: pooled}
}

// Close implements io.Closer. It may be called twice.
func (b *streamBody) Close() error {
	buffers.Put(b.pooled)
	*b = streamBody{stream: b.stream}
	return nil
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
