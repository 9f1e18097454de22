package block

import "unsafe"

// arena allocates slices from larger slabs, and calls take before it allocates a slab. So a result of many series costs a
// few allocations, all accounted for.
type arena[T any] struct {
	take func(bytes int64) error // may be nil
	free []T
	next int // size of the next slab
	// peers is the number of other arenas of the same result. Together they leave no more unused than one would.
	peers int
	total int // size of all slabs
}

// Sizes of slabs, in elements. The first is the expected size; each further slab adds a quarter, so that little is left unused.
const (
	minSlab = 64
	maxSlab = 1 << 18
)

// expect sets the size of the first slab.
func (a *arena[T]) expect(n int) { a.next = min(max(n, minSlab), maxSlab/(1+a.peers)) }

// alloc returns an empty slice with room for n.
func (a *arena[T]) alloc(n int) ([]T, error) {
	if n > len(a.free) {
		size := max(n, a.next, minSlab)
		if a.take != nil {
			var zero T
			if err := a.take(int64(size) * int64(unsafe.Sizeof(zero))); err != nil {
				return nil, err
			}
		}
		a.free = make([]T, size)
		a.total += size
		a.next = min(a.total/4, maxSlab/(1+a.peers))
	}
	s := a.free[:0:n]
	a.free = a.free[n:]
	return s, nil
}

// clone returns a copy of s.
func (a *arena[T]) clone(s []T) ([]T, error) {
	dst, err := a.alloc(len(s))
	return append(dst, s...), err
}
