package chunk

import (
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Encoding is the format of a chunk's data. The numbers are on disk; never reuse one.
type Encoding uint8

// The encodings. Up to 6 the names are those of Prometheus' tsdb/chunkenc.
const (
	None             Encoding = 0
	XOR              Encoding = 1 // float
	XOR2             Encoding = 2 // float with start timestamps
	Histogram        Encoding = 3
	FloatHistogram   Encoding = 4
	HistogramST      Encoding = 5 // with start timestamps
	FloatHistogramST Encoding = 6

	// Decimal is the first of our own: floats in packed columns. Only for closed chunks.
	Decimal Encoding = 16
	// Packed has native histograms of any of the kinds above, in columns. Only for closed chunks.
	Packed Encoding = 17
	// Windows has what is left of floats in windows of some minutes: see Window. As a chunk of samples it has the first and the
	// last of each window. Only for days that were folded.
	Windows Encoding = 18
	// Thinned is a Packed chunk without most of its samples: see Fold. Only for days that were folded.
	Thinned Encoding = 19

	// Summarized has a Summary in place of the floats of its time, and may have no samples. It is never on disk or wire.
	Summarized Encoding = 254
	// Raw is a chunk of the head that was not encoded yet: see Open.Raw. It is never on disk or wire.
	Raw Encoding = 255
)

// MaxSamples is the number of samples at which an open chunk is closed. Longer chunks decode no faster, and XOR2 grows above
// 127 samples.
const MaxSamples = 120

// Chunk is a run of encoded samples of one series. Data is read-only.
type Chunk struct {
	Enc Encoding
	// WindowMinutes is the width of the windows of a Thinned chunk, 0 if it is unknown. A part stores it only if its
	// tier does not imply it; otherwise DB.Select fills it in.
	WindowMinutes uint16
	Samples       int
	MinT, MaxT    int64 // inclusive, milliseconds
	Data          []byte
	// Times are the timestamps if Data lacks them; nil in a self-contained chunk.
	Times *Times
}

// Series is one series with its chunks for some selection.
type Series struct {
	Fingerprint series.Fingerprint
	Labels      series.Labels
	// Chunks by MinT; they may overlap.
	Chunks []Chunk
}

// NewSince03 reports whether releases up to 0.3 would misread the series, or be unable to read it.
func (s *Series) NewSince03() bool {
	return s.Labels.IsDelta() || slices.ContainsFunc(s.Chunks, func(c Chunk) bool { return c.PackedStarts() || c.Summed() })
}

// SeriesSet iterates over series, sorted by series.Compare. Use: for set.Next() { set.At() }, then Err, then Close. The
// results of At stay valid until Close.
type SeriesSet interface {
	Next() bool
	At() Series
	Err() error
	Close() error
}

// Left returns how many series the set will still return, 0 if unknown. Callers use it to allocate memory.
func Left(set SeriesSet) int {
	if s, ok := set.(interface{ Left() int }); ok {
		return s.Left()
	}
	return 0
}
