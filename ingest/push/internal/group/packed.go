package group

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"unique"

	"github.com/klauspost/compress/s2"
	dto "github.com/prometheus/client_model/go"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// packed is what is kept of a group whose pushes differ only in their values, or that nobody pushes.
type packed struct {
	column *exposition.Column // the members' series as they are stored
	values []float64          // the newest of each
	stored int64              // their timestamp
	pushed int64              // time of the last push since the group was packed, or notPushed

	// shape is that of the last push, with its sources in the order of the column. It is nil if no push can match.
	shape *shape
	// emptyFamilies are those of that push whose series are all dropped.
	emptyFamilies []unique.Handle[metadata]

	rest []byte // of members and families, compressed; see packRest
}

const (
	// maxAlikeWanted is how many pushes in a row must be alike, at most, before their group is packed. At first one push will do,
	// and more each time that another kind follows.
	maxAlikeWanted = 16
	// keepShapes is how long after its last push an open group keeps its shapes, in milliseconds. Most jobs push less often than
	// targets are scraped.
	keepShapes = 15 * 60 * 1000
)

func (g *Group) countAlike(s *shape) {
	if g.state == Packed || s == g.last {
		g.alike++
		return
	}
	g.alike, g.last = 0, s
}

// Shrink frees the memory that a group is unlikely to need for its next push.
func (g *Group) Shrink(now int64) {
	if g.state != Open || g.unsaved {
		return
	}
	idle := !slices.ContainsFunc(g.shapes.all, func(s *shape) bool { return now-s.used <= keepShapes })
	if idle || g.alike >= g.alikeWanted && g.lastHasAll() {
		g.pack()
	}
	if idle && g.state == Open {
		g.forgetShapes(func(*shape) bool { return true })
		g.reader, g.byKey = nil, nil
	}
}

// lastHasAll reports whether the next push can replace all values by the pattern of the last one.
func (g *Group) lastHasAll() bool {
	s := g.last
	return s != nil && s.pattern != 0 && len(s.members) == len(g.members) && s.joining() == 0 && s.current(g)
}

// pack packs an open group, unless some of its series have an end, another timestamp or a native histogram, or are in other
// groups too.
func (g *Group) pack() {
	if len(g.members) == 0 || g.opts.NeverPack || g.overlapping.Load() > 0 {
		return
	}
	stored := g.members[0].stored
	if slices.ContainsFunc(g.members, func(m *member) bool { return m.native != nil || m.ends != 0 || m.stored != stored }) {
		return
	}

	p := &packed{values: make([]float64, len(g.members)), stored: stored, pushed: notPushed, rest: g.packRest()}
	list := make([]*exposition.Series, len(g.members))
	for i, m := range g.members {
		list[i], p.values[i] = m.series, m.value
	}
	p.column = exposition.NewColumn(list)

	var patterns []uint64
	if g.lastHasAll() {
		p.keepShape(g.last, g.members)
		patterns = []uint64{g.last.pattern}
	}
	g.patterns.Store(&patterns)
	g.state, g.packed, g.contents = Packed, p, contents{}
}

// keepShape keeps a shape that has exactly these members.
func (p *packed) keepShape(s *shape, members []*member) {
	if !slices.Equal(s.members, members) {
		sources := make(map[*member]source, len(members))
		for i, m := range s.members {
			sources[m] = s.sources[i]
		}
		for i, m := range members {
			s.sources[i] = sources[m]
		}
	}
	for _, part := range s.families {
		if len(part.members) == 0 {
			p.emptyFamilies = append(p.emptyFamilies, part.metadata)
		}
	}
	s.members, s.families = nil, nil
	p.shape = s
}

// What packRest records of a member.
const (
	foundFlag     = 1 << iota
	relabeledFlag // The labels with which it was pushed follow.
)

