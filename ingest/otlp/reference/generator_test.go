package reference

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/barograph-db/barograph/ingest/otlp"
)

// generator makes metrics that Prometheus accepts, since for one invalid metric Prometheus rejects the whole request.
type generator struct{ *rand.Rand }

func (g generator) half() bool { return g.IntN(2) == 0 }

// some returns a part of a list, in random order.
func (g generator) some(of []string) []string {
	of = slices.Clone(of)
	g.Shuffle(len(of), func(i, j int) { of[i], of[j] = of[j], of[i] })
	return of[:g.IntN(len(of)+1)]
}

// attributeNames has names that give the same label, and labels with a special meaning.
var attributeNames = []string{
	"a.b", "a_b", "a-b", "a..b", "a__b", "http.method", "1st", "_private", "__reserved__", "__name__", "é.x", "job", "instance", "le", "quantile",
	"service.name", "service.namespace", "service.instance.id", "otel_scope_name", "host.name", "UPPER", "a:b", "\"quoted\"", "trace_id",
}

func (g generator) attributes(m pcommon.Map) {
	names := g.some(attributeNames)
	for _, name := range names[:min(len(names), g.IntN(8))] {
		g.value(m.PutEmpty(name), 2)
	}
}

func (g generator) value(v pcommon.Value, depth int) {
	switch n := g.IntN(16); {
	case n == 0:
		v.SetBool(g.half())
	case n == 1:
		v.SetInt(g.Int64() - g.Int64())
	case n == 2:
		v.SetDouble(g.float())
	case n == 3:
		v.SetEmptyBytes().FromRaw([]byte(g.text()))
	case n == 4 && depth > 0:
		for list := v.SetEmptySlice(); g.IntN(3) > 0; {
			g.value(list.AppendEmpty(), depth-1)
		}
	case n == 5 && depth > 0:
		for m := v.SetEmptyMap(); g.IntN(3) > 0; {
			g.value(m.PutEmpty(g.text()), depth-1)
		}
	case n == 6: // It stays empty.
	default:
		v.SetStr(g.text())
	}
}

func (g generator) text() string {
	return []string{"", "x", "GET", "a<b&c>", "two words", "日本", "\"", "new\nline", "100"}[g.IntN(9)]
}

func (g generator) float() float64 {
	return []float64{0, 1, -1.5, 1e-9, 1e22, 123456.789, math.Inf(1), math.Inf(-1), math.NaN(), g.NormFloat64()}[g.IntN(10)]
}

var began = time.Date(2026, 1, 2, 3, 4, 5, 678901234, time.UTC)

// time returns mostly the same time, and sometimes one far from it.
func (g generator) time() pcommon.Timestamp {
	t := began
	if g.IntN(4) == 0 {
		t = t.Add(time.Duration(g.Int64N(int64(20 * time.Minute))))
	}
	return pcommon.NewTimestampFromTime(t)
}

func (g generator) start() pcommon.Timestamp {
	if g.half() {
		return 0
	}
	return pcommon.NewTimestampFromTime(began.Add(-time.Hour))
}

func (g generator) flags() pmetric.DataPointFlags {
	return pmetric.DefaultDataPointFlags.WithNoRecordedValue(g.IntN(8) == 0)
}

func (g generator) metrics(s otlp.Settings) pmetric.Metrics {
	all := pmetric.NewMetrics()
	for range g.IntN(4) {
		r := all.ResourceMetrics().AppendEmpty()
		g.attributes(r.Resource().Attributes())
		if s.KeepIdentifyingResourceAttributes { // Unlike us and later versions, Prometheus 3.16 needs a further one for target_info.
			r.Resource().Attributes().PutStr("host.name", "a")
		}
		for range g.IntN(3) {
			sm := r.ScopeMetrics().AppendEmpty()
			if g.half() {
				sm.Scope().SetName(g.text())
				sm.Scope().SetVersion(g.text())
				sm.SetSchemaUrl(g.text())
				g.attributes(sm.Scope().Attributes())
			}
			for range g.IntN(6) {
				g.metric(sm.Metrics().AppendEmpty(), s)
			}
		}
	}
	return all
}

var (
	metricNames = []string{"http.server.duration", "requests", "requests.total", "cpu_seconds", "9lives", "café.é", "a__b", ":rule:x", "memory.usage ratio"}
	units       = []string{"", "1", "s", "ms", "By", "By/s", "{request}", "{request}/s", "%", "Cel", "weird unit", "m/h", "/", "_x_"}
)

