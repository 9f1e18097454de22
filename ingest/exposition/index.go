package exposition

import (
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/barograph-db/barograph/ingest"
)

// index finds the series and metadata of pieces of text. It only exists while a source's lines change.
type index struct {
	series map[ingest.Key]*Series
	texts  map[ingest.Key]*piece
	blocks map[ingest.Key]*block
	same   int // number of Reads in a row that did not need the index
}

// piece is the text of a series.
type piece struct {
	series *Series // nil: the series is dropped
	read   uint32  // number of the last Read with this text
}

// block is the text of consecutive comments.
type block struct {
	told []metadataField
	kind metricType // last type in the comments
	sets bool       // the comments have a type
	read uint32
}

// keepIndex is the maximum number of Reads for which an unused index is kept. At first it is freed at once, and each
// time that it was needed again, it is kept for longer.
const keepIndex = 16

// spared counts a Read that did not need the index. After some of them it frees everything that only changing texts
// need.
func (r *Reader) spared() {
	if r.known.series == nil {
		return
	}
	if r.known.same++; r.known.same >= r.keep {
		r.known, r.spare, r.next.series, r.next.native = index{}, text{}, nil, nil
		r.out.Metadata, r.out.Gone = nil, nil
		t := &r.text
		t.comments, t.lines, t.series, t.textKeys = fitting(t.comments), fitting(t.lines), fitting(t.series), fitting(t.textKeys)
		t.blocks = nil
		r.trimDictionary()
		if all := r.families.pack(); all != nil {
			r.all.Store(&all)
		}
		r.size.kept = r.steadyBytes()
	}
}

// fitting returns a copy of s without spare capacity.
func fitting[T any](s []T) []T { return append(make([]T, 0, len(s)), s...) }

// need builds the index from the last text if there is none.
func (x *index) need(r *Reader) {
	x.same = 0
	if x.series != nil {
		return
	}
	t := &r.text
	r.keep = min(max(1, 2*r.keep), keepIndex)
	x.series = make(map[ingest.Key]*Series, len(r.series)+len(r.native))
	x.texts = make(map[ingest.Key]*piece, len(r.text.lines))
	x.blocks = make(map[ingest.Key]*block, len(t.blocks))
	for _, list := range [][]*Series{r.series, r.native} {
		for _, s := range list {
			x.series[s.Key] = s
		}
	}
	if t.format == protoFormat {
		x.needProto(t, r.good)
		return
	}
	for i := range t.lines {
		l := &t.lines[i]
		if l.block > 0 { // The metadata of the block were freed.
			t.blocks = append(t.blocks, r.block(t.format, t.commentsOf(i)))
			l.block = uint32(len(t.blocks))
		}
		x.texts[t.textKeys[i]] = &piece{series: t.series[i], read: r.good}
	}
}

// prune removes pieces that recent texts did not have, if there are many more pieces than in a text.
func (r *Reader) prune() {
	x := &r.known
	if max(len(x.texts), len(x.series), len(x.blocks)) <= 2*r.counts.exposed+1000 {
		return
	}
	for k, p := range x.texts {
		if p.read < r.read {
			delete(x.texts, k)
		}
	}
	for k, b := range x.blocks {
		if b.read < r.read {
			delete(x.blocks, k)
		}
	}
	for k, s := range x.series {
		if s.read < r.read && s.good != r.good {
			delete(x.series, k)
		}
	}
	r.trimDictionary()
}

// textKey returns the key of a series' text. It includes the metric type, since the labels depend on that.
func (r *Reader) textKey(kind metricType, text []byte) ingest.Key {
	k := r.hasher.Sum(text)
	k.Lo += uint64(kind)
	return k
}

// lookup returns the series for a text with the textKey k; nil if it is dropped. ok is false if the text is invalid, or if
// only Prometheus' parsers can read it.
func (r *Reader) lookup(f format, k ingest.Key, text []byte) (s *Series, ok bool) {
	if p := r.known.texts[k]; p != nil {
		p.read = r.read
		return p.series, true
	}
	ls, ok := r.labels(f, text)
	if !ok {
		return nil, false
	}
	s, err := r.stored(ls)
	if err != nil {
		return nil, false
	}
	r.known.texts[k] = &piece{series: s, read: r.read}
	return s, true
}

