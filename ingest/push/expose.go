package push

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/push/groups"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// line is one sample of what is exposed.
type line struct {
	family string
	suffix string // of the name, for what a native histogram has in text
	bound  string // the label le, if the suffix is _bucket
	labels series.Labels
	value  float64
	t      int64
}

// exposed is a text under way: all samples of a family stand together, as the format wants it, though they are of many groups.
type exposed struct {
	lines    []line
	families map[string]kind
	// newestOnly leaves out the series of which another group has a newer push, so that each appears once.
	newestOnly bool
}

// add takes over what a group has, but for what a push has left out, unless that comes and goes: then several processes share the
// group. It is held.
func (x *exposed) add(g *group) {
	var classic map[string]bool // see classicHistograms
	for _, m := range g.members {
		if !m.shown() || x.newestOnly && m.superseded {
			continue
		}
		name, k := m.family.name(), m.family.kind()
		if known, ok := x.families[name]; !ok || known.help == "" && known.typ == k.typ {
			x.families[name] = k
		} else if known.typ != k.typ {
			known.typ = mixed
			x.families[name] = known
		}
		l := line{family: name, labels: m.pushed.Labels, value: m.value, t: m.stored}
		if m.native == nil {
			x.lines = append(x.lines, l)
			continue
		}
		if classic == nil {
			classic = classicHistograms(g)
		}
		if !classic[metricKey(name, m.pushed.Labels)] {
			x.addNative(l, m.native.float())
		}
	}
}

// addNative adds a native histogram as a classic one. The text format can't express exponential buckets, so these are left
// out, as in a Pushgateway.
func (x *exposed) addNative(l line, h *histogram.FloatHistogram) {
	add := func(suffix, bound string, value float64) {
		l.suffix, l.bound, l.value = suffix, bound, value
		x.lines = append(x.lines, l)
	}
	if h.UsesCustomBuckets() { // It was pushed as a classic histogram, and the scrape job has converted it.
		counts := make([]float64, len(h.CustomValues)+1)
		for it := h.PositiveBucketIterator(); it.Next(); {
			counts[it.At().Index] = it.At().Count
		}
		var total float64
		for i, bound := range h.CustomValues {
			total += counts[i]
			add("_bucket", labels.FormatOpenMetricsFloat(bound), total)
		}
	}
	add("_bucket", "+Inf", h.Count)
	add("_sum", "", h.Sum)
	add("_count", "", h.Count)
}

// shown reports whether a series is exposed.
func (m *member) shown() bool { return m.ends == 0 || m.shared }

// float returns the histogram with float counts.
func (n *native) float() *histogram.FloatHistogram {
	if n.h != nil {
		return n.h.ToFloat(nil)
	}
	return n.fh
}

// classicHistograms returns the metricKeys of a group's classic histograms. A client may push a histogram in both forms.
func classicHistograms(g *group) map[string]bool {
	keys := map[string]bool{}
	for _, m := range g.members {
		if name := m.family.name(); m.shown() && string(m.pushed.Labels.Get(model.MetricNameLabel)) == name+"_count" {
			keys[metricKey(name, m.pushed.Labels)] = true
		}
	}
	return keys
}

// metricKey identifies the metric that a series belongs to by its family and its other labels.
func metricKey(family string, ls series.Labels) string {
	key := series.AppendPair(nil, model.MetricNameLabel, family)
	for name, value := range ls.All() {
		if string(name) != model.MetricNameLabel {
			key = series.AppendPair(key, name, value)
		}
	}
	return string(key)
}

// mixed is the type of a family that groups do not agree upon. It is shown without one, each of its series by its own name.
const mixed dto.MetricType = -1

