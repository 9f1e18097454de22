package block

import (
	"bytes"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/keys"
)

// indexWriter writes rows of the index of a part, which come in key order.
type indexWriter struct {
	tables *tables
	part   keys.Part

	key []byte
	buf bytes.Buffer
}

// block writes a block of a section.
func (w *indexWriter) block(s keys.Section, n int, value []byte) error {
	w.key = keys.AppendBlock(w.key[:0], w.part, s, uint32(n))
	return w.tables.set(w.key, value)
}

// postings writes the postings of a label.
func (w *indexWriter) postings(key []byte, ordinals *roaring.Bitmap) error {
	ordinals.RunOptimize()
	w.buf.Reset()
	if err := appendPostings(&w.buf, ordinals); err != nil {
		return err
	}
	return w.tables.set(key, w.buf.Bytes())
}

// sectionWriter writes the sections of an index that describe labels: from a collector, or from runs.
type sectionWriter interface {
	// number numbers the symbols and returns how many there are. It must be called first.
	number() (uint32, error)
	writeSymbols() error
	writeLabels() error
	writePostings() error
}

// writeSections writes the sections in key order.
func writeSections(w sectionWriter) error {
	if err := w.writeSymbols(); err != nil {
		return err
	}
	if err := w.writeLabels(); err != nil {
		return err
	}
	return w.writePostings()
}

// collectorWriter writes the sections from a collector.
type collectorWriter struct {
	*indexWriter
	from    *collector
	symbols []string
	pairs   []uint32
}

func (w *collectorWriter) number() (uint32, error) {
	w.symbols, w.pairs = w.from.rank()
	return uint32(len(w.symbols)), nil
}

func (w *collectorWriter) writeSymbols() error {
	var buf []byte
	for n := 0; n*symbolsPerBlock < len(w.symbols); n++ {
		buf = buf[:0]
		for _, s := range w.symbols[n*symbolsPerBlock : min((n+1)*symbolsPerBlock, len(w.symbols))] {
			buf = appendSymbol(buf, s)
		}
		if err := w.block(keys.Symbols, n, buf); err != nil {
			return err
		}
	}
	return nil
}

func (w *collectorWriter) writeLabels() error {
	var enc rowEncoder
	for n, rows := range w.from.rows {
		enc.reset()
		for len(rows) > 0 {
			var names, values []uint32
			names, values, rows = w.from.takeRow(rows)
			enc.add(names, values)
		}
		if err := w.block(keys.Labels, n, enc.buf); err != nil {
			return err
		}
	}
	return nil
}

func (w *collectorWriter) writePostings() error {
	bitmap, numbers := roaring.New(), w.from.numbers
	return w.from.postings(w.pairs, func(p pair, ordinals []uint32) error {
		bitmap.Clear()
		bitmap.AddMany(ordinals)
		w.key = keys.AppendPosting(w.key[:0], w.part, w.symbols[numbers[p.name]], w.symbols[numbers[p.value]])
		return w.postings(w.key, bitmap)
	})
}
