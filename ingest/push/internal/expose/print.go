package expose

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/series"
)

var helpEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`)

func headerOf(f *group.Family) header {
	return header{typ: typeName(f.Type), help: helpEscapes.Replace(f.Help)}
}

// typeName returns the name of a type in the text format, which has no gauge histograms.
func typeName(typ dto.MetricType) string {
	switch typ {
	case dto.MetricType_COUNTER:
		return "counter"
	case dto.MetricType_GAUGE:
		return "gauge"
	case dto.MetricType_SUMMARY:
		return "summary"
	case dto.MetricType_HISTOGRAM, dto.MetricType_GAUGE_HISTOGRAM:
		return "histogram"
	}
	return "untyped"
}

func appendHeader(dst []byte, family string, h header) []byte {
	if h.typ == "" || h.typ == mixed {
		return dst
	}
	if !model.LegacyValidation.IsValidMetricName(family) {
		family = strconv.Quote(family)
	}
	if h.help != "" {
		dst = fmt.Appendf(dst, "# HELP %s %s\n", family, h.help)
	}
	return fmt.Appendf(dst, "# TYPE %s %s\n", family, h.typ)
}

// printer prints the series of a group.
type printer struct {
	group   *group.Snapshot
	classic map[string]bool // see hasClassic; nil until it is needed
	buffer  []byte
}

// print calls line for each line of a series. The bytes are valid until that returns.
//
// The text format can't express exponential buckets. So a native histogram is shown as a classic one without them, as in a
// Pushgateway.
func (p *printer) print(s *group.Series, line func(series, value []byte)) {
	add := func(suffix, bound string, v float64) {
		p.buffer = appendSeries(p.buffer[:0], s.Pushed, suffix, bound)
		n := len(p.buffer)
		p.buffer = appendValue(p.buffer, v)
		line(p.buffer[:n], p.buffer[n:])
	}
	h := s.Histogram
	if h == nil {
		add("", "", s.Value)
		return
	}
	if p.hasClassic(s) {
		return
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

// hasClassic reports whether a client has pushed a native histogram in its classic form too.
func (p *printer) hasClassic(native *group.Series) bool {
	if p.classic == nil {
		p.classic = map[string]bool{}
		for _, s := range p.group.Series {
			if string(s.Pushed.Get(model.MetricNameLabel)) == s.Family.Name+"_count" {
				p.classic[metricKey(s.Family.Name, s.Pushed)] = true
			}
		}
	}
	return p.classic[metricKey(native.Family.Name, native.Pushed)]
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

// appendSeries appends the name and the labels of a line. bound is the label le, unless it is empty. Each series has an
// instance, as in a Pushgateway, so that Prometheus adds none.
func appendSeries(dst []byte, ls series.Labels, suffix, bound string) []byte {
	name := string(ls.Get(model.MetricNameLabel)) + suffix
	if model.LegacyValidation.IsValidMetricName(name) {
		dst = append(append(dst, name...), '{')
	} else {
		dst = append(strconv.AppendQuote(append(dst, '{'), name), ',')
	}

	const noInstance = model.InstanceLabel + `="",`
	hasInstance := false
	for name, value := range ls.All() {
		if string(name) == model.MetricNameLabel {
			continue
		}
		if !hasInstance && string(name) >= model.InstanceLabel {
			hasInstance = true
			if string(name) != model.InstanceLabel {
				dst = append(dst, noInstance...)
			}
		}
		dst = appendLabel(dst, name, value)
	}
	if !hasInstance {
		dst = append(dst, noInstance...)
	}
	if bound != "" {
		dst = appendLabel(dst, []byte(model.BucketLabel), []byte(bound))
	}
	dst[len(dst)-1] = '}'
	return dst
}

// appendLabel appends a label and a comma.
func appendLabel(dst, name, value []byte) []byte {
	if model.LegacyValidation.IsValidLabelName(string(name)) {
		dst = append(dst, name...)
	} else {
		dst = strconv.AppendQuote(dst, string(name))
	}
	dst = append(dst, `="`...)
	for _, c := range value {
		switch c {
		case '\\', '"':
			dst = append(dst, '\\', c)
		case '\n':
			dst = append(dst, `\n`...)
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, `",`...)
}

func appendValue(b []byte, v float64) []byte {
	if math.IsInf(v, 1) {
		return append(b, "+Inf"...)
	}
	return strconv.AppendFloat(b, v, 'g', -1, 64)
}
