package block

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// collector builds the index of a part from series that come in ordinal order. It keeps nothing that it is given, only a byte
// or two for each label of each series. Postings are made of these rows when they are written.
type collector struct {
	symbols map[string]uint32 // numbered in order of arrival until rank renumbers them
	texts   []string          // of the symbols
	pairs   map[uint64]uint32 // name<<32|value to the number of the label
	labels  []pair
	total   uint64 // number of labels over all series

	rows   [][]byte // label rows by block: for each row the number of labels, then theirs
	row    []byte   // rows of the current block
	series uint32
	bytes  int // an estimate of the memory, including what is needed to write the index

	last    []lastLabel // of the previous series
	names   []uint32
	values  []uint32
	numbers []uint32 // maps arrival numbers to the symbols' final numbers
}

// lastLabel is a label of the current series, with its numbers unless pair is noPair.
type lastLabel struct {
	name, value       string
	nameRef, valueRef uint32
	pair              uint32
}

// pair is a label, with the number of series that have it.
type pair struct{ name, value, series uint32 }

const noPair = math.MaxUint32

// The memory of a collector for each symbol besides its text, for each distinct label, and for each series besides its row.
const (
	symbolBytes = 112
	pairBytes   = 64
	seriesBytes = 5
)

func newCollector() *collector {
	return &collector{symbols: map[string]uint32{}, pairs: map[uint64]uint32{}}
}

// look finds the symbols of the labels in ls, which sort after those of the last call. Neighbours share most labels, so most
// are found without a lookup.
func (c *collector) look(ls series.Labels) {
	i := 0
	for name, value := range ls.All() {
		if i == len(c.last) {
			c.last = append(c.last, lastLabel{pair: noPair})
		}
		p := &c.last[i]
		i++
		sameName := p.name == string(name)
		if sameName && p.value == string(value) && p.pair != noPair {
			continue
		}
		if !sameName || p.pair == noPair {
			p.nameRef = c.symbol(name)
			p.name = c.texts[p.nameRef]
		}
		p.valueRef = c.symbol(value)
		p.value = c.texts[p.valueRef]
		p.pair = c.pair(p.nameRef, p.valueRef)
	}
	c.last = c.last[:i]
}

// add adds the next series.
func (c *collector) add(ls series.Labels) {
	c.look(ls)
	c.total += uint64(len(c.last))
	c.keepRow()
	c.series++
	c.bytes += seriesBytes
	for i := range c.last {
		c.labels[c.last[i].pair].series++
	}
}

// keepRow adds the current labels to the rows.
func (c *collector) keepRow() {
	if c.series%rowsPerBlock == 0 && c.series > 0 {
		c.cutRows()
	}
	c.row = binary.AppendUvarint(c.row, uint64(len(c.last)))
	for i := range c.last {
		c.row = binary.AppendUvarint(c.row, uint64(c.last[i].pair))
	}
}

func (c *collector) cutRows() {
	c.rows = append(c.rows, bytes.Clone(c.row))
	c.bytes += len(c.row)
	c.row = c.row[:0]
}

func (c *collector) symbol(b []byte) uint32 {
	if n, ok := c.symbols[string(b)]; ok {
		return n
	}
	n := uint32(len(c.texts))
	text := string(b)
	c.bytes += len(text) + symbolBytes
	c.symbols[text] = n
	c.texts = append(c.texts, text)
	return n
}

func (c *collector) pair(name, value uint32) uint32 {
	key := uint64(name)<<32 | uint64(value)
	if n, ok := c.pairs[key]; ok {
		return n
	}
	n := uint32(len(c.labels))
	c.bytes += pairBytes
	c.pairs[key] = n
	c.labels = append(c.labels, pair{name: name, value: value})
	return n
}

// rank numbers the symbols in sorted order, and returns the numbers of the labels, sorted by name and value. No series may be
// added afterwards.
func (c *collector) rank() (symbols []string, pairs []uint32) {
	c.cutRows()
	order := make([]uint32, len(c.texts))
	for i := range order {
		order[i] = uint32(i)
	}
	slices.SortFunc(order, func(a, b uint32) int { return cmp.Compare(c.texts[a], c.texts[b]) })
	c.numbers = make([]uint32, len(order))
	symbols = make([]string, len(order))
	for n, arrival := range order {
		c.numbers[arrival] = uint32(n)
		symbols[n] = c.texts[arrival]
	}
	pairs = make([]uint32, len(c.labels))
	for i := range pairs {
		pairs[i] = uint32(i)
	}
	slices.SortFunc(pairs, func(x, y uint32) int {
		a, b := c.labels[x], c.labels[y]
		if a.name != b.name {
			return cmp.Compare(c.numbers[a.name], c.numbers[b.name])
		}
		return cmp.Compare(c.numbers[a.value], c.numbers[b.value])
	})
	return symbols, pairs
}

// takeRow cuts a row from a block of rows and returns the numbers of its names and values, valid until the next call. It
// must be called after rank.
func (c *collector) takeRow(rows []byte) (names, values []uint32, rest []byte) {
	c.names, c.values = c.names[:0], c.values[:0]
	labels, n := binary.Uvarint(rows)
	for rows = rows[n:]; labels > 0; labels-- {
		number, n := binary.Uvarint(rows)
		rows = rows[n:]
		p := c.labels[number]
		c.names = append(c.names, c.numbers[p.name])
		c.values = append(c.values, c.numbers[p.value])
	}
	return c.names, c.values, rows
}

// leastOrdinals is the number of ordinals that a pass over the rows may collect in any case.
const leastOrdinals = 1 << 18

// postings calls fn with each of the labels and its ordinals, which are valid during the call. It collects those of as many
// labels at once as fit into four bytes for each series, or for a sixteenth of their labels if that is more.
func (c *collector) postings(pairs []uint32, fn func(p pair, ordinals []uint32) error) error {
	ordinals := make([]uint32, min(c.total, max(leastOrdinals, uint64(c.series), min(c.total/16, noPair-1))))
	next := make([]uint32, len(c.labels)) // where the next ordinal of each label goes, plus one; zero in other passes
	for len(pairs) > 0 {
		n := 0
		for used := 0; n < len(pairs) && used+int(c.labels[pairs[n]].series) <= len(ordinals); n++ {
			next[pairs[n]] = uint32(used) + 1
			used += int(c.labels[pairs[n]].series)
		}
		c.scatter(ordinals, next)
		for _, number := range pairs[:n] {
			p, end := c.labels[number], next[number]-1
			if err := fn(p, ordinals[end-p.series:end]); err != nil {
				return err
			}
			next[number] = 0
		}
		pairs = pairs[n:]
	}
	return nil
}

// scatter is a pass of postings.
func (c *collector) scatter(ordinals, next []uint32) {
	ordinal := uint32(0)
	for _, rows := range c.rows {
		for r := (fields.Reader{Rest: rows}); len(r.Rest) > 0; ordinal++ {
			for range r.Uvarint() {
				if at := &next[r.Uvarint()]; *at != 0 {
					ordinals[*at-1] = ordinal
					*at++
				}
			}
		}
	}
}
