package exposition

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/barograph-db/barograph/storage/frame"
)

// families has the metadata of a source.
type families struct {
	byName map[string]*family
	seen   []*family // families in the current or last text
	round  uint32    // number of Reads without an error
	last   uint32    // round of the last such Read
	most   int       // number of families in that Read
	packed bool      // all metadata are in the Reader's list
}

// family is a metric family. Its metadata are collected again from each text.
type family struct {
	given frame.Metadata // metadata that the caller has received
	now   frame.Metadata // metadata in the last text with the family
	read  uint32         // number of the last Read with the family
	round uint32         // value of families.round at the beginning of that Read
	gone  bool           // removed from byName
}

// metadataField is one metadata field of a family.
type metadataField struct {
	family *family
	field  field
	text   string
}

type field uint8

const (
	typeField field = iota
	helpField
	unitField
)

// keepFamilies is the number of Reads for which metadata are kept after a family has disappeared.
const keepFamilies = 10

// pack returns the list of metadata, and frees everything that can be restored from it. It returns nil if there are
// families that the last text did not have.
func (f *families) pack() []frame.Metadata {
	if len(f.seen) == 0 || len(f.byName) != len(f.seen) {
		return nil
	}
	all := f.list()
	var b strings.Builder
	for _, m := range all {
		b.WriteString(m.Metric)
		b.WriteString(m.Help)
	}
	text := b.String()
	for i := range all {
		m := &all[i]
		m.Metric, text = text[:len(m.Metric)], text[len(m.Metric):]
		m.Help, text = text[:len(m.Help)], text[len(m.Help):]
	}
	f.byName, f.seen, f.packed = nil, nil, true
	return all
}

// begin prepares for a text. The families of the last text get the round of the last Read, since texts without changes
// were not recorded one by one. known is the list from pack, if it was called.
func (f *families) begin(known []frame.Metadata) {
	if f.packed {
		f.packed, f.byName = false, make(map[string]*family, len(known))
		for _, m := range known {
			f.byName[m.Metric] = &family{given: m, now: m, round: f.last}
		}
	}
	for _, one := range f.seen {
		one.round = max(one.round, f.last)
	}
	clear(f.seen)
	f.seen = f.seen[:0]
}

// hear returns the metadata field in a parser's entry; ok is false if the entry has none.
func (f *families) hear(entry textparse.Entry, p textparse.Parser) (t metadataField, ok bool) {
	switch entry {
	case textparse.EntryType:
		name, kind := p.Type()
		return metadataField{f.named(name), typeField, string(kind)}, true
	case textparse.EntryHelp:
		name, text := p.Help()
		return f.fact(name, helpField, text), true
	case textparse.EntryUnit:
		name, text := p.Unit()
		return f.fact(name, unitField, text), true
	}
	return metadataField{}, false
}

// fact returns a metadata field. If the text has not changed, it reuses the old string.
func (f *families) fact(name []byte, of field, text []byte) metadataField {
	t := metadataField{family: f.named(name), field: of}
	if t.text = t.family.given.Help; of == unitField {
		t.text = t.family.given.Unit
	}
	if t.text != string(text) {
		t.text = string(text)
	}
	return t
}

func (f *families) named(name []byte) *family {
	one := f.byName[string(name)]
	if one == nil {
		if f.byName == nil {
			f.byName = map[string]*family{}
		}
		one = &family{}
		one.now.Metric = string(name)
		f.byName[one.now.Metric] = one
	}
	return one
}

// tell saves a metadata field of the current Read.
func (f *families) tell(t *metadataField, read uint32) {
	if t.family.gone {
		t.family = f.named([]byte(t.family.now.Metric))
	}
	one := t.family
	if one.read != read {
		one.read, one.round = read, f.round
		one.now = frame.Metadata{Metric: one.now.Metric, Type: string(model.MetricTypeUnknown)}
		f.seen = append(f.seen, one)
	}
	switch t.field {
	case typeField:
		one.now.Type = t.text
	case helpField:
		one.now.Help = t.text
	case unitField:
		one.now.Unit = t.text
	}
}

// finish adds new and changed metadata to out, and forgets old families. It reports whether the list has changed.
func (f *families) finish(out *Samples) (changed bool) {
	for _, one := range f.seen {
		if one.now != one.given {
			one.given, changed = one.now, true
			out.Metadata = append(out.Metadata, one.now)
		}
	}
	f.most = len(f.seen)
	return f.forget() || changed
}

// forget counts a Read, and removes families that disappeared long ago.
func (f *families) forget() (changed bool) {
	f.last = f.round
	f.round++
	if len(f.byName) == len(f.seen) {
		return false
	}
	for name, one := range f.byName {
		if there := len(f.seen) > 0 && one.read == f.seen[0].read; !there && f.round-one.round > keepFamilies {
			one.gone = true
			delete(f.byName, name)
			changed = changed || one.given.Metric != ""
		}
	}
	return changed
}

// prune removes families that only occurred in texts with errors, if there are many.
func (f *families) prune() {
	if len(f.byName) <= 2*f.most+1000 {
		return
	}
	for name, one := range f.byName {
		if one.given.Metric == "" {
			one.gone = true
			delete(f.byName, name)
		}
	}
}

// list returns all metadata that the caller has received, sorted by name.
func (f *families) list() []frame.Metadata {
	out := make([]frame.Metadata, 0, len(f.byName))
	for _, one := range f.byName {
		if one.given.Metric != "" {
			out = append(out, one.given)
		}
	}
	slices.SortFunc(out, func(a, b frame.Metadata) int { return strings.Compare(a.Metric, b.Metric) })
	return out
}
