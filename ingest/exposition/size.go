package exposition

import (
	"bytes"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest/protobuf"
)

// Estimates of a Reader's memory, in bytes.
const (
	lineBytes     = 80  // a sample, even if it is dropped: its line, its value and its entry in the index
	seriesBytes   = 100 // a Series without its labels
	indexBytes    = 60  // the entry of a Series in the index
	metadataBytes = 150 // a line of metadata
	exemplarBytes = 200
	// steadyLineBytes is lineBytes once the index is freed.
	steadyLineBytes = 56
	// pieceFactor times the length of a line or of a protobuf metric is the most that a parser needs for it.
	pieceFactor = 32
	// sizeStep is how much memory is reserved at once. It is also the length from which pieceFactor matters.
	sizeStep = 64 << 10
	// maxScratch is the most memory that is kept for the next Read after an error.
	maxScratch = 1 << 20
)

// size estimates the memory of a Reader. A few bytes of text can become a series with all the labels of its target, so the
// length of the text says little. The estimate covers the whole text, including series that the Reader already knows.
type size struct {
	reserve  func(bytes int) error // nil: there is no limit
	base     int                   // estimate for the current Read before its first sample
	now      int                   // estimate for the current Read so far
	reserved int
	err      error // from reserve; it ends the current Read
	kept     int   // estimate between Reads
}

// SetLimit makes later Reads call reserve with their estimated total memory whenever that has grown. reserve may block. If
// it returns an error, the Read fails with it. It is not called for small texts.
func (r *Reader) SetLimit(reserve func(bytes int) error) { r.size.reserve = reserve }

// Bytes returns the estimated memory that the Reader keeps between Reads.
func (r *Reader) Bytes() int { return r.size.kept }

// begin starts the estimate for a text, and reports whether the text may be parsed.
func (s *size) begin(f format, body []byte) bool {
	s.base, s.now, s.reserved, s.err = 0, 0, sizeStep, nil
	if s.reserve == nil || len(body) <= sizeStep {
		return true
	}
	longest := longestLine(body)
	if f == protoFormat || f == other {
		longest = max(longest, longestMetric(body))
	}
	s.base = pieceFactor * longest
	return s.add(s.base)
}

// add adds n bytes, and reports whether the Read may continue.
func (s *size) add(n int) bool {
	s.now += n
	return s.now <= s.reserved || s.fits(0)
}

// fits reports whether there is memory for n more bytes.
func (s *size) fits(n int) bool {
	if s.err == nil && s.reserve != nil && s.now+n > s.reserved {
		s.reserved = s.now + n + sizeStep
		if s.err = s.reserve(s.reserved); s.err != nil {
			s.reserved = 0
		}
	}
	return s.err == nil
}

// addSample adds a sample of a series, which is nil if it is dropped. Shared labels count in full: they may all be distinct,
// and the write path expands them.
func (s *size) addSample(of *Series) bool {
	if of == nil {
		return s.add(lineBytes)
	}
	return s.add(lineBytes + seriesBytes + indexBytes + of.labelBytes())
}

// histogramBytes returns the memory of a native histogram. Either h or fh is nil.
func histogramBytes(h *histogram.Histogram, fh *histogram.FloatHistogram) int {
	n := 0
	if h != nil {
		n = len(h.PositiveSpans) + len(h.NegativeSpans) + len(h.PositiveBuckets) + len(h.NegativeBuckets) + len(h.CustomValues)
	} else if fh != nil {
		n = len(fh.PositiveSpans) + len(fh.NegativeSpans) + len(fh.PositiveBuckets) + len(fh.NegativeBuckets) + len(fh.CustomValues)
	}
	return 200 + 8*n
}

// steadyBytes returns the memory of a Reader that has freed its index.
func (r *Reader) steadyBytes() int {
	n := r.size.base + len(r.text.comments) + steadyLineBytes*len(r.text.lines) + r.dictionary.table.bytes()
	for _, list := range [][]*Series{r.series, r.native} {
		for _, s := range list {
			n += seriesBytes + len(s.labels)
		}
	}
	for _, m := range r.Metadata() {
		n += metadataBytes/2 + len(m.Metric) + len(m.Help)
	}
	for i := range r.out.Histograms {
		n += histogramBytes(r.out.Histograms[i].H, r.out.Histograms[i].FH)
	}
	return n
}

// dropPaddedText forgets a large text that has few samples, such as one of mostly comments. It would take memory from other
// sources, and save little work.
func (r *Reader) dropPaddedText() {
	const maxBytesPerSample = 2 << 10
	if r.size.reserve != nil && len(r.text.comments) > maxScratch+maxBytesPerSample*len(r.text.lines) {
		r.text, r.spare, r.known = text{}, text{}, index{}
		r.size.kept = r.steadyBytes()
	}
}

// longestLine returns the length of the longest line, or 0 if all are shorter than sizeStep. It skips most of the text.
func longestLine(b []byte) (longest int) {
	for len(b) > sizeStep {
		end := bytes.LastIndexByte(b[:sizeStep], '\n')
		if end < 0 {
			if end = bytes.IndexByte(b, '\n'); end < 0 {
				return max(longest, len(b))
			}
			longest = max(longest, end)
		}
		b = b[end+1:]
	}
	return longest
}

// longestMetric returns the length of the longest Metric message in protobuf families that are longer than sizeStep.
func longestMetric(b []byte) (longest int) {
	for len(b) > 0 {
		n, from, err := protobuf.Varint(b, 0)
		if err != nil || n > uint64(len(b)-from) {
			break
		}
		family := b[from : from+int(n)]
		b = b[from+int(n):]
		for i := 0; n > sizeStep && i < len(family); {
			field, end, err := protobuf.Next(family, i)
			if err != nil { // Another parser may read further.
				longest = max(longest, len(family)-i)
				break
			}
			longest, i = max(longest, len(field.B)), end
		}
	}
	return longest
}
