package exposition

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// Column is a list of series that always arrive together. It uses a fraction of their memory. It has no pointers to the
// series, so the garbage collector does not visit each of them. It may be used by one goroutine at a time.
type Column struct {
	keys   []ingest.Key
	refs   []series.Ref // assigned by the write path
	refsOf uint32       // the Writer that has assigned them; see ingest.Batch
	labels []byte       // the labels of all series, each after its length, compressed
}

// NewColumn returns a column of the series. It keeps no reference to them.
func NewColumn(list []*Series) *Column {
	c := &Column{keys: make([]ingest.Key, len(list)), refs: make([]series.Ref, len(list))}
	size := 0
	for _, s := range list {
		size += binary.MaxVarintLen32 + s.labelBytes()
		if c.refsOf == 0 {
			c.refsOf = s.refOf.Load()
		}
	}
	text := make([]byte, 0, size)
	for i, s := range list {
		c.keys[i], c.refs[i] = s.Key, s.known(c.refsOf)
		text = s.AppendLabels(binary.AppendUvarint(text, uint64(s.labelBytes())))
	}
	c.labels = fitting(s2.Encode(nil, text))
	return c
}

// Len returns the number of series.
func (c *Column) Len() int { return len(c.keys) }

// Bytes returns the size of the column in memory.
func (c *Column) Bytes() int { return 24*len(c.keys) + len(c.labels) }

// sets returns the labels of each series.
func (c *Column) sets() []series.Labels {
	text, err := s2.Decode(nil, c.labels)
	if err != nil {
		panic(fmt.Sprintf("exposition: labels of a column: %s", err)) // NewColumn has compressed them.
	}
	sets := make([]series.Labels, len(c.keys))
	for i := range sets {
		n, k := binary.Uvarint(text)
		end := k + int(n)
		sets[i], text = text[k:end:end], text[end:]
	}
	return sets
}

// Series returns the series as they were when the column was created.
func (c *Column) Series() []*Series {
	all, list := make([]Series, len(c.keys)), make([]*Series, len(c.keys))
	for i, set := range c.sets() {
		s := &all[i]
		s.Key, s.labels = c.keys[i], set
		s.ref.Store(uint64(c.refs[i]))
		s.refOf.Store(c.refsOf)
		list[i] = s
	}
	return list
}

// learn saves the references that a Writer has assigned. Only those of the first Writer are saved.
func (c *Column) learn(refs []series.Ref, of uint32) {
	if c.refsOf == 0 {
		c.refsOf = of
	}
	if c.refsOf == of {
		copy(c.refs, refs)
	}
}
