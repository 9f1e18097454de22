package block

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/keys"
)

// source makes the index of a part available to package index. It reads postings from Pebble on demand. It is not safe for
// concurrent use and must be closed.
type source struct {
	part   *Part
	reader pebble.Reader
	header *header
	take   func(bytes int64) error // may be nil
	// only has the ordinals that the source shows. They are read-only.
	only postingsFilter

	lookup *pebble.Iterator // for Postings, opened at the first call
	key    []byte
}

func (p *Part) source(r pebble.Reader, take func(bytes int64) error) (*source, error) {
	h, err := p.header(r)
	if err != nil {
		return nil, err
	}
	s := &source{part: p, reader: r, header: h, take: take, only: postingsFilter{count: h.count()}}
	if hidden := p.hidden.Load(); hidden != nil {
		ordinals, err := p.within(r, h, hidden)
		if err != nil {
			return nil, err
		}
		s.only.ordinals = roaring.AndNot(s.All(), ordinals)
	}
	return s, nil
}

// check returns an error if the caller has ended the read.
func (s *source) check() error {
	if s.take == nil {
		return nil
	}
	return s.take(0)
}

func (s *source) close() {
	if s.lookup != nil {
		_ = s.lookup.Close() // Its errors were checked when it was used.
	}
}

func (s *source) isEmpty() bool { return s.only.ordinals != nil && s.only.ordinals.IsEmpty() }

// All returns all ordinals of the part.
func (s *source) All() *roaring.Bitmap {
	b := roaring.New()
	b.AddRange(0, uint64(s.header.count()))
	return s.visible(b)
}

// visible removes hidden ordinals from b.
func (s *source) visible(b *roaring.Bitmap) *roaring.Bitmap {
	if s.only.ordinals != nil {
		b.And(s.only.ordinals)
	}
	return b
}

// Postings returns the postings of a label; nil if there are none, or all are hidden.
func (s *source) Postings(name, value string) (*roaring.Bitmap, error) {
	it, err := s.seek(name, value)
	if it == nil {
		return nil, err
	}
	return s.postingsAt(it, name)
}

// postingsAt is Postings for the row at an iterator.
func (s *source) postingsAt(it *pebble.Iterator, name string) (*roaring.Bitmap, error) {
	row, err := it.ValueAndErr()
	if err != nil {
		return nil, s.part.readError("postings of "+clip(name), err)
	}
	b, err := decodePostings(bytes.Clone(row), s.header.count())
	if err != nil {
		return nil, s.part.readError("postings of "+clip(name), err)
	}
	if s.visible(b).IsEmpty() {
		return nil, nil
	}
	return b, nil
}

// AddPostings implements index.Source.
func (s *source) AddPostings(name, value string, to *index.Union) error {
	it, err := s.seek(name, value)
	if it == nil {
		return err
	}
	return s.addRow(it, name, to)
}

// AddChosen implements index.Source.
func (s *source) AddChosen(name, prefix string, choose index.Chooser, to *index.Union) error {
	return s.walk(name, prefix, func(it *pebble.Iterator, value string) (bool, error) {
		add, more := choose(value)
		if !add {
			return more, nil
		}
		return more, s.addRow(it, name, to)
	})
}

// addRow adds the postings at an iterator to a union, without hidden series.
func (s *source) addRow(it *pebble.Iterator, name string, to *index.Union) error {
	row, err := it.ValueAndErr()
	if err != nil {
		return s.part.readError("postings of "+clip(name), err)
	}
	if !areShort(row) {
		b, err := s.postingsAt(it, name)
		if b != nil {
			to.AddBitmap(b)
		}
		return err
	}

	ordinals, err := s.only.listAccepted(row)
	if err != nil {
		return s.part.readError("postings of "+clip(name), err)
	}
	to.AddSeries(ordinals)
	return nil
}

