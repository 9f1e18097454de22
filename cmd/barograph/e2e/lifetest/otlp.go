package lifetest

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/series"
)

// object is a message of OTLP in JSON.
type object = map[string]any

// adaptToOTLP sets the hint, which follows from the temporality, and the count that Prometheus gives a stale histogram.
func adaptToOTLP(of *stream, s *series.Sample) {
	if !fitsNanoseconds(s.ST) {
		s.ST = 0
	}
	if s.H == nil {
		return
	}

	if s.Stale() {
		s.H.Count = value.StaleNaN
	}
	s.H.CounterResetHint = histogram.UnknownCounterReset
	if of.isDelta {
		s.H.CounterResetHint = histogram.GaugeType
	}
}

func fitsOTLP(s series.Sample) bool {
	if s.FH != nil || !fitsNanoseconds(s.T) {
		return false
	}
	h := s.H
	if h == nil {
		return isPrintable(s.V) || s.Stale()
	}
	if !isPrintable(h.Sum) && !s.Stale() || !spansMatchBuckets(s) || h.Schema > histogram.ExponentialSchemaMaxReserved {
		return false
	}

	if h.UsesCustomBuckets() {
		// The protocol has a count for each bound, and may repeat the last bound of +Inf.
		relaxed := *h
		relaxed.Count, relaxed.Sum = math.MaxUint64, math.NaN()
		return relaxed.Validate() == nil
	}
	_, _, positive := denseCounts(s, false)
	_, _, negative := denseCounts(s, true)
	return positive && negative && h.CustomValues == nil
}

// denseCounts returns the counts of one side with their gaps, and the first index. It fails if the gaps could exceed the limit
// on buckets, or if the buckets don't ascend.
func denseCounts(s series.Sample, negative bool) (first int64, counts []string, ok bool) {
	for b := range allBuckets(s) {
		if b.negative != negative {
			continue
		}
		if counts == nil {
			first = b.index
		}

		gap := b.index - first - int64(len(counts))
		if gap < 0 || gap > 0 && b.index-first > maxBuckets/2 || int64(b.count) < 0 {
			return 0, nil, false
		}
		for range gap {
			counts = append(counts, "0")
		}
		counts = append(counts, fmt.Sprint(b.count))
	}
	return first, counts, first > math.MinInt32 && first <= math.MaxInt32
}

func sendOTLP(l *life, streams []*stream, round int) string {
	var metrics []object
	for _, s := range streams {
		const delta, cumulative = 1, 2
		temporality := cumulative
		if s.isDelta {
			temporality = delta
		}

		p := s.parts[round]
		for i, sample := range p.samples {
			kind, point := otlpPoint(sample)
			point["attributes"] = otlpAttributes(labels.Label{Name: "group", Value: s.group}, labels.Label{Name: "id", Value: s.id})
			if i < len(p.exemplars) {
				e := p.exemplars[i]
				point["exemplars"] = []object{{"timeUnixNano": nanoseconds(e.t), "asDouble": otlpFloat(e.value), "filteredAttributes": otlpAttributes(e.labels...)}}
			}
			metrics = append(metrics, object{
				"name": s.name, "description": s.metadata.help, "unit": s.metadata.unit,
				kind: object{"aggregationTemporality": temporality, "dataPoints": []object{point}},
			})
		}
	}

	body, err := json.Marshal(object{"resourceMetrics": []object{{"scopeMetrics": []object{{"metrics": metrics}}}}})
	l.must(err, "encode a request")
	resp := l.call(l.anyNode(), typedRequest("/otlp/v1/metrics", "application/json", body))

	// The message of a partial success may also be a mere warning.
	var result struct{ PartialSuccess struct{ ErrorMessage string } }
	if refusal := l.refusalIn(resp); refusal != "" {
		return refusal
	}
	l.must(json.Unmarshal(resp.body, &result), "decode the response")
	if message := result.PartialSuccess.ErrorMessage; strings.Contains(message, errorPrefix) {
		return message
	}
	return ""
}

// otlpPoint returns a data point, and the field of a metric that it belongs in.
func otlpPoint(s series.Sample) (kind string, point object) {
	point = object{"timeUnixNano": nanoseconds(s.T), "startTimeUnixNano": nanoseconds(s.ST)}
	if s.Stale() {
		const noRecordedValue = 1
		point["flags"] = noRecordedValue
	}

	h := s.H
	if h == nil {
		point["asDouble"] = otlpFloat(s.V)
		return "sum", point
	}

	point["count"] = fmt.Sprint(h.Count)

	// A missing sum must be stored as NaN, or as 0 if there are no observations.
	if isImplied := h.Count > 0 && math.IsNaN(h.Sum) || h.Count == 0 && math.Float64bits(h.Sum) == 0; !isImplied {
		point["sum"] = otlpFloat(h.Sum)
	}

	if h.UsesCustomBuckets() {
		counts, bounds := make([]uint64, len(h.CustomValues)+1), []any{}
		for b := range allBuckets(s) {
			counts[b.index] = b.count
		}
		for _, bound := range h.CustomValues {
			bounds = append(bounds, otlpFloat(bound))
		}
		point["bucketCounts"], point["explicitBounds"] = counts, bounds
		return "histogram", point
	}

	point["scale"], point["zeroCount"], point["zeroThreshold"] = h.Schema, fmt.Sprint(h.ZeroCount), otlpFloat(h.ZeroThreshold)
	for _, side := range []string{"positive", "negative"} {
		if first, counts, _ := denseCounts(s, side == "negative"); counts != nil {
			// OpenTelemetry's bucket 0 begins at 1, where that of Prometheus ends.
			point[side] = object{"offset": first - 1, "bucketCounts": counts}
		}
	}
	return "exponentialHistogram", point
}

func otlpAttributes(all ...labels.Label) []object {
	attributes := []object{}
	for _, l := range all {
		attributes = append(attributes, object{"key": l.Name, "value": object{"stringValue": l.Value}})
	}
	return attributes
}

func otlpFloat(v float64) any {
	switch {
	case math.IsNaN(v):
		return "NaN"
	case math.IsInf(v, 1):
		return "Infinity"
	case math.IsInf(v, -1):
		return "-Infinity"
	}
	return v
}

func nanoseconds(t int64) string { return fmt.Sprint(t * 1_000_000) }