// packRest encodes what is needed only to open the group:
//
//	families │ name, help │ type │ time of its last push │ ...
//	members  │ family, after the group's own two │ process │ flags │ labels as they were pushed, if they differ │ ...
func (g *Group) packRest() []byte {
	positions := make(map[*family]uint64, len(g.families)+check.OwnSeries)
	positions[successes], positions[failures] = 0, 1
	var families, members []byte
	for _, m := range g.members {
		f := m.family
		at, known := positions[f]
		if !known {
			at = uint64(len(positions))
			positions[f] = at
			families = fields.AppendText(fields.AppendText(families, f.name()), f.kind().Help)
			families = binary.AppendVarint(binary.AppendUvarint(families, uint64(f.kind().Type)), f.pushed)
		}

		var flags byte
		if m.found {
			flags |= foundFlag
		}
		if m.pushed.Key != m.series.Key {
			flags |= relabeledFlag
		}
		members = append(binary.AppendUvarint(binary.AppendUvarint(members, at), uint64(m.process)), flags)
		if flags&relabeledFlag != 0 {
			members = fields.AppendText(members, string(m.pushed.Labels()))
		}
	}
	count := binary.AppendUvarint(nil, uint64(len(positions)-check.OwnSeries))
	return bytes.Clone(s2.Encode(nil, slices.Concat(count, families, members)))
}

// restReader decodes the result of packRest, which has never left the memory.
type restReader []byte

func (r *restReader) uvarint() uint64 {
	n, size := binary.Uvarint(*r)
	*r = (*r)[size:]
	return n
}

func (r *restReader) varint() int64 {
	n, size := binary.Varint(*r)
	*r = (*r)[size:]
	return n
}

func (r *restReader) text() []byte {
	n := r.uvarint()
	text := (*r)[:n:n]
	*r = (*r)[n:]
	return text
}

// unpack returns new members for a packed group, and their families.
func (g *Group) unpack() ([]*member, []*family) {
	p := g.packed
	decoded, err := s2.Decode(nil, p.rest)
	if err != nil {
		panic(fmt.Sprintf("group: the rest of a packed group: %s", err))
	}
	rest := restReader(decoded)

	families := []*family{successes, failures}
	for range rest.uvarint() {
		name, help := string(rest.text()), string(rest.text())
		f := newFamily(name, check.Kind{Type: dto.MetricType(rest.uvarint()), Help: help})
		f.pushed = rest.varint()
		if p.pushed != notPushed {
			f.pushed = p.pushed
		}
		families = append(families, f)
	}

	all, members := make([]member, p.column.Len()), make([]*member, p.column.Len())
	for i, s := range p.column.Series() {
		m := &all[i]
		*m = member{series: s, pushed: s, family: families[rest.uvarint()], value: p.values[i], stored: p.stored, joined: true}
		m.process = process(rest.uvarint())
		flags := rest.uvarint()
		m.found = flags&foundFlag != 0
		if flags&relabeledFlag != 0 {
			ls := series.Labels(rest.text())
			m.pushed = exposition.SeriesOf(g.opts.Hasher, ls)
		}
		members[i] = m
	}
	return members, families[check.OwnSeries:]
}

// open gives a packed group its members back, and its shape.
func (g *Group) open() {
	if g.state != Packed {
		return
	}
	p := g.packed
	members, families := g.unpack()
	g.state, g.packed, g.members, g.families = Open, nil, members, make(map[string]*family, len(families))
	for _, f := range families {
		g.families[f.name()] = f
	}
	if p.shape == nil {
		return
	}

	var empty []*family
	for _, handle := range p.emptyFamilies {
		empty = append(empty, g.addFamily(handle.Value().name, handle.Value().Kind))
	}
	p.shape.members, p.shape.typeChanges, p.shape.built = slices.Clone(members), g.typeChanges, g.marks
	p.shape.setFamilies(empty)
	g.addShape(p.shape)
	g.last = p.shape
}

// openForPush opens the group for a push that is not like the one before.
func (g *Group) openForPush() {
	if g.state == Packed && g.packed.shape != nil {
		g.alikeWanted = min(max(1, 2*g.alikeWanted), maxAlikeWanted)
	}
	g.open()
}

// allMembers returns the members without opening the group. They must not be changed.
func (g *Group) allMembers() []*member {
	if g.state == Packed {
		members, _ := g.unpack()
		return members
	}
	return g.members
}
