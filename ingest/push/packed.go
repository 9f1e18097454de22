package push

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/klauspost/compress/s2"
	dto "github.com/prometheus/client_model/go"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/storage/series"
)

// packed is what is kept of a group whose pushes differ in their values alone, or that nobody pushes: some 60 bytes for each series, and none of
// them has an end.
//
//	push ──► pattern: another text? ──► open: members, as for any push
//	             └─ the same, with these values ──► column ──► batch
type packed struct {
	column *exposition.Column // the members' series as they are stored
	values []float64          // the newest of each
	stored int64              // their timestamp

	pattern  *exposition.Pattern // of the last push; nil: none is like it
	replaces bool                // that was put rather than posted
	from     []int32             // the sample of a push that is each member's, or where else its value comes from

	rest []byte // of members and families, compressed; see packRest
}

// Where values come from that a push lacks.
const (
	fromNothing int32 = -1 - iota // It is 0.
	fromPushed                    // the time of the push
	fromFailed                    // that of the last one that was refused
	unknown
)

// mostAlike is how many pushes in a row must be alike, at most, before their group is packed. At first one will do, and more each time that another
// one follows.
const mostAlike = 16

// taken notes that a push was, and packs the group if the next ones are likely to be like it.
func (g *group) taken(s *shape, same bool) {
	if g.alike++; !same {
		g.alike = 0
	}
	if g.alike < g.wanted || g.unlisted || g.reading == nil {
		return
	}
	pattern := g.reading.reader.Pattern()
	if pattern == nil {
		return
	}
	for _, m := range g.members {
		m.from = unknown
	}
	for i, m := range s.order {
		if m != nil {
			m.from = int32(i)
		}
	}
	for _, a := range s.added {
		a.from = int32(a.like) // fromNothing for one that is like none
	}
	if m := g.reading.success; m != nil {
		m.from = fromPushed
	}
	if m := g.reading.failure; m != nil {
		m.from = fromFailed
	}
	from := make([]int32, len(g.members))
	for i, m := range g.members {
		if from[i] = m.from; m.from == unknown {
			return
		}
	}
	if g.pack() {
		g.packed.pattern, g.packed.replaces, g.packed.from = pattern, s.replaces, from
	}
}

// pack has the group take little memory, unless some of its series have an end, another timestamp or a native histogram, or are
// in other groups too.
func (g *group) pack() bool {
	if len(g.members) == 0 || g.plain || g.overlapping.Load() > 0 {
		return false
	}
	p := &packed{values: make([]float64, len(g.members)), stored: g.members[0].stored}
	list := make([]*exposition.Series, len(g.members))
	for i, m := range g.members {
		if m.native != nil || m.ends != 0 || m.stored == 0 || m.stored != p.stored {
			return false
		}
		list[i], p.values[i] = m.series, m.value
	}
	p.column, p.rest = exposition.NewColumn(list), g.packRest()
	g.packed, g.members, g.fresh, g.families, g.reading, g.closing = p, nil, nil, nil, nil, false
	return true
}

// What packRest notes of a member.
const (
	sharedFlag = 1 << iota
	foundFlag
	otherFlag // It was pushed with other labels than it is stored with; these follow.
)

// withLast stands for the time of the group's last push.
const withLast = 1

