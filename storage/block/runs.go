package block

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/keys"
)

// The index of a large part is built by an external merge sort. Whenever the collector is full, it writes the index of its
// series to scratch tables, as if they were a part of their own: that is a run. At the end the runs are merged section by
// section. The result is the same, byte for byte, as if the collector had held everything.

// maxCollectorBytes is the memory of a collector at which it becomes a run: some 800,000 series, or 80,000 if each has a label
// value of its own.
const maxCollectorBytes = 16 << 20

// run is the index of consecutive series, with symbols and ordinals numbered from 0. It begins with a block of label rows.
type run struct {
	tables        tables
	first, series uint32

	it  *pebble.Iterator // while runs are merged
	key []byte           // the current symbol, or the key of the current postings
	// numbers has the number in the part of each of the run's symbols, as a uvarint of the distance to the one before.
	numbers []byte
	last    uint32
}

func (r *run) open() (err error) {
	var files []sstable.ReadableFile
	for _, path := range r.tables.paths {
		f, err := r.tables.fs.Open(path)
		if err != nil {
			for _, f := range files {
				_ = f.Close() // It was not used.
			}
			return err
		}
		files = append(files, f)
	}
	o := &pebble.Options{FS: r.tables.fs}
	o.EnsureDefaults()
	r.it, err = pebble.NewExternalIter(o, nil, [][]sstable.ReadableFile{files})
	return err
}

// remove closes and deletes the run's tables.
func (r *run) remove() error {
	if r.it != nil {
		_ = r.it.Close() // Its errors were checked when it was used.
		r.it = nil
	}
	return r.tables.remove()
}

// section reads the rows of one section of a run. As a stream, it is sorted by key.
type section struct {
	*run
	start, end []byte
	begun      bool
	value      []byte
}

func (s *section) compare(t *section) int { return bytes.Compare(s.key, t.key) }

func (s *section) next() (ok bool, err error) {
	if s.begun {
		ok = s.it.Next()
	} else {
		s.it.SetBounds(s.start, s.end)
		ok, s.begun = s.it.First(), true
	}
	if !ok {
		return false, s.it.Error()
	}
	s.key = s.it.Key()
	s.value, err = s.it.ValueAndErr()
	return err == nil, err
}

// symbolStream reads the symbols of a run one by one.
type symbolStream struct {
	*section
	block fields.Reader
}

func (s *symbolStream) compare(t *symbolStream) int { return bytes.Compare(s.key, t.key) }

func (s *symbolStream) next() (bool, error) {
	if len(s.block.Rest) == 0 {
		if ok, err := s.section.next(); !ok {
			return false, err
		}
		s.block = fields.Reader{Rest: s.value}
	}
	s.key = s.block.Text()
	return true, s.block.Err()
}

// runMerger writes the sections of a part's index from its runs.
type runMerger struct {
	*indexWriter
	runs []*run
}

// sections returns a reader of a section for each run.
func (m *runMerger) sections(of keys.Section) []*section {
	start, end := keys.SectionSpan(m.part, of)
	all := make([]*section, len(m.runs))
	for i, r := range m.runs {
		all[i] = &section{run: r, start: start, end: end}
	}
	return all
}

// symbols calls visit for each symbol of the part in order, with the indexes of the runs that have it.
func (m *runMerger) symbols(visit func(symbol []byte, runs []int) error) error {
	var streams []*symbolStream
	for _, s := range m.sections(keys.Symbols) {
		streams = append(streams, &symbolStream{section: s})
	}
	return join(streams, func(equal []int) error { return visit(streams[equal[0]].key, equal) })
}

func (m *runMerger) number() (n uint32, err error) {
	for _, r := range m.runs {
		if err := r.open(); err != nil {
			return 0, fmt.Errorf("open scratch table: %w", err)
		}
	}
	err = m.symbols(func(_ []byte, runs []int) error {
		for _, i := range runs {
			r := m.runs[i]
			r.numbers, r.last = binary.AppendUvarint(r.numbers, uint64(n-r.last)), n
		}
		n++
		return nil
	})
	return n, err
}

func (m *runMerger) writeSymbols() error {
	var buf []byte
	n := 0
	err := m.symbols(func(symbol []byte, _ []int) error {
		buf = fields.AppendText(buf, symbol)
		if n++; n%symbolsPerBlock != 0 {
			return nil
		}
		full := buf
		buf = buf[:0]
		return m.block(keys.Symbols, n/symbolsPerBlock-1, full)
	})
	if err != nil || len(buf) == 0 {
		return err
	}
	return m.block(keys.Symbols, n/symbolsPerBlock, buf)
}

func (m *runMerger) writeLabels() error {
	var (
		dec                    rowDecoder
		enc                    rowEncoder
		numbers, names, values []uint32
	)
	renumber := func(dst, symbols []uint32) []uint32 {
		for _, s := range symbols {
			dst = append(dst, numbers[s])
		}
		return dst
	}
	for _, s := range m.sections(keys.Labels) {
		numbers = numbers[:0]
		for n, r := uint32(0), (fields.Reader{Rest: s.numbers}); len(r.Rest) > 0; {
			n += uint32(r.Uvarint())
			numbers = append(numbers, n)
		}
		for at := uint32(0); at < s.series; at += rowsPerBlock {
			if ok, err := s.next(); !ok {
				return errors.Join(fmt.Errorf("read labels of series %d from a scratch table", s.first+at), err)
			}
			dec.reset(s.value)
			enc.reset()
			for range min(rowsPerBlock, s.series-at) {
				if err := dec.next(); err != nil {
					return err
				}
				names, values = renumber(names[:0], dec.names()), renumber(values[:0], dec.values)
				enc.add(names, values)
			}
			if err := m.block(keys.Labels, int((s.first+at)/rowsPerBlock), enc.buf); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *runMerger) writePostings() error {
	var ordinals []uint32
	sections, all := m.sections(keys.Postings), roaring.New()
	return join(sections, func(equal []int) error {
		all.Clear()
		for _, i := range equal {
			s := sections[i]
			b, err := decodePostings(s.value, s.series)
			if err != nil {
				return err
			}
			ordinals = ordinals[:0]
			b.Iterate(func(ordinal uint32) bool {
				ordinals = append(ordinals, s.first+ordinal)
				return true
			})
			all.AddMany(ordinals)
		}
		return m.postings(sections[equal[0]].key, all)
	})
}
