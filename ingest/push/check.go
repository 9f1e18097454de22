package push

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/barograph-db/barograph/ingest/push/groups"
)

// kind is what is known of a metric family.
type kind struct {
	typ  dto.MetricType
	help string
}

// findings are what a body comes to in a Pushgateway.
type findings struct {
	kinds map[string]kind // by the families' names
	// added are series that a Pushgateway shows though the text lacks them: the sum, the count and the last bucket of a summary or a
	// histogram are always there.
	added []added
	// body replaces the one that was pushed, unless nil.
	body []byte
}

// added is such a series. Its value is that of another one of the text, or 0.
type added struct {
	labels labels.Labels
	like   labels.Labels // empty: 0
}

// contradiction is an error of metrics that can be parsed. It is noted in push_failure_time_seconds.
type contradiction struct{ error }

func (c contradiction) Unwrap() error { return c.error }

var errTimestamp = errors.New("pushed metrics must not have timestamps")

// check reads a body as a Pushgateway does, by the same libraries, and refuses what it refuses. Other than there only the group
// itself counts: others are its families that stay.
func check(b body, g groups.Group, others map[string]dto.MetricType, n names) (*findings, error) {
	protobuf := b.protobuf
	if !protobuf { // For protobuf it was accounted for before the reader ran.
		if err := b.limits.takeForCheck(b.data, g); err != nil {
			return nil, err
		}
	}
	families, doubled, err := parse(b.data, protobuf, n)
	if err != nil {
		return nil, err
	}
	f := &findings{kinds: make(map[string]kind, len(families))}
	if doubled {
		f.body = encode(families)
	}
	var common []*dto.LabelPair
	for name, value := range g.Labels {
		common = append(common, &dto.LabelPair{Name: &name, Value: &value})
	}
	all := make([]*dto.MetricFamily, 0, len(families)+len(others))
	for name, typ := range others {
		if families[name] == nil {
			all = append(all, &dto.MetricFamily{Name: &name, Type: &typ})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(families)) {
		family := families[name]
		f.kinds[name] = kind{typ: family.GetType(), help: family.GetHelp()}
		for _, m := range family.GetMetric() {
			if m.TimestampMs != nil {
				if !protobuf { // In "a.1 2" the parser finds the value .1 and a timestamp.
					return nil, contradiction{cmp.Or(badName(b.data, 0), errTimestamp)}
				}
				return nil, contradiction{errTimestamp}
			}
			m.Label = within(m.GetLabel(), common)
			if protobuf { // Its parser adds what a metric lacks.
				continue
			}
			from := len(f.added)
			f.complete(name, family.GetType(), m)
			for _, a := range f.added[from:] {
				if err := b.limits.grow(seriesBytes + labelCopies*int64(a.labels.ByteSize())); err != nil {
					return nil, err
				}
			}
		}
		all = append(all, family)
	}
	_, err = prometheus.Gatherers{prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return all, nil })}.Gather()
	if many, ok := errors.AsType[prometheus.MultiError](err); ok && len(many) > 1 {
		err = fmt.Errorf("%d errors, the first of which is: %w", len(many), many[0])
	}
	if err != nil {
		return nil, contradiction{err}
	}
	return f, nil
}

// parse returns the families by name. Of protobuf messages with one name the last counts; doubled says that there were some.
func parse(body []byte, protobuf bool, n names) (families map[string]*dto.MetricFamily, doubled bool, err error) {
	if !protobuf {
		parser := expfmt.NewTextParser(n.scheme())
		families, err = parser.TextToMetricFamilies(bytes.NewReader(body))
		if e, ok := errors.AsType[expfmt.ParseError](err); ok {
			err = cmp.Or(badName(body, e.Line), err)
		}
		if err != nil && len(body) > 0 && body[len(body)-1] != '\n' {
			err = fmt.Errorf("%w; the last line must end with a line feed (with curl: --data-binary, not -d)", err)
		}
		return families, false, err
	}
	families = map[string]*dto.MetricFamily{}
	in := bufio.NewReader(bytes.NewReader(body))
	for {
		family := &dto.MetricFamily{}
		err := protodelim.UnmarshalOptions{MaxSize: int64(len(body))}.UnmarshalFrom(in, family)
		if errors.Is(err, io.EOF) {
			return families, doubled, nil
		}
		if err != nil {
			return nil, false, err
		}
		doubled = doubled || families[family.GetName()] != nil
		families[family.GetName()] = family
	}
}

