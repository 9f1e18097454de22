package merge

import (
	"unsafe"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// Labels converts labels with one allocation, however many there are. The result does not refer to l.
func Labels(b *labels.ScratchBuilder, l series.Labels) labels.Labels {
	b.Reset()
	for name, value := range l.All() {
		b.Add(view(name), view(value))
	}
	return b.Labels() // It copies the names and values.
}

// view returns immutable bytes as a string.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