func (g generator) metric(m pmetric.Metric, s otlp.Settings) {
	m.SetName(metricNames[g.IntN(len(metricNames))])
	m.SetUnit(units[g.IntN(len(units))])
	m.SetDescription(g.text())
	points := g.IntN(4)
	switch g.IntN(5) {
	case 0:
		for list := m.SetEmptyGauge().DataPoints(); list.Len() < points; {
			g.number(list.AppendEmpty())
		}
	case 1:
		sum := m.SetEmptySum()
		sum.SetIsMonotonic(g.half())
		sum.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		for list := sum.DataPoints(); list.Len() < points; {
			g.number(list.AppendEmpty())
		}
	case 2:
		h := m.SetEmptyHistogram()
		h.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		for list := h.DataPoints(); list.Len() < points; {
			g.histogram(list.AppendEmpty(), s.ConvertHistogramsToNHCB)
		}
	case 3:
		h := m.SetEmptyExponentialHistogram()
		h.SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		for list := h.DataPoints(); list.Len() < points; {
			g.exponential(list.AppendEmpty())
		}
	case 4:
		for list := m.SetEmptySummary().DataPoints(); list.Len() < points; {
			g.summary(list.AppendEmpty())
		}
	}
}

func (g generator) number(p pmetric.NumberDataPoint) {
	g.attributes(p.Attributes())
	p.SetTimestamp(g.time())
	p.SetStartTimestamp(g.start())
	p.SetFlags(g.flags())
	switch g.IntN(5) {
	case 0: // Prometheus stores a data point without a value as a zero, and we reject it.
		p.SetDoubleValue(0)
	case 1, 2:
		p.SetIntValue(g.Int64() - g.Int64())
	default:
		p.SetDoubleValue(g.float())
	}
	g.exemplars(p.Exemplars())
}

// exemplars adds exemplars ordered by value, since Prometheus relies on that.
func (g generator) exemplars(list pmetric.ExemplarSlice) {
	if g.half() {
		return
	}
	values := make([]int64, g.IntN(5))
	for i := range values {
		values[i] = g.Int64N(20) - 5
	}
	slices.Sort(values)
	for _, v := range values {
		e := list.AppendEmpty()
		e.SetTimestamp(g.time())
		if g.half() {
			e.SetIntValue(v)
		} else {
			e.SetDoubleValue(float64(v))
		}
		if g.half() {
			e.SetTraceID([16]byte{byte(g.IntN(3)), 2})
			e.SetSpanID([8]byte{1, byte(g.IntN(3))})
		}
		g.attributes(e.FilteredAttributes())
	}
}

func (g generator) histogram(p pmetric.HistogramDataPoint, native bool) {
	g.attributes(p.Attributes())
	p.SetTimestamp(g.time())
	p.SetStartTimestamp(g.start())
	p.SetFlags(g.flags())
	if g.half() {
		p.SetSum(g.float())
	}
	var bounds []float64
	for range g.IntN(8) {
		bounds = append(bounds, float64(g.IntN(20)))
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	if !native && g.IntN(4) == 0 { // Prometheus rejects this bound in native histograms.
		bounds = append(bounds, math.Inf(1))
	}
	p.ExplicitBounds().FromRaw(bounds)
	if g.IntN(8) > 0 {
		for range len(bounds) + 1 {
			n := max(g.Int64N(10)-4, 0)
			p.BucketCounts().Append(uint64(n))
			p.SetCount(p.Count() + uint64(n))
		}
	}
	g.exemplars(p.Exemplars())
}

func (g generator) exponential(p pmetric.ExponentialHistogramDataPoint) {
	g.attributes(p.Attributes())
	p.SetTimestamp(g.time())
	p.SetStartTimestamp(g.start())
	p.SetFlags(g.flags())
	p.SetScale(int32(g.IntN(25) - 4))
	p.SetZeroCount(uint64(g.IntN(3)))
	p.SetCount(p.ZeroCount())
	if g.half() {
		p.SetSum(g.float())
	}
	for _, b := range []pmetric.ExponentialHistogramDataPointBuckets{p.Positive(), p.Negative()} {
		if g.half() {
			continue
		}
		b.SetOffset(int32(g.IntN(4000) - 2000))
		for range g.IntN(200) {
			n := max(g.Int64N(10)-7, 0)
			b.BucketCounts().Append(uint64(n))
			p.SetCount(p.Count() + uint64(n))
		}
	}
	g.exemplars(p.Exemplars())
}

func (g generator) summary(p pmetric.SummaryDataPoint) {
	g.attributes(p.Attributes())
	p.SetTimestamp(g.time())
	p.SetStartTimestamp(g.start())
	p.SetFlags(g.flags())
	p.SetCount(g.Uint64N(100))
	p.SetSum(g.float())
	for i := range g.IntN(4) {
		q := p.QuantileValues().AppendEmpty()
		q.SetQuantile([]float64{0, 0.5, 0.99, 1}[i])
		q.SetValue(g.float())
	}
}