// encode writes families as delimited messages.
func encode(families map[string]*dto.MetricFamily) []byte {
	var b bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(families)) {
		_, _ = protodelim.MarshalTo(&b, families[name]) // It was decoded, and a buffer takes everything.
	}
	return b.Bytes()
}

// within puts the sorted labels of a group over those of a metric, and an empty instance where there is none: so Prometheus adds none.
func within(own, common []*dto.LabelPair) []*dto.LabelPair {
	byName := func(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) }
	pairs := append(make([]*dto.LabelPair, 0, len(common)+len(own)+1), common...)
	for _, p := range own {
		if _, replaced := slices.BinarySearchFunc(common, p, byName); !replaced {
			pairs = append(pairs, p)
		}
	}
	if !slices.ContainsFunc(pairs, func(p *dto.LabelPair) bool { return p.GetName() == model.InstanceLabel }) {
		pairs = append(pairs, noInstance)
	}
	slices.SortFunc(pairs, byName)
	return pairs
}

var noInstance = &dto.LabelPair{Name: new(model.InstanceLabel), Value: new("")}

// complete notes what a Pushgateway adds to a metric.
func (f *findings) complete(name string, typ dto.MetricType, m *dto.Metric) {
	of := func(suffix string, more ...string) labels.Labels {
		b := labels.NewBuilder(labels.EmptyLabels())
		for _, p := range m.GetLabel() {
			b.Set(p.GetName(), p.GetValue())
		}
		if len(more) > 0 {
			b.Set(more[0], more[1])
		}
		return b.Set(model.MetricNameLabel, name+suffix).Labels()
	}
	none := labels.EmptyLabels()
	var sum *float64
	var count *uint64
	switch typ {
	case dto.MetricType_SUMMARY:
		sum, count = m.GetSummary().SampleSum, m.GetSummary().SampleCount
	case dto.MetricType_HISTOGRAM:
		sum, count = m.GetHistogram().SampleSum, m.GetHistogram().SampleCount
	default:
		return
	}
	if sum == nil {
		f.added = append(f.added, added{of("_sum"), none})
	}
	if count == nil {
		f.added = append(f.added, added{of("_count"), none})
	}
	if typ != dto.MetricType_HISTOGRAM || slices.ContainsFunc(m.GetHistogram().GetBucket(), func(b *dto.Bucket) bool {
		return math.IsInf(b.GetUpperBound(), 1)
	}) {
		return
	}
	last := added{labels: of("_bucket", model.BucketLabel, "+Inf")}
	if count != nil {
		last.like = of("_count")
	}
	f.added = append(f.added, last)
}

// parts are the endings of the names of series, by the type of their family.
var parts = map[dto.MetricType][]string{
	dto.MetricType_SUMMARY:         {"_sum", "_count"},
	dto.MetricType_HISTOGRAM:       {"_sum", "_count", "_bucket"},
	dto.MetricType_GAUGE_HISTOGRAM: {"_sum", "_count", "_bucket"},
}

// familyOf returns the name of the family that a series of this name belongs to; typeOf knows them.
func familyOf(name string, typeOf func(string) (dto.MetricType, bool)) string {
	if _, ok := typeOf(name); ok {
		return name
	}
	for _, suffix := range []string{"_sum", "_count", "_bucket"} {
		if family, ok := strings.CutSuffix(name, suffix); ok {
			if typ, known := typeOf(family); known && slices.Contains(parts[typ], suffix) {
				return family
			}
		}
	}
	return name
}
