package storage

import "slices"

// slab keeps copies of slices in blocks of memory that can be used again.
type slab[T any] struct {
	blocks [][]T
	at     int // the block that is being filled
}

// slabLen is the length of a block. Long slices get memory of their own.
const slabLen = 8 << 10

func (s *slab[T]) clone(of []T) []T {
	if len(of) > slabLen/4 {
		return slices.Clone(of)
	}
	if s.at < len(s.blocks) && cap(s.blocks[s.at])-len(s.blocks[s.at]) < len(of) {
		s.at++
	}
	if s.at == len(s.blocks) {
		s.blocks = append(s.blocks, make([]T, 0, slabLen))
	}
	b := append(s.blocks[s.at], of...)
	s.blocks[s.at] = b
	return b[len(b)-len(of) : len(b) : len(b)]
}

// reuse gives up all copies.
func (s *slab[T]) reuse() {
	for i := range s.blocks {
		s.blocks[i] = s.blocks[i][:0]
	}
	s.at = 0
}
