package check

import (
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	dto "github.com/prometheus/client_model/go"
)

// outline is the result of a single pass over a pushed body: the kinds of its simple families, and the part that needs a full check.
// Client libraries write one family after the other, and most are counters and gauges. This pass and the parser find every error that
// those can have, about fifty times as fast as the libraries that a Pushgateway uses. These libraries only check summaries and
// histograms, and bodies that are laid out in any other way.
//
//	# HELP a …⏎# TYPE a gauge⏎a{b="1"} 5⏎      kinds: a
//	# TYPE s summary⏎s_sum 5⏎s_count 2⏎        rest, for check
type outline struct {
	kinds map[string]Kind
	rest  []byte

	text string
	at   int
	now  outlined        // the family that the text is in
	seen map[string]bool // all others that it has begun, and whether they are in rest
}

// outlined is a family of an outline.
type outlined struct {
	name    string
	kind    Kind
	from    int // where it begins
	typed   bool
	samples int
}

// combined reports whether the family is left for the libraries.
func (f *outlined) combined() bool {
	return f.kind.Type == dto.MetricType_SUMMARY || f.kind.Type == dto.MetricType_HISTOGRAM
}

// outlineOf returns nil for a body that the libraries have to check.
func outlineOf(b *Body) *outline {
	for name, value := range b.Group.Labels {
		if strings.HasPrefix(name, "__") || !utf8.ValidString(value) {
			return nil
		}
	}
	o := &outline{kinds: map[string]Kind{}, seen: map[string]bool{}}
	read := o.lines
	if b.Protobuf {
		read = o.messages
	}
	if !read(b.Data) {
		return nil
	}
	for name := range o.seen {
		if o.seen[Stem(name)] { // It may be taken for a part of that family.
			return nil
		}
	}
	return o
}

// lines outlines a text. It reports false if the libraries have to check all of it.
func (o *outline) lines(text []byte) bool {
	if !utf8.Valid(text) {
		return false
	}
	for o.text = string(text); o.at < len(o.text); {
		end := strings.IndexByte(o.text[o.at:], '\n')
		if end < 0 || !o.line(o.text[o.at:o.at+end]) {
			return false
		}
		o.at += end + 1
	}
	return o.finish()
}

// Stem returns the name of the summary or histogram that a series of this name may be part of; empty if there can be none.
func Stem(name string) string {
	for _, suffix := range []string{"_sum", "_count", "_bucket"} {
		if family, ok := strings.CutSuffix(name, suffix); ok {
			return family
		}
	}
	return ""
}

func (o *outline) line(l string) bool {
	if l == "" {
		return true
	}
	if l[0] != '#' {
		return o.sample(l)
	}
	help, isHelp := strings.CutPrefix(l, "# HELP ")
	typ, isType := strings.CutPrefix(l, "# TYPE ")
	if !isHelp && !isType {
		return false
	}
	name, text, ok := strings.Cut(help, " ")
	if isType {
		name, text, ok = strings.Cut(typ, " ")
	}
	if !ok || nameEnd(name, true) != len(name) || !o.begin(name) || o.now.samples > 0 {
		return false
	}
	if isHelp {
		if o.now.kind.Help != "" || strings.HasPrefix(text, " ") || strings.HasPrefix(text, "\t") || strings.IndexByte(text, '\\') >= 0 {
			return false
		}
		o.now.kind.Help = text
		return true
	}
	known := false
	if !o.now.typed {
		o.now.kind.Type, known = plainTypes[text]
	}
	o.now.typed = true
	return known
}

var plainTypes = map[string]dto.MetricType{
	"counter": dto.MetricType_COUNTER, "gauge": dto.MetricType_GAUGE, "untyped": dto.MetricType_UNTYPED,
	"summary": dto.MetricType_SUMMARY, "histogram": dto.MetricType_HISTOGRAM,
}

