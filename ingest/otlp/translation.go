package otlp

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/common/model"
	"github.com/prometheus/otlptranslator"

	"github.com/barograph-db/barograph/ingest"
)

// translation translates names for given settings.
type translation struct {
	settings Settings
	utf8     bool // all characters are allowed in names
	typeUnit bool // adds the labels __type__ and __unit__

	metrics otlptranslator.MetricNamer
	labels  otlptranslator.LabelNamer
	// listed are the promoted resource attributes or, if all are promoted, the ignored ones.
	listed map[string]bool

	// hash computes keys for series with these settings.
	hash *ingest.Hasher
	// parts has hashes of the part numbers.
	parts [numParts]ingest.Key
	// seen has recently returned metadata and warnings.
	seen ingest.Seen
	// overlaps has the start times of series.
	overlaps overlaps
	// labelCache returns the cache of label hashes, which the first delta allocates.
	labelCache func() *labelCache
}

func newTranslation(s Settings, typeUnit bool) *translation {
	t := &translation{
		settings: s, utf8: !s.TranslationStrategy.ShouldEscape(), typeUnit: typeUnit,
		metrics: otlptranslator.NewMetricNamer("", s.TranslationStrategy),
		listed:  map[string]bool{},
		hash:    ingest.NewHasher(),
	}
	t.labelCache = sync.OnceValue(func() *labelCache { return new(labelCache) })
	t.labels = otlptranslator.LabelNamer{
		UTF8Allowed:                 t.utf8,
		UnderscoreLabelSanitization: s.LabelNameUnderscoreSanitization, //nolint:staticcheck // It is the only way to what prometheus.yml has a key for.
		PreserveMultipleUnderscores: s.LabelNamePreserveMultipleUnderscores,
	}
	for _, name := range slices.Concat(s.PromoteResourceAttributes, s.IgnoreResourceAttributes) {
		t.listed[name] = true
	}
	for i := range t.parts {
		t.parts[i] = t.hash.Sum([]byte{byte(i)})
	}
	return t
}

// promotes reports whether a resource attribute becomes a label.
func (t *translation) promotes(name []byte) bool {
	return t.listed[string(name)] != t.settings.PromoteAllResourceAttributes
}

// kind of a metric.
type kind uint8

const (
	noKind kind = iota
	gauge
	sum     // non-monotonic
	counter // a monotonic sum
	classic // histogram with explicit bounds
	exponential
	summary
)

// kinds has the metric types for names and for metadata.
var kinds = [...]struct {
	name otlptranslator.MetricType
	kind model.MetricType
}{
	noKind:      {otlptranslator.MetricTypeUnknown, model.MetricTypeUnknown},
	gauge:       {otlptranslator.MetricTypeGauge, model.MetricTypeGauge},
	sum:         {otlptranslator.MetricTypeNonMonotonicCounter, model.MetricTypeGauge},
	counter:     {otlptranslator.MetricTypeMonotonicCounter, model.MetricTypeCounter},
	classic:     {otlptranslator.MetricTypeHistogram, model.MetricTypeHistogram},
	exponential: {otlptranslator.MetricTypeExponentialHistogram, model.MetricTypeHistogram},
	summary:     {otlptranslator.MetricTypeSummary, model.MetricTypeSummary},
}

// family returns the metric name without the suffixes of histograms and summaries.
func (t *translation) family(name, unit string, k kind) (string, error) {
	family, err := t.metrics.Build(otlptranslator.Metric{Name: name, Unit: unit, Type: kinds[k].name})
	if err != nil || family == "" {
		return "", ingest.Errorf(ingest.BadMetric, "metric %q has no character that is valid in a metric name", ingest.Clip(name))
	}
	return family, nil
}

// unit returns the unit as named in Prometheus.
func (t *translation) unit(unit string) string {
	namer := otlptranslator.UnitNamer{}
	return namer.Build(unit)
}

// unitLabel returns the value of __unit__.
func (t *translation) unitLabel(unit string) string {
	namer := otlptranslator.UnitNamer{UTF8Allowed: t.utf8}
	return namer.Build(t.unit(unit))
}

// typeLabel returns the value of __type__.
func (t *translation) typeLabel(k kind) string { return strings.ToLower(string(kinds[k].kind)) }

// label returns the label name for an attribute.
func (t *translation) label(attribute string) (string, error) {
	name, err := t.labels.Build(attribute)
	if err != nil {
		return "", fmt.Errorf("attribute %q has no character that is valid in a label name", ingest.Clip(attribute))
	}
	return name, nil
}
