package scrape

import (
	"context"
	"errors"
	"io"
	"math/bits"

	"github.com/barograph-db/barograph/ingest/internal/buffers"
)

// minBufferBits is the binary logarithm of the size of the smallest buffer.
const minBufferBits = 13

// buffer holds a response in memory that counts against a budget.
type buffer struct {
	reservation
	data     *[]byte // from the pool; nil if none was needed
	borrowed bool    // it has the budget's spare
	length   int     // of the complete response
}

// errFull is returned if a response does not fit into a buffer.
var errFull = errors.New("the buffer is full")

// readFrom reads r to its end, or returns errFull if it has limit bytes or more. expected is its likely length. The result
// is valid until free.
func (b *buffer) readFrom(ctx context.Context, r io.Reader, expected int, limit int64) ([]byte, error) {
	var data []byte
	if expected >= minSpareBytes {
		if err := b.grow(ctx, min(int64(expected), limit)); err != nil {
			return nil, err
		}
		data, b.borrowed = b.budget.spare.borrow(expected)
	}

	for {
		if int64(len(data)) >= limit {
			return nil, errFull
		}
		if len(data) == cap(data) {
			size := min(int64(1)<<max(bits.Len(uint(max(expected, len(data)))), minBufferBits), limit)
			if err := b.grow(ctx, size); err != nil {
				return nil, err
			}
			next := buffers.Get(int(size))
			data = append(*next, data...)
			if b.data != nil && cap(*b.data) < minSpareBytes { // A large buffer that is outgrown would only lie idle in the pool.
				buffers.Put(b.data)
			}
			b.data = next
		}
		n, err := r.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		if err == io.EOF && int64(len(data)) < limit {
			b.length = len(data)
			return data, nil
		}
		if err != nil && err != io.EOF {
			return nil, err
		}
	}
}

// expectAgain prepares the budget's spare for another response of this length.
func (b *buffer) expectAgain() {
	if b.length >= minSpareBytes && b.budget.spare.fit(b.length) {
		b.data = nil // The new spare takes its place, so it would only lie idle in the pool.
	}
}

// free releases the memory.
func (b *buffer) free() {
	if b.borrowed {
		b.budget.spare.giveBack()
		b.borrowed = false
	}
	buffers.Put(b.data)
	b.data = nil
	b.release()
}
