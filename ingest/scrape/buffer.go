package scrape

import (
	"context"
	"errors"
	"io"
	"math/bits"
	"sync"
)

// Buffers of 2^minBufferBits to 2^maxBufferBits bytes are reused.
const (
	minBufferBits = 13
	maxBufferBits = 24
)

// buffers has a pool of *[]byte for each power of two, so that a small response never holds a large buffer.
var buffers [maxBufferBits + 1]sync.Pool

// buffer holds a response in memory that counts against a budget.
type buffer struct {
	reservation
	data *[]byte // nil until something is read
}

// errFull is returned if a response does not fit into a buffer.
var errFull = errors.New("the buffer is full")

// readFrom reads r to its end, or returns errFull if it has limit bytes or more. expected is its likely length. The result
// is valid until free.
func (b *buffer) readFrom(ctx context.Context, r io.Reader, expected int, limit int64) ([]byte, error) {
	var data []byte
	for {
		if int64(len(data)) >= limit {
			return nil, errFull
		}
		if len(data) == cap(data) {
			size := min(int64(1)<<max(bits.Len(uint(max(expected, len(data)))), minBufferBits), limit)
			if err := b.grow(ctx, size); err != nil {
				return nil, err
			}
			next := newBuffer(int(size))
			data = append((*next)[:0], data...)
			recycle(b.data)
			b.data = next
		}
		n, err := r.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		if err == io.EOF && int64(len(data)) < limit {
			return data, nil
		}
		if err != nil && err != io.EOF {
			return nil, err
		}
	}
}

// free releases the memory.
func (b *buffer) free() {
	recycle(b.data)
	b.data = nil
	b.release()
}

// poolOf returns the pool for buffers of a size; nil if they are not reused.
func poolOf(size int) *sync.Pool {
	if i := bits.Len(uint(size)) - 1; i <= maxBufferBits && size == 1<<i {
		return &buffers[i]
	}
	return nil
}

func newBuffer(size int) *[]byte {
	if pool := poolOf(size); pool != nil {
		if b, ok := pool.Get().(*[]byte); ok {
			return b
		}
	}
	return new(make([]byte, size))
}

func recycle(b *[]byte) {
	if b == nil {
		return
	}
	if pool := poolOf(len(*b)); pool != nil {
		pool.Put(b)
	}
}