// packRest has what only texts that change, and what is exposed, need:
//
//	families │ name, help │ type │ time of the last push that had it; 0: not known; 1: that of the group │ ...
//	members  │ family, after these two │ flags │ labels as they were pushed, if they are others │ ...
func (g *group) packRest() []byte {
	text := func(b []byte, s string) []byte { return append(binary.AppendUvarint(b, uint64(len(s))), s...) }
	places := map[*family]uint64{successes: 0, failures: 1}
	var families, members []byte
	for _, m := range g.members {
		f := m.family
		at, known := places[f]
		if !known {
			at = uint64(len(places))
			places[f] = at
			k, last := f.kind(), int64(0)
			if f.last != nil && f.last.t == g.pushed {
				last = withLast
			} else if f.last != nil {
				last = f.last.t
			}
			families = text(text(families, f.name()), k.help)
			families = binary.AppendUvarint(binary.AppendUvarint(families, uint64(k.typ)), uint64(last))
		}
		flags := byte(0)
		for _, is := range []struct {
			so   bool
			flag byte
		}{{m.shared, sharedFlag}, {m.found, foundFlag}, {m.pushed.Key != m.series.Key, otherFlag}} {
			if is.so {
				flags |= is.flag
			}
		}
		members = append(binary.AppendUvarint(members, at), flags)
		if flags&otherFlag != 0 {
			members = text(members, string(m.pushed.Labels))
		}
	}
	all := binary.AppendUvarint(nil, uint64(len(places)-2))
	all = s2.Encode(nil, append(append(all, families...), members...))
	return append(make([]byte, 0, len(all)), all...)
}

// open gives a packed group its members back, and returns what it was.
func (g *group) open() *packed {
	p := g.packed
	if p == nil {
		return nil
	}
	g.packed = nil
	rest, err := s2.Decode(nil, p.rest)
	if err != nil {
		panic(fmt.Sprintf("push: a packed group: %s", err)) // It was compressed here.
	}
	number := func() uint64 {
		n, k := binary.Uvarint(rest)
		rest = rest[k:]
		return n
	}
	text := func() []byte {
		n := number()
		t := rest[:n:n]
		rest = rest[n:]
		return t
	}
	families := make([]*family, number()+2)
	families[0], families[1] = successes, failures
	g.families = make(map[string]*family, len(families)-2)
	last := &moment{g.pushed} // Mostly all were pushed together.
	for i := range families[2:] {
		name, help := string(text()), string(text())
		f := newFamily(name, kind{dto.MetricType(number()), help})
		switch t := int64(number()); t {
		case 0:
		case withLast:
			f.last = last
		default:
			f.last = &moment{t}
		}
		families[i+2], g.families[f.name()] = f, f
	}
	all := make([]member, p.column.Len())
	g.members = make([]*member, len(all))
	for i, s := range p.column.Series() {
		m := &all[i]
		g.members[i] = m
		*m = member{series: s, pushed: s, family: families[number()], value: p.values[i], stored: p.stored, last: g.pushes}
		flags := rest[0]
		rest = rest[1:]
		m.shared, m.found = flags&sharedFlag != 0, flags&foundFlag != 0
		if flags&otherFlag != 0 {
			ls := series.Labels(text())
			m.pushed = &exposition.Series{Key: g.hasher.Sum(ls), Labels: ls}
		}
	}
	return p
}

// close undoes open if nothing has changed since.
func (g *group) close(p *packed) {
	if p != nil {
		g.packed, g.members, g.families, g.reading = p, nil, nil, nil
	}
}

// reopen opens the group for a push that is not like the one before.
func (g *group) reopen() {
	if p := g.open(); p != nil && p.pattern != nil {
		g.wanted = min(max(1, 2*g.wanted), mostAlike)
	}
}

// columns are the samples of pushes that are alike.
type columns struct{ pushed, stored []float64 }

var alike = sync.Pool{New: func() any { return new(columns) }}

// read reads a push that is like the one before. It returns nil for any other.
func (p *packed) read(b body) (c *columns) {
	if p == nil || p.pattern == nil || p.replaces != b.replaces {
		return nil
	}
	c, ok := alike.Get().(*columns), false
	if c.pushed, ok = p.pattern.Read(b.data, c.pushed[:0]); !ok {
		alike.Put(c)
		return nil
	}
	return c
}

// fill makes the values that are stored of those that were pushed.
func (p *packed) fill(c *columns, pushed, failed int64) {
	c.stored = c.stored[:0]
	for _, at := range p.from {
		v := 0.0
		switch at {
		case fromNothing:
		case fromPushed:
			v = seconds(pushed)
		case fromFailed:
			v = seconds(failed)
		default:
			v = c.pushed[at]
		}
		c.stored = append(c.stored, v)
	}
}
