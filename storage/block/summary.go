package block

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

const dayMillis = 24 * 60 * 60 * 1000

const (
	summaryVersion = 1
	// A part with more days or label names has no postings for them, since a builder keeps those in memory.
	maxSummaryDays  = 366
	maxSummaryNames = 4096
)

// summary says which optional postings a part has. The zero value stands for a part without a summary.
type summary struct {
	labelBytes int64  // of all series
	days       uint32 // rows in the section Days
	seriesDays int64  // the sum of their cardinalities
	names      uint32 // rows in the section Names
}

func (summary) size() int64 { return 32 }

func (s summary) encode() []byte {
	b := []byte{summaryVersion}
	for _, v := range []uint64{uint64(s.labelBytes), uint64(s.days), uint64(s.seriesDays), uint64(s.names)} {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func decodeSummary(b []byte) (summary, error) {
	c := fields.Reader{Rest: b}
	if version := c.Byte(); version != summaryVersion {
		return summary{}, decodeErrorf("summary version %d is not known", version)
	}
	s := summary{
		labelBytes: int64(c.UpTo(math.MaxInt64)),
		days:       uint32(c.UpTo(maxSummaryDays)),
		seriesDays: int64(c.UpTo(math.MaxInt64)),
		names:      uint32(c.UpTo(maxSummaryNames)),
	}
	if c.End() != nil || (s.days == 0) != (s.seriesDays == 0) {
		return summary{}, decodeErrorf("summary fields")
	}
	return s, nil
}

// summary reads the summary through the cache. One that is corrupt counts as none.
func (p *Part) summary(r pebble.Reader) (summary, error) {
	if p.summaryCorrupt.Load() {
		return summary{}, nil
	}
	key := cacheKey{part: p.meta.Part, section: keys.Summary}
	if s, ok := p.cache.get(key).(summary); ok {
		return s, nil
	}

	s, err := p.readSummary(r)
	if err != nil {
		return summary{}, p.unlessCorrupt(err)
	}
	p.cache.put(key, s)
	return s, nil
}

func (p *Part) readSummary(r pebble.Reader) (summary, error) {
	value, closer, err := r.Get(keys.AppendSummary(nil, p.meta.Part))
	if errors.Is(err, pebble.ErrNotFound) {
		return summary{}, nil
	}
	if err != nil {
		return summary{}, p.readError("summary", err)
	}
	defer closer.Close()

	s, err := decodeSummary(value)
	if err == nil && s.days != 0 && int64(s.days) != p.meta.dayCount() {
		err = decodeErrorf("it has %d days, and the header %d", s.days, p.meta.dayCount())
	}
	if err != nil {
		return summary{}, p.readError("summary", err)
	}
	return s, nil
}

// unlessCorrupt returns an error of reading the summary or its postings, unless it is corruption, which has been counted. They hold
// nothing that other rows lack, so the part is then read without them.
func (p *Part) unlessCorrupt(err error) error {
	if !errors.Is(err, ErrCorrupt) {
		return err
	}
	p.summaryCorrupt.Store(true)
	return nil
}

// dayCount returns the number of days from the first sample to the last.
func (m *Meta) dayCount() int64 { return chunk.Day(m.MaxT) - chunk.Day(m.MinT) + 1 }

// dayRange has some of the days of a part, counted from that of its first sample. The zero value stands for all.
type dayRange struct{ first, end int64 }

// daysOf returns the days of a selector's time range. It returns all if the part can't tell them apart, or has none of them.
func (p *Part) daysOf(r pebble.Reader, sel series.Selector) (dayRange, error) {
	m := &p.meta
	if !m.overlaps(sel.Mint, sel.Maxt) {
		return dayRange{}, nil
	}
	days := m.daysBetween(sel.Mint, sel.Maxt)
	if days.end-days.first == m.dayCount() {
		return dayRange{}, nil
	}

	s, err := p.summary(r)
	if s.days == 0 {
		return dayRange{}, err
	}
	return days, nil
}

// daysBetween returns the days of a time range that overlaps the part.
func (m *Meta) daysBetween(mint, maxt int64) dayRange {
	base := chunk.Day(m.MinT)
	return dayRange{first: chunk.Day(max(mint, m.MinT)) - base, end: chunk.Day(min(maxt, m.MaxT)) - base + 1}
}

// appendTo appends the range to the description of a cached request.
func (d dayRange) appendTo(dst []byte) []byte {
	return binary.AppendVarint(binary.AppendVarint(dst, d.first), d.end)
}

// dayPostings are the series with samples on one day.
type dayPostings struct{ *roaring.Bitmap }

func (d dayPostings) size() int64 { return bitmapSize(d.Bitmap) }

func decodeDay(b []byte, count uint32) (dayPostings, error) {
	if len(b) == 0 {
		return dayPostings{roaring.New()}, nil
	}
	ordinals, err := decodePostings(bytes.Clone(b), count)
	return dayPostings{ordinals}, err
}

// day reads the postings of a day through the cache. They are read-only.
func (p *Part) day(r pebble.Reader, n int64) (*roaring.Bitmap, error) {
	d, err := cachedBlock(p, r, keys.Days, uint32(n), "day", func(b []byte) (dayPostings, error) {
		return decodeDay(b, uint32(p.meta.Series))
	})
	return d.Bitmap, err
}

// liveOn returns those of the ordinals that have samples on any of the days. It may return its argument, but does not modify it.
func (p *Part) liveOn(r pebble.Reader, days dayRange, ordinals *roaring.Bitmap) (*roaring.Bitmap, error) {
	if days == (dayRange{}) {
		return ordinals, nil
	}

	// For long-lived series the first day decides.
	live, all := roaring.New(), ordinals.GetCardinality()
	for n := days.first; n < days.end && live.GetCardinality() < all; n++ {
		day, err := p.day(r, n)
		if err != nil {
			return ordinals, p.unlessCorrupt(err)
		}
		live.Or(roaring.And(day, ordinals))
	}
	return live, nil
}

// withName returns the series that have a label name, of a part whose summary has names.
func (p *Part) withName(r pebble.Reader, name string) (_ *roaring.Bitmap, found bool, _ error) {
	value, closer, err := r.Get(keys.AppendName(nil, p.meta.Part, name))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, p.readError("series with "+clip(name), err)
	}
	defer closer.Close()

	ordinals, err := decodePostings(bytes.Clone(value), uint32(p.meta.Series))
	if err != nil {
		return nil, false, p.readError("series with "+clip(name), err)
	}
	return ordinals, true, nil
}

// namesOf returns the sorted label names of some series of a part whose summary has names.
func (p *Part) namesOf(r pebble.Reader, s summary, filter *postingsFilter) ([]string, error) {
	start, end := keys.SectionSpan(p.meta.Part, keys.Names)
	it, err := p.scan(r, start, end)
	if err != nil {
		return nil, err
	}
	defer func() { _ = it.Close() }() // it.Error returns the errors.

	var names []string
	rows := uint32(0)
	for ok := it.First(); ok; ok = it.Next() {
		rows++
		used, err := filter.accepts(it)
		if err != nil {
			return nil, p.readError("label names", err)
		}
		if used {
			names = append(names, string(it.Key()[len(start):]))
		}
	}

	if err := it.Error(); err != nil {
		return nil, p.readError("label names", err)
	}
	if rows != s.names {
		return nil, p.readError("label names", decodeErrorf("there are %d, not %d", rows, s.names))
	}
	return names, nil
}
