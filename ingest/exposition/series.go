package exposition

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// Series is a series with its stored labels. Its key and labels never change. While a series is exposed, its Reader
// always returns the same pointer, so pointers can be compared and kept.
type Series struct {
	Key ingest.Key

	// labels is a series.Labels if table is nil, and otherwise a labelIDs; see dictionary.go.
	labels []byte
	table  atomic.Pointer[labelTable]

	// ref is the reference in the write path, and refOf the Writer that has assigned it; see ingest.Batch.
	ref   atomic.Uint64
	refOf atomic.Uint32

	// These belong to the series' Reader, which numbers its Reads. Their order keeps a Series at 96 bytes.
	read    uint32 // last Read with the series
	good    uint32 // last successful Read with the series that changed the list of series
	told    uint32 // last Read that returned the series as Gone
	line    uint32 // line of the series in the last text
	added   bool   // the series was not in the last successful text before the Read read
	timed   bool   // all samples in the Read read had their own timestamps, so the series needs no stale marker
	lasting bool   // value of timed in the Read good
	time    int64  // timestamp of its first sample in the Read read
	newest  int64  // its newest timestamp; see Samples.DropOutOfOrder
}

// Labels returns the stored labels. It allocates them if the series shares its labels (Rules.ShareLabels).
func (s *Series) Labels() series.Labels {
	if s.table.Load() == nil {
		return s.labels
	}
	return s.AppendLabels(make(series.Labels, 0, s.labelBytes()))
}

// AppendLabels appends the stored labels to dst.
func (s *Series) AppendLabels(dst series.Labels) series.Labels {
	table := s.table.Load()
	if table == nil {
		return append(dst, s.labels...)
	}
	for id := range labelIDs(s.labels).all() {
		dst = append(dst, table.label(id)...)
	}
	return dst
}

// labelBytes returns the length of Labels.
func (s *Series) labelBytes() int {
	if s.table.Load() == nil {
		return len(s.labels)
	}
	return labelIDs(s.labels).size()
}

// appendPairs appends the stored labels to dst, without copying their bytes.
func (s *Series) appendPairs(dst []series.Pair) []series.Pair {
	table := s.table.Load()
	if table == nil {
		return appendPairs(dst, s.labels)
	}
	for id := range labelIDs(s.labels).all() {
		dst = appendPairs(dst, table.label(id))
	}
	return dst
}

func appendPairs(dst []series.Pair, set series.Labels) []series.Pair {
	for name, value := range set.All() {
		dst = append(dst, series.Pair{Name: name, Value: value})
	}
	return dst
}

// Added reports whether the series was new when the series of its source last changed, so a caller that examines each series
// once may skip the others. Empty texts and those with an error do not count as a change. Only the goroutine that uses the
// series' Reader may call it.
func (s *Series) Added() bool { return s.added }

// known returns the reference that a Writer has assigned to the series; 0 if it has not.
func (s *Series) known(of uint32) series.Ref {
	if s.refOf.Load() != of {
		return 0
	}
	return series.Ref(s.ref.Load())
}

// learn saves a reference from a Writer. Only those of the first Writer are saved.
func (s *Series) learn(ref series.Ref, of uint32) {
	if s.refOf.Load() == 0 {
		s.refOf.CompareAndSwap(0, of)
	}
	if s.refOf.Load() == of && s.ref.Load() != uint64(ref) {
		s.ref.Store(uint64(ref))
	}
}

// slab allocates memory for new series. The series in the first text of a source mostly end together, so they share
// memory. The garbage collector then has fewer objects to visit.
type slab struct {
	free []Series
	text []byte
	size int
}

// series creates a series. Unless it is in the first text, it has its own memory.
func (b *slab) series(key ingest.Key, set series.Labels, first bool) *Series {
	if !first {
		return &Series{Key: key, labels: slices.Clone(set)}
	}
	if len(b.free) == 0 {
		b.size = min(b.size+2, 16)
		b.free, b.text = make([]Series, b.size), make([]byte, 0, b.size*len(set))
	}
	if cap(b.text)-len(b.text) < len(set) {
		b.text = make([]byte, 0, len(b.free)*len(set))
	}
	from := len(b.text)
	b.text = append(b.text, set...)
	s := &b.free[0]
	b.free = b.free[1:]
	s.Key, s.labels = key, b.text[from:len(b.text):len(b.text)]
	return s
}

var errNoName = errors.New("a series has no metric name")

// NewSeries returns the series with these labels. h computes its key.
func NewSeries(h *ingest.Hasher, ls labels.Labels) (*Series, error) {
	if ls.Get(model.MetricNameLabel) == "" {
		return nil, errNoName
	}
	size := 0
	ls.Range(func(l labels.Label) { size += len(l.Name) + len(l.Value) + 4 })
	return SeriesOf(h, series.FromLabels(make(series.Labels, 0, size), ls)), nil
}

// SeriesOf is NewSeries for labels that are already encoded and valid. The series keeps set.
func SeriesOf(h *ingest.Hasher, set series.Labels) *Series {
	return &Series{Key: h.Sum(set), labels: set}
}
