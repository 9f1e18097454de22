package forward

import (
	"slices"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
)

const (
	// roundBytes is the size at which a round ends, for all coordinators together.
	roundBytes = 2 << 20
	// MaxMessage is the maximum size of a message, also when it is decompressed. A round may exceed roundBytes by one
	// series with one element.
	MaxMessage = 8 << 20

	// runBytes and floatBytes are upper limits for the encoded size of a run without labels, and of a float sample.
	runBytes   = 16
	floatBytes = 28
)

// item is a run, a piece of a long run, or a metadata entry.
type item struct {
	ingest.RemoteRun
	floats, histograms, exemplars ingest.Span
	inOrderOnly                   bool
	metadata                      *frame.Metadata // nil for a run
}

// rounds splits r into lists of about roundBytes, and calls send for each until it fails. The lists share the memory of buf.
func rounds(r *ingest.Remote, buf *[]item, send func([]item) error) error {
	items, room := slices.Grow((*buf)[:0], min(len(r.Runs), maxPooled)), roundBytes
	defer func() { *buf = items }()
	flush := func() error {
		err := send(items)
		clear(items)
		items, room = items[:0], roundBytes
		return err
	}
	for _, remote := range r.Runs {
		run := &r.Batch.Runs[remote.Run]
		rest := item{RemoteRun: remote, floats: run.Floats, histograms: run.Histograms, exemplars: run.Exemplars, inOrderOnly: run.InOrderOnly}
		for !rest.empty() {
			if items = append(items, rest.cut(r.Batch, &room)); room <= 0 {
				if err := flush(); err != nil {
					return err
				}
			}
		}
	}
	for i := range r.Metadata {
		m := &r.Metadata[i]
		items = append(items, item{Fingerprint: ingest.MetadataFingerprint(m), metadata: m})
		if room -= ingest.MetadataBytes(m); room <= 0 {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	if len(items) == 0 {
		return nil
	}
	return flush()
}

func (it *item) empty() bool { return it.floats.Len()+it.histograms.Len()+it.exemplars.Len() == 0 }

// cut removes elements from the start of a run until room is used up, and returns them. It takes at least one.
func (it *item) cut(b *ingest.Batch, room *int) item {
	piece, left := *it, *room
	floats := min(it.floats.Len(), max(left/floatBytes, 1))
	it.floats.From += uint32(floats)
	if left -= floats * floatBytes; it.floats.Len() > 0 {
		left = 0
	}
	for ; left > 0 && it.histograms.Len() > 0; it.histograms.From++ {
		left -= ingest.HistogramBytes(&b.Histograms[it.histograms.From])
	}
	for ; left > 0 && it.exemplars.Len() > 0; it.exemplars.From++ {
		left -= ingest.ExemplarBytes(&b.Exemplars[it.exemplars.From])
	}
	piece.floats.To, piece.histograms.To, piece.exemplars.To = it.floats.From, it.histograms.From, it.exemplars.From
	*room = left - runBytes - len(it.Labels)
	return piece
}

// countRuns returns the number of items that are not metadata. They come first.
func countRuns(items []*item) int {
	n := len(items)
	for n > 0 && items[n-1].metadata != nil {
		n--
	}
	return n
}