// begin has the text go on with a family, which it may be in already.
func (o *outline) begin(name string) bool {
	if name != "" && name == o.now.name {
		return true
	}
	if name == "" || name == PushTime || name == FailureTime || !o.finish() {
		return false
	}
	o.now = outlined{name: name, from: o.at, kind: Kind{Type: dto.MetricType_UNTYPED}}
	return true
}

// finish ends a family. It must not have been there before.
func (o *outline) finish() bool {
	f := &o.now
	if f.name == "" {
		return true
	}
	if _, twice := o.seen[f.name]; twice {
		return false
	}
	o.seen[f.name] = f.combined()
	if f.combined() {
		o.rest = append(o.rest, o.text[f.from:o.at]...)
	} else if f.samples > 0 {
		o.kinds[f.name] = f.kind
	}
	return true
}

// sample looks at a line like a{b="1"} 5. The reader has read it, so that its value is a number.
func (o *outline) sample(l string) bool {
	i := nameEnd(l, true)
	name := l[:i]
	if o.now.combined() && (name == o.now.name || Stem(name) == o.now.name) {
		o.now.samples++
		return true
	}
	if !o.begin(name) {
		return false
	}
	o.now.samples++
	if i < len(l) && l[i] == '{' {
		if i = labelsEnd(l, i+1); i == 0 {
			return false
		}
	}
	return i+1 < len(l) && l[i] == ' ' && strings.IndexByte(l[i+1:], ' ') < 0 && strings.IndexByte(l[i+1:], '\t') < 0
}

// labelsEnd returns where labels end that begin behind a brace at i; 0 if something may be wrong with them.
func labelsEnd(l string, i int) int {
	var names [32]string
	for n := 0; i < len(l); n++ {
		if l[i] == '}' {
			return i + 1
		}
		end := i + nameEnd(l[i:], false)
		name := l[i:end]
		if n == len(names) || name == "" || strings.HasPrefix(name, "__") || !strings.HasPrefix(l[end:], `="`) {
			return 0
		}
		if slices.Contains(names[:n], name) {
			return 0
		}
		names[n] = name
		for i = end + 2; i < len(l) && l[i] != '"'; i++ {
			if l[i] != '\\' {
				continue
			}
			if i++; i == len(l) || l[i] != '\\' && l[i] != '"' && l[i] != 'n' {
				return 0
			}
		}
		if i++; i >= len(l) || l[i] != ',' && l[i] != '}' {
			return 0
		}
		if l[i] == ',' {
			i++
		}
	}
	return 0
}

// nameEnd returns where the name of a metric, or of a label, that s begins with ends.
func nameEnd[S string | []byte](s S, metric bool) int {
	for i := range len(s) {
		c := s[i]
		if c|0x20 < 'a' || c|0x20 > 'z' {
			if c != '_' && (i == 0 || c-'0' > 9) && (!metric || c != ':') {
				return i
			}
		}
	}
	return len(s)
}

// checkOutline has the libraries check only what is left by the outline. It returns nil if they have to check all of the text.
func (b *Body) checkOutline(others Others) *Findings {
	o := outlineOf(b)
	if o == nil || others.conflict(o.kinds) {
		return nil
	}
	if len(o.rest) == 0 {
		return &Findings{Kinds: o.kinds}
	}

	rest := *b
	rest.Data = o.rest
	f, err := rest.checkAll(others.without(o.kinds))
	if err != nil { // The error must have the line in the whole text.
		return nil
	}
	maps.Copy(o.kinds, f.Kinds)
	f.Kinds = o.kinds
	return f
}

// conflict reports whether one of the pushed families, which are neither summaries nor histograms, may be part of a kept one.
func (o Others) conflict(pushed map[string]Kind) bool {
	if o == nil {
		return false
	}
	for name := range pushed {
		if _, kept := o(Stem(name)); kept {
			return true
		}
	}
	return false
}

// without returns the families that remain when the pushed ones are replaced.
func (o Others) without(pushed map[string]Kind) Others {
	if o == nil {
		return nil
	}
	return func(name string) (dto.MetricType, bool) {
		if _, replaced := pushed[name]; replaced {
			return 0, false
		}
		return o(name)
	}
}
