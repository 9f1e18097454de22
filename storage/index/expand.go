package index

import (
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Expander is Reader.AppendLabels for a batch of series. It keeps its buffers from one batch to the next.
//
// The series of a metric are scattered over the index, and a label is three dependent reads away from its series, which
// mostly miss the CPU's caches. So each kind of read has its own loop over the batch, in which the CPU can wait for many
// at once.
type Expander struct {
	sets    [][]byte
	numbers []uint32 // of the labels of all series
	ends    []int    // of each series in numbers
	labels  []string // encoded
	touched byte     // keeps the compiler from dropping reads
}

// Load looks up the labels of some series, and returns their size. The Reader may be closed afterwards.
func (e *Expander) Load(r Reader, ids []uint32) (bytes int) {
	m, touched := r.m, byte(0)
	e.sets, e.numbers, e.ends, e.labels = e.sets[:0], e.numbers[:0], e.ends[:0], e.labels[:0]

	for _, id := range ids {
		set := m.mu.sets.get(id)
		if len(set) > 0 {
			touched += set[0] + set[len(set)-1]
		}
		e.sets = append(e.sets, set)
	}
	for _, set := range e.sets {
		for number := range pairNumbers(set) {
			e.numbers = append(e.numbers, number)
		}
		e.ends = append(e.ends, len(e.numbers))
	}
	clear(e.sets)

	e.labels = slices.Grow(e.labels, len(e.numbers))[:len(e.numbers)]
	for i, number := range e.numbers {
		e.labels[i] = m.mu.pairs.at(number).encoded
	}
	for _, label := range e.labels {
		touched += label[0] + label[len(label)-1]
		bytes += len(label)
	}
	e.touched = touched
	return bytes
}

// AppendLabels appends the label bytes of the i-th series of the batch to dst, or nothing if it is not in the index.
func (e *Expander) AppendLabels(dst series.Labels, i int) series.Labels {
	from := 0
	if i > 0 {
		from = e.ends[i-1]
	}
	for _, label := range e.labels[from:e.ends[i]] {
		dst = append(dst, label...)
	}
	return dst
}