// WithName returns the series that have a label name; nil if the part has no postings for it.
func (s *source) WithName(name string) (*roaring.Bitmap, error) {
	sum, err := s.part.summary(s.reader)
	if sum.names == 0 {
		return nil, err
	}
	ordinals, found, err := s.part.withName(s.reader, name)
	if !found {
		return nil, s.part.unlessCorrupt(err)
	}
	return s.visible(ordinals), nil
}

// seek moves the lookup iterator to the postings of a label; nil if there are none. Labels are mostly requested in order, which
// makes seeks cheap.
func (s *source) seek(name, value string) (*pebble.Iterator, error) {
	s.key = keys.AppendPosting(s.key[:0], s.part.meta.Part, name, value)
	if s.lookup == nil {
		start, end := keys.SectionSpan(s.part.meta.Part, keys.Postings)
		it, err := s.part.scan(s.reader, start, end)
		if err != nil {
			return nil, err
		}
		s.lookup = it
	}
	if s.lookup.SeekGE(s.key) && bytes.Equal(s.lookup.Key(), s.key) {
		return s.lookup, nil
	}
	if err := s.lookup.Error(); err != nil {
		return nil, s.part.readError("postings", err)
	}
	return nil, nil
}

// Values implements index.Source.
func (s *source) Values(name, prefix string, fn func(value string) bool) error {
	return s.walk(name, prefix, func(_ *pebble.Iterator, value string) (bool, error) { return fn(value), nil })
}

// walk calls visit for the values of a label that have a prefix, with an iterator at their postings. It reads only keys, unless
// something is hidden.
func (s *source) walk(name, prefix string, visit func(it *pebble.Iterator, value string) (more bool, err error)) error {
	if s.isEmpty() {
		return nil
	}

	start, end := keys.PostingsSpan(s.part.meta.Part, name, prefix)
	valueOffset := len(start) - len(prefix)
	it, err := s.part.scan(s.reader, start, end)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // Its error is checked below.

	for n, ok := 1, it.First(); ok; n, ok = n+1, it.Next() {
		if n%checkEvery == 0 {
			if err := s.check(); err != nil {
				return err
			}
		}
		used, err := s.only.accepts(it)
		if err != nil {
			return s.part.readError("postings of "+clip(name), err)
		}
		if !used {
			continue
		}
		if more, err := visit(it, string(it.Key()[valueOffset:])); err != nil || !more {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return s.part.readError("values of "+clip(name), err)
	}
	return nil
}

// Names calls fn with the label names.
func (s *source) Names(fn func(name string) bool) error {
	if s.isEmpty() {
		return nil
	}
	sum, err := s.part.summary(s.reader)
	if err != nil {
		return err
	}
	if sum.names == 0 {
		return s.namesFromPostings(fn)
	}

	names, err := s.part.namesOf(s.reader, sum, &s.only)
	if err != nil && s.part.unlessCorrupt(err) == nil {
		return s.namesFromPostings(fn)
	}
	slices.Values(names)(fn)
	return err
}

// namesFromPostings is Names without a summary. It seeks once for each name, and goes through its values until one is not hidden.
func (s *source) namesFromPostings(fn func(name string) bool) error {
	start, end := keys.SectionSpan(s.part.meta.Part, keys.Postings)
	it, err := s.part.scan(s.reader, start, end)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // it.Error returns the errors.
	for ok := it.First(); ok; {
		k, err := keys.ParseIndex(it.Key())
		if err != nil {
			return s.part.readError("label names", decodeErrorf("%v", err))
		}
		if err := s.check(); err != nil {
			return err
		}

		name, used := string(k.Name), s.only.ordinals == nil
		if !used {
			err := s.Values(name, "", func(string) bool {
				used = true
				return false
			})
			if err != nil {
				return err
			}
		}
		if used && !fn(name) {
			return nil
		}
		_, behind := keys.PostingsSpan(s.part.meta.Part, name, "")
		ok = it.SeekGE(behind)
	}
	if err := it.Error(); err != nil {
		return s.part.readError("label names", err)
	}
	return nil
}

// clip shortens a name for an error message.
func clip(name string) string { return strconv.Quote(excerpt.HeadRunes(name, 64, "")) }
