package check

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
)

var errTimestamp = errors.New("pushed metrics must not have timestamps")

// checkAll reads a body with the libraries of a Pushgateway.
func (b *Body) checkAll(others Others) (*Findings, error) {
	if err := b.takeForCheck(); err != nil {
		return nil, err
	}
	families, doubled, err := b.parse()
	if err != nil {
		return nil, err
	}
	f := &Findings{Kinds: make(map[string]Kind, len(families))}
	if doubled {
		f.Body = encode(families)
	}

	var common []*dto.LabelPair
	for name, value := range b.Group.Labels {
		common = append(common, &dto.LabelPair{Name: &name, Value: &value})
	}
	var kept, pushed []*dto.MetricFamily
	for _, name := range slices.Sorted(maps.Keys(families)) {
		if err := b.addFamily(f, families[name], common); err != nil {
			return nil, err
		}
		pushed = append(pushed, families[name])
		others.relatives(name, func(relative string, typ dto.MetricType) {
			if families[relative] == nil {
				kept = append(kept, &dto.MetricFamily{Name: &relative, Type: &typ})
			}
		})
	}

	gatherer := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return append(kept, pushed...), nil })
	_, err = prometheus.Gatherers{gatherer}.Gather()
	if many, ok := errors.AsType[prometheus.MultiError](err); ok && len(many) > 1 {
		err = fmt.Errorf("%d errors, the first of which is: %w", len(many), many[0])
	}
	if err != nil {
		return nil, Contradiction{err}
	}
	return f, nil
}

// addFamily adds a family to the findings, and gives its metrics the labels of the group.
func (b *Body) addFamily(f *Findings, family *dto.MetricFamily, common []*dto.LabelPair) error {
	f.Kinds[family.GetName()] = Kind{Type: family.GetType(), Help: family.GetHelp()}
	for _, m := range family.GetMetric() {
		if m.TimestampMs != nil && b.Protobuf {
			return Contradiction{errTimestamp}
		}
		if m.TimestampMs != nil { // In "a.1 2" the parser finds the value .1 and a timestamp.
			return Contradiction{cmp.Or(badName(b.Data, 0), errTimestamp)}
		}
		m.Label = within(m.GetLabel(), common)
		if b.Protobuf { // Its parser adds what a metric lacks.
			continue
		}

		from := len(f.Added)
		f.complete(family.GetName(), family.GetType(), m)
		for _, a := range f.Added[from:] {
			if err := b.Limits.Take(seriesBytes + labelCopies*int64(a.Labels.ByteSize())); err != nil {
				return err
			}
		}
	}
	return nil
}

// parse returns the families by name. Of protobuf messages with one name the last counts; doubled says that there were some.
func (b *Body) parse() (families map[string]*dto.MetricFamily, doubled bool, err error) {
	body := b.Data
	if !b.Protobuf {
		parser := expfmt.NewTextParser(b.Names)
		families, err = parser.TextToMetricFamilies(bytes.NewReader(body))
		if e, ok := errors.AsType[expfmt.ParseError](err); ok {
			err = cmp.Or(badName(body, e.Line), err)
		}
		if err != nil && !b.Complete() {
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
func (f *Findings) complete(name string, typ dto.MetricType, m *dto.Metric) {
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
		f.Added = append(f.Added, Added{of("_sum"), none})
	}
	if count == nil {
		f.Added = append(f.Added, Added{of("_count"), none})
	}
	if typ != dto.MetricType_HISTOGRAM || slices.ContainsFunc(m.GetHistogram().GetBucket(), func(b *dto.Bucket) bool {
		return math.IsInf(b.GetUpperBound(), 1)
	}) {
		return
	}
	last := Added{Labels: of("_bucket", model.BucketLabel, "+Inf")}
	if count != nil {
		last.Like = of("_count")
	}
	f.Added = append(f.Added, last)
}

// Suffixes are the endings of the names of series, by the type of their family.
var Suffixes = map[dto.MetricType][]string{
	dto.MetricType_SUMMARY:         {"_sum", "_count"},
	dto.MetricType_HISTOGRAM:       {"_sum", "_count", "_bucket"},
	dto.MetricType_GAUGE_HISTOGRAM: {"_sum", "_count", "_bucket"},
}

// FamilyOf returns the name of the family that a series of this name belongs to; typeOf knows them.
func FamilyOf(name string, typeOf func(string) (dto.MetricType, bool)) string {
	if _, ok := typeOf(name); ok {
		return name
	}
	for _, suffix := range []string{"_sum", "_count", "_bucket"} {
		if family, ok := strings.CutSuffix(name, suffix); ok {
			if typ, known := typeOf(family); known && slices.Contains(Suffixes[typ], suffix) {
				return family
			}
		}
	}
	return name
}