// labels parses the text of a series. The result is valid until the next call.
func (r *Reader) labels(f format, text []byte) (ls labels.Labels, ok bool) {
	if r.simple(text) {
		r.scratch.Sort()
		r.scratch.Overwrite(&ls)
		return ls, true
	}
	// Leave escapes and quoted names to the parsers, which read a text of this line only.
	types := [...]string{otherType: "", histogramType: "# TYPE a histogram\n", summaryType: "# TYPE a summary\n"}
	whole := append(append([]byte(types[r.kind]), text...), " 0\n"...)
	p := r.parser(f, whole)
	entry, err := p.Next()
	if entry == textparse.EntryType {
		entry, err = p.Next()
	}
	if err != nil || entry != textparse.EntrySeries {
		return ls, false
	}
	if got, _, _ := p.Series(); string(got) != string(text) {
		return ls, false
	}
	p.Labels(&ls)
	return ls, true
}

// simple parses a series without blanks, escapes or quoted names into scratch.
func (r *Reader) simple(b []byte) bool {
	i := metricEnd(b)
	if i == 0 {
		return false
	}
	text := string(b) // All names and values are parts of this one copy.
	r.scratch.Reset()
	r.scratch.Add(model.MetricNameLabel, text[:i])
	if i == len(b) {
		return true
	}
	if b[i] != '{' {
		return false
	}
	for i++; i < len(b)-1; {
		name, value, end := label(b, i)
		if end == 0 || bytes.IndexByte(value, '\\') >= 0 || !utf8.Valid(value) {
			return false
		}
		closingQuote := end - 1
		n, v := text[i:i+len(name)], text[closingQuote-len(value):closingQuote]
		r.scratch.Add(n, normal(r.kind, n, v))
		if i = end; b[i] == ',' {
			i++
		} else if b[i] != '}' {
			return false
		}
	}
	return i == len(b)-1 && b[i] == '}'
}

// parser returns a parser for a piece of a text in the given format.
func (r *Reader) parser(f format, text []byte) textparse.Parser {
	if f == openMetrics {
		return textparse.NewOpenMetricsParser(append(text, "# EOF\n"...), r.symbols)
	}
	return textparse.NewPromParser(text, r.symbols, false)
}

// block returns the metadata in comments; nil if the comments are invalid.
func (r *Reader) block(f format, text []byte) *block {
	k := r.hasher.Sum(text)
	if b := r.known.blocks[k]; b != nil {
		return b
	}
	b := &block{}
	if f == promText && r.usual(b, text) {
		r.known.blocks[k] = b
		return b
	}
	*b = block{}
	p := r.parser(f, text[:len(text):len(text)])
	for {
		entry, err := p.Next()
		if entry == textparse.EntryInvalid {
			if !errors.Is(err, io.EOF) {
				return nil
			}
			r.known.blocks[k] = b
			return b
		}
		if t, ok := r.families.hear(entry, p); ok {
			b.told = append(b.told, t)
			if t.field == typeField {
				b.kind, b.sets = typeOf(t.text), true
			}
		}
	}
}

// usual only reads lines in the form that client libraries write:
//
//	# HELP a Some text.
//	# TYPE a gauge
func (r *Reader) usual(b *block, text []byte) bool {
	for len(text) > 0 {
		line, rest, _ := bytes.Cut(text, []byte("\n"))
		text = rest
		about, isHelp := bytes.CutPrefix(line, []byte("# HELP "))
		if !isHelp {
			var isType bool
			if about, isType = bytes.CutPrefix(line, []byte("# TYPE ")); !isType {
				return false
			}
		}
		end := metricEnd(about)
		if end == 0 || end == len(about) || about[end] != ' ' {
			return false
		}
		name, about := about[:end], about[end+1:]
		if isHelp {
			if bytes.IndexByte(about, '\\') >= 0 || !utf8.Valid(about) {
				return false
			}
			if len(bytes.TrimLeft(about, " \t\x00")) == 0 { // Prometheus' lexer skips these if no text follows.
				about = nil
			}
			b.told = append(b.told, r.families.fact(name, helpField, about))
			continue
		}
		kind, known := usualTypes[string(about)]
		if !known {
			return false
		}
		b.told = append(b.told, metadataField{r.families.named(name), typeField, string(kind)})
		b.kind, b.sets = typeOf(string(kind)), true
	}
	return true
}

var usualTypes = map[string]model.MetricType{
	"counter": model.MetricTypeCounter, "gauge": model.MetricTypeGauge, "histogram": model.MetricTypeHistogram,
	"summary": model.MetricTypeSummary, "untyped": model.MetricTypeUnknown,
}

// metricEnd returns the length of the metric name at the beginning of b.
func metricEnd(b []byte) (end int) {
	for end < len(b) && (nameByte(b[end], end == 0) || b[end] == ':') {
		end++
	}
	return end
}

// apply saves the metadata of a block.
func (r *Reader) apply(b *block) {
	b.read = r.read
	r.size.now += metadataBytes * len(b.told) // The next sample checks the limit.
	for i := range b.told {
		r.families.tell(&b.told[i], r.read)
	}
	if b.sets {
		r.kind = b.kind
	}
}
