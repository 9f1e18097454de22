package expose

import (
	"bufio"
	"cmp"
	"container/heap"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Close ends the additions. Only then can the text be written.
func (x *Text) Close() error { return x.endRun() }

// Write writes the text once, with or without timestamps.
func (x *Text) Write(to io.Writer, timestamps bool) error {
	m := merger{out: bufio.NewWriterSize(to, min(x.runMemory.taken, blockBytes)), timestamps: timestamps, seed: x.seed, newest: duplicates(x.ids)}
	x.ids = nil
	for i, run := range x.runs {
		if err := m.advance(&cursor{run: i, in: bufio.NewReader(run.Reader())}); err != nil {
			return err
		}
	}
	for len(m.cursors) > 0 {
		if err := m.writeFamily(); err != nil {
			return err
		}
	}
	return m.out.Flush()
}

// duplicates returns the newest timestamp of each series that has several samples.
func duplicates(ids []sampleID) map[uint64]int64 {
	slices.SortFunc(ids, func(a, b sampleID) int { return cmp.Or(cmp.Compare(a.series, b.series), cmp.Compare(a.t, b.t)) })
	newest := map[uint64]int64{}
	for i := 1; i < len(ids); i++ {
		if ids[i].series == ids[i-1].series {
			newest[ids[i].series] = ids[i].t
		}
	}
	return newest
}

// merger writes the sections of all runs in the order of their families.
type merger struct {
	cursors    cursors
	out        *bufio.Writer
	timestamps bool
	seed       maphash.Seed
	newest     map[uint64]int64 // see duplicates
	line       []byte
}

// cursor stands before the samples of a section.
type cursor struct {
	run    int
	in     *bufio.Reader
	err    error
	family string
	header
	samples uint64
}

func (c *cursor) uvarint() (n uint64) {
	if c.err == nil {
		n, c.err = binary.ReadUvarint(c.in)
	}
	return n
}

func (c *cursor) varint() (n int64) {
	if c.err == nil {
		n, c.err = binary.ReadVarint(c.in)
	}
	return n
}

func (c *cursor) appendField(dst []byte) []byte {
	n := int(c.uvarint())
	if c.err != nil {
		return dst
	}
	dst = slices.Grow(dst, n)
	_, c.err = io.ReadFull(c.in, dst[len(dst):][:n])
	return dst[:len(dst)+n]
}

// advance moves a cursor to its next section, and puts it back unless its run has ended.
func (m *merger) advance(c *cursor) error {
	c.family = string(c.appendField(m.line[:0]))
	if errors.Is(c.err, io.EOF) {
		return nil
	}
	c.typ = string(c.appendField(m.line[:0]))
	c.help = string(c.appendField(m.line[:0]))
	c.samples = c.uvarint()
	heap.Push(&m.cursors, c)
	return c.err
}

func (m *merger) writeFamily() error {
	var (
		family   = m.cursors[0].family
		head     header
		sections []*cursor
	)
	for len(m.cursors) > 0 && m.cursors[0].family == family {
		c := heap.Pop(&m.cursors).(*cursor)
		head.merge(c.header)
		sections = append(sections, c)
	}

	m.line = appendHeader(m.line[:0], family, head)
	if _, err := m.out.Write(m.line); err != nil {
		return err
	}
	for _, c := range sections {
		for range c.samples {
			if err := m.writeSample(c); err != nil {
				return err
			}
		}
		if err := m.advance(c); err != nil {
			return err
		}
	}
	return nil
}

func (m *merger) writeSample(c *cursor) error {
	t := c.varint()
	m.line = c.appendField(m.line[:0])
	wanted := m.isNewest(m.line, t)
	m.line = c.appendField(append(m.line, ' '))
	if c.err != nil || !wanted {
		return c.err
	}

	if m.timestamps {
		m.line = strconv.AppendInt(append(m.line, ' '), t, 10)
	}
	m.line = append(m.line, '\n')
	_, err := m.out.Write(m.line)
	return err
}

// isNewest reports whether a sample is the one to write for its series. It is true only once for each.
func (m *merger) isNewest(series []byte, t int64) bool {
	if len(m.newest) == 0 {
		return true
	}
	id := maphash.Bytes(m.seed, series)
	newest, several := m.newest[id]
	if several && t == newest {
		m.newest[id] = math.MaxInt64
	}
	return !several || t == newest
}

// cursors is a heap by family, and then by run.
type cursors []*cursor

func (h cursors) Len() int { return len(h) }
func (h cursors) Less(i, j int) bool {
	return cmp.Or(strings.Compare(h[i].family, h[j].family), cmp.Compare(h[i].run, h[j].run)) < 0
}
func (h cursors) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *cursors) Push(x any)   { *h = append(*h, x.(*cursor)) }
func (h *cursors) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
