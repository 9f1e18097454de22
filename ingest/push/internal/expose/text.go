package expose

import (
	"encoding/binary"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/ingest/push/internal/group"
)

const (
	// runBytes is how much text is sorted at a time.
	runBytes = 4 << 20
	// sectionBytes is the memory for a family of a run besides its texts, and seriesBytes that for a series of a snapshot.
	sectionBytes, seriesBytes = 200, 350
	// sampleIDBytes is the memory for a sampleID in a slice that grows.
	sampleIDBytes = 40
)

// Text collects samples for a response in the text format.
type Text struct {
	take Take
	// A run is a sequence of sections in the order of their names:
	//
	//	section = | text name | text type | text help | uvarint n | n × sample |
	//	sample  = | varint timestamp | text series | text value |
	runs []*Spool

	// The next run.
	sections map[string]*section
	bytes    int

	// ids has all samples, once the text of another node has been added.
	ids     []sampleID
	merging bool
	seed    maphash.Seed

	runMemory, snapshotMemory scratch
}

// header has the comments of a family, with the escapes of the text format.
type header struct {
	typ, help string
}

// mixed is the type of a family on which groups disagree. It is shown without a type, like one whose type is empty.
const mixed = "mixed"

// merge adds the header that another group or node has for the same family.
func (h *header) merge(other header) {
	switch {
	case other.typ == "":
	case h.typ == "" || h.typ == other.typ && h.help == "":
		*h = other
	case h.typ != other.typ:
		h.typ = mixed
	}
}

// section has the samples of one family in one run.
type section struct {
	header
	count   uint64
	samples []byte
}

type sampleID struct {
	series uint64 // a hash
	t      int64
}

// NewText returns an empty Text.
func NewText(take Take) *Text {
	return &Text{take: take, sections: map[string]*section{}, seed: maphash.MakeSeed()}
}

// AddGroup adds the series of a group, except those of which another group has a newer push.
func (x *Text) AddGroup(g *group.Snapshot) error {
	if err := x.snapshotMemory.need(snapshotBytes(g), x.take); err != nil {
		return err
	}
	return x.addSeries(g, func(s *group.Series) bool { return !s.Superseded })
}

func snapshotBytes(g *group.Snapshot) (n int) {
	for i := range g.Series {
		n += seriesBytes + len(g.Series[i].Pushed)
	}
	return n
}

func (x *Text) addSeries(g *group.Snapshot, wanted func(*group.Series) bool) error {
	var (
		printer = printer{group: g}
		family  *group.Family
		section *section
	)
	for i := range g.Series {
		s := &g.Series[i]
		if !wanted(s) {
			continue
		}
		if s.Family != family || x.bytes == 0 {
			family, section = s.Family, x.section(s.Family.Name, headerOf(s.Family))
		}
		printer.print(s, func(series, value []byte) { x.addSample(section, series, value, s.T) })
		if err := x.account(); err != nil {
			return err
		}
	}
	return nil
}

// section returns the section of the next run for a family.
func (x *Text) section(name string, h header) *section {
	s := x.sections[name]
	if s == nil {
		s = &section{}
		x.sections[name] = s
		x.bytes += sectionBytes + len(name) + len(h.help)
	}
	s.merge(h)
	return s
}

func (x *Text) addSample(s *section, series, value []byte, t int64) {
	before := len(s.samples)
	s.samples = appendField(appendField(binary.AppendVarint(s.samples, t), series), value)
	s.count++
	x.bytes += len(s.samples) - before
	if x.merging {
		x.ids = append(x.ids, sampleID{maphash.Bytes(x.seed, series), t})
	}
}

func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// account takes the memory for what has been added, and ends the run if it is full.
func (x *Text) account() error {
	const step = 4 << 10 // Not each sample should cost a call.
	if needed := 2*x.bytes + sampleIDBytes*len(x.ids); needed > x.runMemory.taken {
		if err := x.runMemory.need(needed+step, x.take); err != nil {
			return err
		}
	}
	if x.bytes < runBytes {
		return nil
	}
	return x.endRun()
}

func (x *Text) endRun() error {
	run := NewSpool(x.take)
	var head []byte
	for _, name := range slices.Sorted(maps.Keys(x.sections)) {
		s := x.sections[name]
		head = binary.AppendUvarint(appendField(appendField(appendField(head[:0], name), s.typ), s.help), s.count)
		for _, part := range [][]byte{head, s.samples} {
			if _, err := run.Write(part); err != nil {
				return err
			}
		}
	}
	x.runs, x.bytes = append(x.runs, run), 0
	clear(x.sections)
	return nil
}