// write prints the text, with timestamps or without.
func (x *exposed) write(to io.Writer, times bool) error {
	for i := range x.lines {
		if l := &x.lines[i]; x.families[l.family].typ == mixed {
			l.family = string(l.labels.Get(model.MetricNameLabel))
		}
	}
	slices.SortStableFunc(x.lines, func(a, b line) int { return cmp.Compare(a.family, b.family) })
	w := bufio.NewWriterSize(to, 64<<10)
	var b []byte
	last := ""
	for i := range x.lines {
		l := &x.lines[i]
		b = b[:0]
		if l.family != last {
			last = l.family
			b = x.head(b, last)
		}
		b = l.append(b, times)
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return w.Flush()
}

func (x *exposed) head(b []byte, family string) []byte {
	k, ok := x.families[family]
	if !ok || k.typ == mixed {
		return b
	}
	name := family
	if !model.LegacyValidation.IsValidMetricName(family) {
		name = strconv.Quote(family)
	}
	if k.help != "" {
		b = fmt.Appendf(b, "# HELP %s %s\n", name, helpEscapes.Replace(k.help))
	}
	typ := k.typ
	if typ == dto.MetricType_GAUGE_HISTOGRAM { // The format has no such type.
		typ = dto.MetricType_HISTOGRAM
	}
	return fmt.Appendf(b, "# TYPE %s %s\n", name, strings.ToLower(typ.String()))
}

var (
	helpEscapes  = strings.NewReplacer(`\`, `\\`, "\n", `\n`)
	valueEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)
)

// append adds the line. Each has an instance, as in a Pushgateway: so Prometheus adds none.
func (l *line) append(b []byte, times bool) []byte {
	name := string(l.labels.Get(model.MetricNameLabel)) + l.suffix
	plain := model.LegacyValidation.IsValidMetricName(name)
	if plain {
		b = append(b, name...)
	}
	b = append(b, '{')
	first := true
	label := func(name, value string) {
		if !first {
			b = append(b, ',')
		}
		first = false
		if !model.LegacyValidation.IsValidLabelName(name) {
			name = strconv.Quote(name)
		}
		b = append(b, name...)
		b = append(b, `="`...)
		b = append(b, valueEscapes.Replace(value)...)
		b = append(b, '"')
	}
	if !plain {
		b, first = append(b, strconv.Quote(name)...), false
	}
	instance := false
	for name, value := range l.labels.All() {
		if n := string(name); n != model.MetricNameLabel {
			if !instance && n > model.InstanceLabel {
				label(model.InstanceLabel, "")
				instance = true
			}
			instance = instance || n == model.InstanceLabel
			label(n, string(value))
		}
	}
	if !instance {
		label(model.InstanceLabel, "")
	}
	if l.suffix == "_bucket" {
		label(model.BucketLabel, l.bound)
	}
	b = append(b, "} "...)
	b = appendValue(b, l.value)
	if times {
		b = strconv.AppendInt(append(b, ' '), l.t, 10)
	}
	return append(b, '\n')
}

func appendValue(b []byte, v float64) []byte {
	if math.IsInf(v, 1) {
		return append(b, "+Inf"...)
	}
	return strconv.AppendFloat(b, v, 'g', -1, 64)
}

// all calls each for all groups in the scope of the context, in their order, held. It takes the memory for
// listing their series.
func (g *Gateway) all(ctx context.Context, each func(*group)) error {
	s := scope.Of(ctx)
	g.mu.RLock()
	keys := slices.Collect(maps.Keys(g.mu.groups))
	g.mu.RUnlock()
	if s != nil {
		keys = slices.DeleteFunc(keys, func(key groups.Group) bool { return !keyWithin(key, s) })
	}
	slices.Sort(keys)
	for _, key := range keys {
		err := g.visit(ctx, key, func(one *group) error {
			err := takeExposed(ctx, one.members)
			if err == nil {
				each(one)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *Gateway) visit(ctx context.Context, key groups.Group, each func(*group) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	one, err := g.hold(ctx, key)
	if one == nil || err != nil {
		return err
	}
	defer g.release(one)
	defer one.close(one.open())
	if one.within(scope.Of(ctx)) {
		return each(one)
	}
	return nil
}

// Metrics answers GET /metrics of the push port: what was pushed, under the timestamps under which it is stored.
func (g *Gateway) Metrics(w http.ResponseWriter, r *http.Request) {
	ctx, release := g.accounted(r.Context())
	defer release()
	parts, err := g.parts(ctx, false)
	if err != nil {
		http.Error(w, err.Error(), g.statusOf(err))
		return
	}
	hurry(w)
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	if len(parts) > 1 {
		parts = [][]byte{merge(parts)}
	}
	_, _ = w.Write(parts[0]) // The client may be gone.
}

// parts are what this node and all others have.
func (g *Gateway) parts(ctx context.Context, api bool) ([][]byte, error) {
	own, err := g.Part(ctx, api)
	if err != nil || g.opts.Others == nil {
		return [][]byte{own}, err
	}
	others, err := g.opts.Others(ctx, api)
	return append(others, own), err
}

// Part is what GET /metrics of the push port shows of this node's groups, or with api GET /api/v1/metrics.
func (g *Gateway) Part(ctx context.Context, api bool) ([]byte, error) {
	if api {
		return g.described(ctx)
	}
	x := exposed{families: map[string]kind{}, newestOnly: true}
	if err := g.all(ctx, x.add); err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err := x.write(&text, true)
	return text.Bytes(), err
}

// nameOf returns the name of a series, as the line of its type has it.
func nameOf(line []byte) string {
	if rest, quoted := bytes.CutPrefix(line, []byte("{")); quoted {
		name, _ := strconv.QuotedPrefix(string(rest))
		return name
	}
	return string(line[:bytes.IndexByte(line, '{')])
}

// merge puts texts together, so that all samples of a family follow its type. A family of which the texts have two types gets none. Of a
// series that several have, which moves from one node to another, the newest sample counts.
func merge(texts [][]byte) []byte {
	type sample struct {
		family, series string
		line           []byte
		t              int64
	}
	type head struct{ help, typ []byte }
	heads := map[string]*head{}
	var samples []sample
	places := map[string]int{}
	for _, text := range texts {
		family := ""
		for line := range bytes.Lines(text) {
			if rest, ok := bytes.CutPrefix(line, []byte("# ")); ok {
				fields := bytes.SplitN(rest, []byte(" "), 3)
				if family = string(fields[1]); heads[family] == nil {
					heads[family] = &head{}
				}
				h := heads[family]
				if string(fields[0]) == "HELP" {
					h.help = line
				} else if h.typ == nil {
					h.typ = line
				} else if !bytes.Equal(h.typ, line) {
					h.typ = []byte{}
				}
				continue
			}
			if name := nameOf(line); name != family && !slices.Contains([]string{"_sum", "_count", "_bucket"}, strings.TrimPrefix(name, family)) {
				family = name // One without a type.
			}
			end := bytes.LastIndexByte(line, ' ')
			t, _ := strconv.ParseInt(string(bytes.TrimSpace(line[end:])), 10, 64)
			s := sample{family: family, series: string(line[:bytes.LastIndexByte(line[:end], ' ')]), line: line, t: t}
			if at, twice := places[s.series]; !twice {
				places[s.series] = len(samples)
				samples = append(samples, s)
			} else if samples[at].t < t {
				samples[at] = s
			}
		}
	}
	slices.SortStableFunc(samples, func(a, b sample) int { return cmp.Compare(a.family, b.family) })
	var all []byte
	for i, s := range samples {
		if h := heads[s.family]; h != nil && len(h.typ) > 0 && (i == 0 || samples[i-1].family != s.family) {
			all = append(append(all, h.help...), h.typ...)
		}
		all = append(all, s.line...)
	}
	return all
}
