package rpc

import (
	"math/bits"
	"sync"
)

// Buffers of 1<<minPooledBits to 1<<maxPooledBits bytes are reused. Smaller ones are cheap to allocate, and larger ones are rare.
const (
	minPooledBits = 12
	maxPooledBits = 22
)

// buffers reuses the memory of received requests. It has a pool for each power of two, so that a request never holds more than
// twice what it needs.
type buffers [maxPooledBits - minPooledBits + 1]sync.Pool // of *[]byte

// pool returns the pool of the smallest buffers that have room for n bytes, and their size; nil if there is none.
func (bs *buffers) pool(n int) (_ *sync.Pool, size int) {
	power := bits.Len(uint(n - 1))
	if power < minPooledBits || power > maxPooledBits {
		return nil, 0
	}
	return &bs[power-minPooledBits], 1 << power
}

// grow returns b with room for n more bytes, unless that size is not pooled. b must not be used afterwards.
func (bs *buffers) grow(b []byte, n int) []byte {
	if n <= cap(b)-len(b) {
		return b
	}
	pool, size := bs.pool(len(b) + n)
	if pool == nil {
		return b
	}
	var larger []byte
	if p, ok := pool.Get().(*[]byte); ok {
		larger = *p
	} else {
		larger = make([]byte, 0, size)
	}
	larger = append(larger, b...)
	bs.put(b)
	return larger
}

// put makes a buffer available for reuse.
func (bs *buffers) put(b []byte) {
	if pool, size := bs.pool(cap(b)); pool != nil && size == cap(b) {
		empty := b[:0]
		pool.Put(&empty)
	}
}
