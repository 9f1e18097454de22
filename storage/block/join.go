package block

import (
	"cmp"
	"slices"
)

// sortedStream is a sequence of ascending values, of which one is current after next has returned true.
type sortedStream[T any] interface {
	next() (bool, error)
	// compare compares the current value with that of another stream.
	compare(T) int
}

// join merges streams. For each distinct value, in ascending order, it calls visit with the ascending indexes of the streams
// whose current value it is.
func join[T sortedStream[T]](streams []T, visit func(equal []int) error) error {
	order := func(i, j int) int { return cmp.Or(streams[i].compare(streams[j]), cmp.Compare(i, j)) }
	var waiting []int // sorted by order
	equal := make([]int, len(streams))
	for i := range equal {
		equal[i] = i
	}
	for {
		for _, i := range equal {
			ok, err := streams[i].next()
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
			at := len(waiting) // Mostly all streams have the same values, and this is the right place.
			if at > 0 && order(waiting[at-1], i) > 0 {
				at, _ = slices.BinarySearchFunc(waiting, i, order)
			}
			waiting = slices.Insert(waiting, at, i)
		}
		if len(waiting) == 0 {
			return nil
		}
		n := 1
		for n < len(waiting) && streams[waiting[0]].compare(streams[waiting[n]]) == 0 {
			n++
		}
		equal = append(equal[:0], waiting[:n]...)
		waiting = slices.Delete(waiting, 0, n)
		if err := visit(equal); err != nil {
			return err
		}
	}
}
