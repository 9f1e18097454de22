package buffers

import (
	"math/bits"
	"sync"
)

const (
	maxBits = 24
	// MaxSize is the capacity of the largest buffer that is reused.
	MaxSize = 1 << maxBits
)

// pools has the buffers with a capacity of 1<<i bytes at index i.
var pools [maxBits + 1]sync.Pool // of *[]byte

// RoundUp returns the smallest capacity of at least n bytes that is reused, or n if there is none.
func RoundUp(n int) int {
	if n <= 0 || n > MaxSize {
		return n
	}
	return 1 << bits.Len(uint(n-1))
}

// Get returns an empty buffer with exactly this capacity. It always allocates unless the capacity comes from RoundUp.
func Get(capacity int) *[]byte {
	if pool := poolOf(capacity); pool != nil {
		if b, ok := pool.Get().(*[]byte); ok {
			return b
		}
	}
	return new(make([]byte, 0, capacity))
}

// Scratch returns an empty buffer with room for n bytes. It prefers a free buffer of any larger size to a new one, so it is only
// for callers that put it back before they wait for anything.
func Scratch(n int) *[]byte {
	for capacity := RoundUp(max(n, 1)); capacity <= MaxSize; capacity *= 2 {
		if b, ok := poolOf(capacity).Get().(*[]byte); ok {
			return b
		}
	}
	return new(make([]byte, 0, RoundUp(n)))
}

// Put offers a buffer for reuse, unless b is nil. Neither b nor its bytes may be used afterwards.
func Put(b *[]byte) {
	if b == nil {
		return
	}
	if pool := poolOf(cap(*b)); pool != nil {
		*b = (*b)[:0]
		pool.Put(b)
	}
}

// poolOf returns the pool for buffers of a capacity, or nil if they are not reused.
func poolOf(capacity int) *sync.Pool {
	if capacity > MaxSize || bits.OnesCount(uint(capacity)) != 1 {
		return nil
	}
	return &pools[bits.TrailingZeros(uint(capacity))]
}
