package block

import (
	"bytes"
	"fmt"
	"math"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/keys"
)

// An IndexRow is a row of a part's index as DumpIndex reads it.
type IndexRow struct {
	Section string
	Name    string // number of a block, or the label of postings
	Bytes   int    // of the value, before compression
	Content []string
	Err     error // why the row is corrupt
}

// DumpIndex calls fn for each row of the part's index, in key order, with its content as text if content is set. It
// continues after corrupt rows.
func (p *Part) DumpIndex(r pebble.Reader, content bool, fn func(IndexRow) error) error {
	start, end := keys.PartSpan(keys.Index, p.meta.Part)
	it, err := p.scan(r, start, end)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // it.Error returns the errors.
	for ok := it.First(); ok; ok = it.Next() {
		row := IndexRow{Bytes: len(it.Value())}
		k, err := keys.ParseIndex(it.Key())
		if err != nil {
			row.Section, row.Err = "unknown", err
		} else {
			row.describe(k, bytes.Clone(it.Value()), content)
		}
		if err := fn(row); err != nil {
			return err
		}
	}
	if err := it.Error(); err != nil {
		return p.readError("index", err)
	}
	return nil
}

var sectionNames = map[keys.Section]string{
	keys.Header: "header", keys.Symbols: "symbols", keys.Labels: "labels",
	keys.Postings: "postings", keys.Times: "times", keys.Summary: "summary", keys.Days: "days", keys.Names: "names",
	keys.Shards: "shards",
}

func (row *IndexRow) describe(k keys.IndexKey, value []byte, content bool) {
	row.Section, row.Name = sectionNames[k.Section], fmt.Sprint(k.Block)
	var lines []string
	switch k.Section {
	case keys.Header:
		row.Name = ""
		_, row.Err = decodeHeader(value)
	case keys.Symbols:
		lines, row.Err = symbolLines(value, k.Block*symbolsPerBlock)
	case keys.Labels:
		lines, row.Err = labelLines(value, k.Block*rowsPerBlock)
	case keys.Postings:
		row.Name = fmt.Sprintf("%s=%q", k.Name, k.Value)
		lines, row.Err = postingsLines(value)
	case keys.Times:
		lines, row.Err = timesLines(value, k.Block*timesPerBlock)
	case keys.Summary:
		row.Name = ""
		lines, row.Err = summaryLines(value)
	case keys.Days:
		if len(value) > 0 {
			lines, row.Err = postingsLines(value)
		}
	case keys.Shards:
		lines, row.Err = postingsLines(value)
	case keys.Names:
		row.Name = string(k.Name)
		lines, row.Err = postingsLines(value)
	}
	if content {
		row.Content = lines
	}
}

func postingsLines(value []byte) ([]string, error) {
	b, err := decodePostings(value, math.MaxUint32)
	if err != nil {
		return nil, err
	}
	return []string{runsOf(b)}, nil
}

func summaryLines(value []byte) ([]string, error) {
	s, err := decodeSummary(value)
	if err != nil {
		return nil, err
	}
	return []string{fmt.Sprintf("%d bytes of labels, %d days, %d days of series, %d names", s.labelBytes, s.days, s.seriesDays, s.names)}, nil
}

func symbolLines(value []byte, first uint32) (lines []string, err error) {
	b, err := decodeSymbols(value)
	if err != nil {
		return nil, err
	}
	for i := range uint32(len(b.ends)) {
		s, _ := b.at(i)
		c := fields.Reader{Rest: []byte(s)}
		c.Uvarint()
		lines = append(lines, fmt.Sprintf("%d: %q", first+i, c.Rest))
	}
	return lines, nil
}

// labelLines formats rows as pairs of symbol numbers.
func labelLines(value []byte, ordinal uint32) (lines []string, err error) {
	var d rowDecoder
	d.reset(value)
	for ; len(d.c.Rest) > 0; ordinal++ {
		if err := d.next(); err != nil {
			return lines, err
		}
		var b strings.Builder
		fmt.Fprintf(&b, "%d:", ordinal)
		for i, name := range d.names() {
			fmt.Fprintf(&b, " %d=%d", name, d.values[i])
		}
		lines = append(lines, b.String())
	}
	return lines, nil
}

// runsOf formats ordinals, consecutive ones as a range.
func runsOf(b *roaring.Bitmap) string {
	var runs []string
	for it := b.Iterator(); it.HasNext(); {
		from := it.Next()
		to := from
		for it.HasNext() && it.PeekNext() == to+1 {
			to = it.Next()
		}
		if from == to {
			runs = append(runs, fmt.Sprint(from))
		} else {
			runs = append(runs, fmt.Sprintf("%d-%d", from, to))
		}
	}
	return strings.Join(runs, " ")
}

func timesLines(value []byte, first uint32) (lines []string, err error) {
	b, err := decodeTimesBlock(value)
	if err != nil {
		return nil, err
	}
	for i, t := range b.columns {
		lines = append(lines, fmt.Sprintf("%d: %d samples [%d, %d]", first+uint32(i), t.Samples(), t.MinT(), t.MaxT()))
	}
	return lines, nil
}
