package exposition

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// exemplars remembers the last exemplars of each series, since sources repeat them. A source exposes an exemplar until
// there is a newer one. For a native histogram it repeats ten of them for minutes.
type exemplars struct {
	last  map[*Series]lastExemplars
	read  []readExemplars // exemplars in the current text
	found []exemplar.Exemplar
	text  []byte

	// the exemplar that parse has read
	one     exemplar.Exemplar
	there   bool
	builder labels.ScratchBuilder
}

// lastExemplars has a hash of the last exemplars of a series, and the newest of them.
type lastExemplars struct {
	hash, value uint64
	time        int64
}

// readExemplars has the last exemplars of a series from before the current text.
type readExemplars struct {
	series *Series
	before lastExemplars
	had    bool
}

// undo forgets the exemplars of the current text, which are not returned after all.
func (x *exemplars) undo() {
	for _, r := range x.read {
		if r.had {
			x.last[r.series] = r.before
		} else {
			delete(x.last, r.series)
		}
	}
	x.begin()
}

func (x *exemplars) begin() {
	clear(x.read)
	x.read = x.read[:0]
}

// addExemplars adds the exemplars of a sample with timestamp t, unless they are the last ones of the series. As in
// Prometheus, exemplars of a native histogram must have their own timestamps.
func (r *Reader) addExemplars(s *Series, t int64, native bool, next func(*exemplar.Exemplar) bool) {
	x := &r.exemplars
	x.found, x.text = x.found[:0], x.text[:0]
	for {
		var e exemplar.Exemplar
		if !next(&e) {
			break
		}
		if e.HasTs || !native {
			x.found = append(x.found, e)
		}
	}
	if len(x.found) == 0 {
		return
	}
	defer clear(x.found)
	slices.SortFunc(x.found, exemplar.Compare)
	for i := range x.found {
		x.text = appendExemplar(x.text, &x.found[i])
	}
	hash := r.hasher.Sum(x.text).Hi
	last, ok := x.last[s]
	if ok && last.hash == hash {
		return
	}
	if x.last == nil {
		x.last = map[*Series]lastExemplars{}
	}
	x.read = append(x.read, readExemplars{s, last, ok})
	for i := range x.found {
		e := &x.found[i]
		value := math.Float64bits(e.Value)
		if ok && e.HasTs && cmp.Or(cmp.Compare(e.Ts, last.time), cmp.Compare(value, last.value)) <= 0 {
			continue // It was already read, or is older than the last one.
		}
		own, valid := exemplarLabels(e.Labels)
		if !valid {
			continue
		}
		if !e.HasTs {
			e.Ts = t
		}
		r.size.now += exemplarBytes + len(own) // The next sample checks the limit.
		x.last[s] = lastExemplars{hash, value, e.Ts}
		r.out.Exemplars = append(r.out.Exemplars, Exemplar{Series: s, Time: e.Ts, Value: e.Value, Labels: own})
	}
}

var escapes = strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\n`, "\n")

// unescape decodes a quoted name or value of OpenMetrics.
func unescape(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	return escapes.Replace(s)
}

// unescaping corrects the exemplars of Prometheus' parser for OpenMetrics 1, which returns their labels as they were written up
// to version 3.16. Later versions unescape them, so this must go when the module is updated.
func (x *exemplars) unescaping(next func(*exemplar.Exemplar) bool) func(*exemplar.Exemplar) bool {
	return func(e *exemplar.Exemplar) bool {
		if !next(e) {
			return false
		}
		x.builder.Reset()
		e.Labels.Range(func(l labels.Label) { x.builder.Add(unescape(l.Name), unescape(l.Value)) })
		x.builder.Sort()
		e.Labels = x.builder.Labels()
		return true
	}
}

func appendExemplar(b []byte, e *exemplar.Exemplar) []byte {
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(e.Value))
	if e.HasTs {
		b = binary.AppendVarint(append(b, 1), e.Ts)
	}
	e.Labels.Range(func(l labels.Label) {
		b = append(binary.AppendUvarint(b, uint64(len(l.Name))), l.Name...)
		b = append(binary.AppendUvarint(b, uint64(len(l.Value))), l.Value...)
	})
	return append(b, 0)
}

// prune forgets exemplars of series that are gone, if there are many.
func (x *exemplars) prune(good uint32, most int) {
	if len(x.last) <= 2*most+100 {
		return
	}
	for s := range x.last {
		if s.good != good {
			delete(x.last, s)
		}
	}
}

// forgetOldTables forgets the exemplars of series that were left behind in a table other than the current one. No Read returns
// these series again, and each could keep a whole table in memory.
func (x *exemplars) forgetOldTables(current *labelTable) {
	maps.DeleteFunc(x.last, func(s *Series, _ lastExemplars) bool {
		table := s.table.Load()
		return table != nil && table != current
	})
}

// exemplarLabels returns the labels in the form in which they are stored. It returns false for invalid text and for
// more text than OpenMetrics allows. As in Prometheus, such exemplars are dropped.
func exemplarLabels(ls labels.Labels) (series.Labels, bool) {
	runes, valid := 0, true
	ls.Range(func(l labels.Label) {
		runes += utf8.RuneCountInString(l.Name) + utf8.RuneCountInString(l.Value)
		valid = valid && l.Name != "" && utf8.ValidString(l.Name) && utf8.ValidString(l.Value)
	})
	if !valid || runes > exemplar.ExemplarMaxLabelSetLength {
		return nil, false
	}
	if _, twice := ls.HasDuplicateLabelNames(); twice {
		return nil, false
	}
	return series.FromLabels(nil, ls), true
}
